# Gives pull requests early feedback. Unlike test.yaml, it needs neither root nor a container.
name: quick
on:
  push: {branches: [main]} # fills the cache that pull requests restore
  pull_request:
permissions:
  contents: read
concurrency:
  group: quick-${{ github.ref }}
  cancel-in-progress: true
jobs:
  quick:
    runs-on: ubuntu-24.04 # includes make and shellcheck
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with: {persist-credentials: false}
      - uses: actions/setup-go@d35c59abb061a4a6fb18e82ac0862c26744d6ab5 # v5.5.0
        with:
          go-version-file: .github/go-version
          # Listing this file gives the job its own cache key. The release builds cache different packages.
          cache-dependency-path: |
            **/go.sum
            .github/workflows/quick.yaml
      - run: tools/test/make-each.sh test-unit lint verify
