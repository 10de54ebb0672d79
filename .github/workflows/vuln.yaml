# Runs govulncheck. It does not run on pull requests, because a new vulnerability would block unrelated changes.
name: vuln
on:
  schedule:
    - cron: "43 5 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  vuln:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with: {persist-credentials: false}
      - uses: actions/setup-go@d35c59abb061a4a6fb18e82ac0862c26744d6ab5 # v5.5.0
        with: {go-version-file: .github/go-version, check-latest: true} # as in release.yaml
      - run: make vuln
