# Runs .ci/run, which also works on any Debian machine with Go and Node.js. Other workflows call this one.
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
    timeout-minutes: ${{ inputs.command && 330 || 120 }}
    # The tests need Debian, but a job with "container:" cannot prepare its host, so a step starts the container.
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          fetch-depth: 0 # the previous release is built from the history
          persist-credentials: false
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with: {node-version-file: tools/site/package.json}
      - name: Choose the container image
        run: echo "IMAGE=golang:$(cat .github/go-version)-bookworm" >>"$GITHUB_ENV"
      - name: Prepare and check the host's kernel
        run: sudo tools/check/host.sh --fix
      - name: Free disk space # GitHub only guarantees 14 GB
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - name: Download micromamba # it gets Kubernetes, Helm and other test programs from conda-forge
        run: |
          source tools/versions.env
          curl -fsSL --retry 3 -o "$RUNNER_TEMP/micromamba" \
            "https://github.com/mamba-org/micromamba-releases/releases/download/$MICROMAMBA_VERSION/micromamba-linux-64"
          chmod +x "$RUNNER_TEMP/micromamba"
      # Not in the cache step: that evaluates its inputs again after the tests, when root owns parts of the workspace.
      - name: Compute the cache key
        id: cache
        run: |
          version=$(docker run --rm "$IMAGE" go env GOVERSION)
          echo "key=test-$version-${{ hashFiles('**/go.sum') }}" >>"$GITHUB_OUTPUT"
      - uses: actions/cache@5a3ec84eff668545956fd18022155c47e93e2684 # v4.2.3
        if: ${{ !inputs.command }} # scheduled runs check that a fresh clone builds
        with:
          path: ${{ runner.temp }}/go
          key: ${{ steps.cache.outputs.key }}
      # --privileged and --cgroupns: the lab creates network namespaces, mounts and cgroups.
      # --init: otherwise nothing reaps orphans, and the tests that kill a lab find its zombies.
      - name: Run the tests
        run: |
          docker run --rm --privileged --cgroupns=host --init \
            --volume "$PWD:/src" --workdir /src \
            --volume "$RUNNER_TEMP/go/build:/root/.cache/go-build" \
            --volume "$RUNNER_TEMP/go/mod:/go/pkg/mod" \
            --volume "$RUNNER_TEMP/micromamba:/usr/local/bin/micromamba:ro" \
            --volume "$(npm prefix --global):/opt/node:ro" \
            --env CI=true --env GITHUB_RUN_NUMBER \
            "$IMAGE" bash -euo pipefail -c "PATH+=:/opt/node/bin; git config --system safe.directory '*'; $COMMAND"
        env:
          COMMAND: ${{ inputs.command || '.ci/run' }}
      - name: Let the runner read the cache
        run: sudo chown -R "$USER" "$RUNNER_TEMP/go"
