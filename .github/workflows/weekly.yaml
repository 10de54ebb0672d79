# Tries inputs that the other workflows never see.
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
      command: make sim SEEDS=300000 FIRST_SEED=$((GITHUB_RUN_NUMBER * 1000000))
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
