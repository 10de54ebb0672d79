# Runs .ci/run: make test, lint, verify, test-race and test-e2e. Anybody can run it on a Debian machine, too.
name: test
on:
  push: {branches: [main]}
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm
      # The lab makes network namespaces, mounts and cgroups.
      options: --privileged --cgroupns=host
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          fetch-depth: 0 # the previous release is built from the history
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run
