# Runs every test suite, including those that are too slow for a pull request.
name: test-all
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test-all:
    uses: ./.github/workflows/test.yaml
    with: {command: make test-all}
