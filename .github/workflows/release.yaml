# Publishes a release for a tag such as v1.2.3, or a pre-release for v1.2.3-rc.1. See docs/development/releasing.md.
name: release
on:
  push: {tags: ["v*"]}
permissions:
  contents: read
defaults:
  run: {shell: bash} # with pipefail
env:
  PRERELEASE: ${{ contains(github.ref_name, '-') }}
  REGISTRY: ghcr.io/heraldlb # make reads it too
jobs:
  # Kustomize and GitOps tools can install from the tag, so the tagged files must already name its images.
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with: {persist-credentials: false}
      - if: env.PRERELEASE == 'false'
        run: |
          grep -Fx "appVersion: $GITHUB_REF_NAME" charts/herald/Chart.yaml && exit
          echo "::error::Chart.yaml names another version. Run make release-docs VERSION=$GITHUB_REF_NAME, commit, and tag that commit."
          exit 1
      - name: Refuse pages that call this release unpublished # the release notes link to the tag's pages
        if: env.PRERELEASE == 'false'
        run: |
          git grep --files-with-matches --fixed-strings '<!-- unreleased -->' -- '*.md' ':!docs/development' || exit 0
          echo "::error::These pages say that the release is not published yet. Run make release-docs VERSION=$GITHUB_REF_NAME, commit, and tag that commit."
          exit 1
  test:
    needs: version
    uses: ./.github/workflows/test.yaml
  vuln:
    uses: ./.github/workflows/vuln.yaml
  release:
    needs: [test, vuln]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write # the release
      packages: write # the images, the chart and their signatures
      id-token: write # the signing identity
      attestations: write # provenance
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with: {persist-credentials: false}
      - uses: actions/setup-go@d35c59abb061a4a6fb18e82ac0862c26744d6ab5 # v5.5.0
        # The newest patch release, because the standard library is part of the binaries. go.mod names the oldest.
        # A tag can only restore caches from main, so weekly.yaml fills this one.
        with: {go-version-file: .github/go-version, check-latest: true, cache-dependency-path: '**/go.sum'}
      - uses: sigstore/cosign-installer@faadad0cce49287aee09b3a48701e75088a2c6ad # v4.0.0
      - name: Build GoReleaser, ko, Syft and Helm # from pinned modules, which Go's checksum database verifies
        run: make release-tools
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
        env:
          GH_TOKEN: ${{ github.token }}
      - run: make release VERSION="$GITHUB_REF_NAME" UPDATE_DOCS=0
      - name: Sign the images, the chart and the checksums
        working-directory: bin/release
        run: |
          xargs cosign sign --yes <digests.txt
          cosign sign-blob --yes --bundle checksums.txt.sigstore.json checksums.txt
      - name: List the subjects of the provenance
        working-directory: bin/release
        run: sed -E 's/(.*):.*@sha256:(.*)/\2  \1/' digests.txt | cat - checksums.txt >../subjects.txt
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with: {subject-checksums: bin/subjects.txt}
      - run: gh release create "$GITHUB_REF_NAME" bin/release/* --verify-tag --notes-file bin/release/notes.md --prerelease="$PRERELEASE"
        env:
          GH_TOKEN: ${{ github.token }}
  docs:
    needs: release
    if: ${{ !contains(github.ref_name, '-') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write # the commit
      actions: write # a push by a workflow does not trigger the site workflow
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with: {fetch-depth: 0}
      - uses: actions/setup-go@d35c59abb061a4a6fb18e82ac0862c26744d6ab5 # v5.5.0
        with: {go-version-file: .github/go-version}
      - name: Point the documentation and the upgrade test at this release
        run: |
          make release-docs VERSION="$GITHUB_REF_NAME"
          sed -i "s/^previous=.*/previous=$GITHUB_REF_NAME/" tools/install/previous.sh
          git config user.name 'github-actions[bot]'
          git config user.email '41898282+github-actions[bot]@users.noreply.github.com'
          git commit --all --message "docs: refer to $GITHUB_REF_NAME"
          git pull --rebase origin main
          git push origin HEAD:main
          gh workflow run site.yaml --ref main
        env:
          GH_TOKEN: ${{ github.token }}
  # On a fresh runner that never logs in. GitHub makes new packages private.
  anonymous-pull:
    needs: release
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: {}
    steps:
      - run: |
          trap 'echo "::error::Users cannot install this release. Check that the repository and its three packages are public, then re-run this job."' ERR
          docker run --rm "$REGISTRY/controller:$GITHUB_REF_NAME" --help
          docker run --rm "$REGISTRY/speaker:$GITHUB_REF_NAME" --help
          helm pull "oci://ghcr.io/heraldlb/charts/herald" --version "${GITHUB_REF_NAME#v}"
          curl -fsSL --remote-name-all "https://github.com/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME/"{heraldctl-linux-amd64.tar.gz,checksums.txt}
          sha256sum --check --ignore-missing checksums.txt
          tar -xzf heraldctl-linux-amd64.tar.gz heraldctl
          ./heraldctl --help
