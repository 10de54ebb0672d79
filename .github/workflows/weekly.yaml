# Runs the randomized tests with new seeds, the fuzz tests, and the oldest supported Kubernetes version.
name: weekly
on:
  schedule:
    - cron: "29 3 * * 6"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  simulation:
    uses: ./.github/workflows/test.yaml
    with:
      # Each run gets its own range of seeds. A failure prints its seed.
      command: make sim FIRST_SEED=$((GITHUB_RUN_NUMBER * 1000000))
  new-seeds:
    uses: ./.github/workflows/test.yaml
    with:
      command: SEED=$((GITHUB_RUN_NUMBER * 1000000)) make test
  soak:
    uses: ./.github/workflows/test.yaml
    with:
      command: make soak
  fuzz:
    uses: ./.github/workflows/test.yaml
    with:
      command: make fuzz FUZZTIME=10m
  oldest-kubernetes:
    uses: ./.github/workflows/test.yaml
    with:
      command: |
        version=$(curl -fsSL https://dl.k8s.io/release/stable-1.31.txt)
        curl -fsSL "https://dl.k8s.io/$version/kubernetes-server-linux-amd64.tar.gz" | tar -xz -C /opt
        make test-e2e KUBERNETES=/opt/kubernetes/server/bin RUN='$(CORE_SCENARIOS)'
  dockerfile:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with: {persist-credentials: false}
      - run: docker build --tag speaker . && docker run --rm speaker version
  release-cache: # compiles the release tools and the images, so that release.yaml does not start from scratch
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with: {persist-credentials: false}
      - uses: actions/setup-go@d35c59abb061a4a6fb18e82ac0862c26744d6ab5 # v5.5.0
        with: {go-version-file: .github/go-version, check-latest: true, cache-dependency-path: '**/go.sum'}
      - run: make release-tools images
