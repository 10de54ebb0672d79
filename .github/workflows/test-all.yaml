# Runs the tests that are too slow for a pull request: kind, containerlab, migrations, the upgrade, a release.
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
