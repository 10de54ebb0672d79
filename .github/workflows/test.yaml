# Runs .ci/run, which anybody can run on a Debian machine, too. Other workflows call this one.
name: test
on:
  push: {branches: [main]}
  pull_request:
  workflow_call:
    inputs:
      command:
        description: Shell commands to run instead of .ci/run.
        type: string
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.command && 240 || 90 }}
    container:
      image: golang:1.26-bookworm
      # The lab makes network namespaces, mounts and cgroups.
      # Without --init, nothing reaps orphans, and the tests that kill a lab find its zombies.
      options: --privileged --cgroupns=host --init
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          fetch-depth: 0 # the previous release is built from the history
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - id: go
        run: echo "version=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
      - uses: actions/cache@5a3ec84eff668545956fd18022155c47e93e2684 # v4.2.3
        if: ${{ !inputs.command }} # scheduled runs check that a fresh clone builds
        with:
          path: |
            ~/.cache/go-build
            /go/pkg/mod
          key: test-${{ steps.go.outputs.version }}-${{ hashFiles('**/go.sum') }}
      - run: bash -euo pipefail -c "$COMMAND"
        env:
          COMMAND: ${{ inputs.command || '.ci/run' }}
