# GoReleaser builds the binaries, archives, SBOMs, checksums and krew manifest. Run it with "make release", which sets
# the environment variables used here. See docs/development/releasing.md.
version: 2
project_name: herald
dist: bin/dist

env:
  - CGO_ENABLED=0
  # Keep the host's settings and untracked files from changing the binaries.
  - GOFLAGS=-buildvcs=false
  - GOWORK=off

snapshot:
  version_template: '{{ trimprefix .Env.VERSION "v" }}'

# Targets cannot be templates, so each platform is a separate build that PLATFORMS can skip.
builds:
  - &heraldctl
    id: heraldctl-linux-amd64
    targets: [linux_amd64]
    skip: '{{ not (contains .Env.PLATFORMS "linux/amd64") }}'
    main: ./cmd/heraldctl
    binary: heraldctl
    mod_timestamp: '{{ .Env.SOURCE_DATE_EPOCH }}'
    flags: [-trimpath]
    ldflags: ['-s -w -X main.version={{ .Env.VERSION }} -X main.registry={{ .Env.REGISTRY }}']
  - <<: *heraldctl
    id: heraldctl-linux-arm64
    targets: [linux_arm64]
    skip: '{{ not (contains .Env.PLATFORMS "linux/arm64") }}'
  - <<: *heraldctl
    id: heraldctl-darwin-amd64
    targets: [darwin_amd64]
    skip: '{{ not (contains .Env.PLATFORMS "darwin/amd64") }}'
  - <<: *heraldctl
    id: heraldctl-darwin-arm64
    targets: [darwin_arm64]
    skip: '{{ not (contains .Env.PLATFORMS "darwin/arm64") }}'

  # For nodes that run "speaker vip" with systemd.
  - &speaker
    id: speaker-linux-amd64
    targets: [linux_amd64]
    skip: '{{ not (contains .Env.PLATFORMS "linux/amd64") }}'
    main: ./cmd/speaker
    binary: speaker
    flags: [-trimpath]
    ldflags: ['-s -w -X main.version={{ .Env.VERSION }}']
  - <<: *speaker
    id: speaker-linux-arm64
    targets: [linux_arm64]
    skip: '{{ not (contains .Env.PLATFORMS "linux/arm64") }}'

archives:
  - id: heraldctl
    ids: [heraldctl-linux-amd64, heraldctl-linux-arm64, heraldctl-darwin-amd64, heraldctl-darwin-arm64]
    name_template: heraldctl-{{ .Os }}-{{ .Arch }}
    # Fixed metadata makes the archives reproducible.
    builds_info: {owner: root, group: root, mode: 0o755}
    files:
      - src: LICENSE
        info: &text {owner: root, group: root, mode: 0o644, mtime: '{{ .Env.COMMIT_DATE }}'}
      - src: bin/THIRD_PARTY_LICENSES
        strip_parent: true
        info: *text
  - id: speaker
    ids: [speaker-linux-amd64, speaker-linux-arm64]
    name_template: herald-speaker-{{ .Os }}-{{ .Arch }}
    formats: [binary]

sboms:
  - artifacts: archive
    cmd: ../syft # relative to dist
    args: [$artifact, --output, spdx-json=$document]
    env: [SYFT_CHECK_FOR_APP_UPDATE=false]
    documents: ['heraldctl-{{ .Os }}-{{ .Arch }}.spdx.json']

checksum:
  name_template: checksums.txt

krews:
  - ids: [heraldctl]
    url_template: '{{ .Env.REPOSITORY_URL }}/releases/download/{{ .Env.VERSION }}/{{ .ArtifactName }}'
    homepage: https://github.com/heraldlb/herald
    short_description: Install and operate the Herald load balancer
    description: |
      Herald is a load balancer for bare-metal Kubernetes. This plugin installs it,
      shows which node announces a LoadBalancer Service, explains why a Service is
      unreachable, and lists IP addresses and BGP sessions.
    skip_upload: true

# The release workflow signs the files and uploads them.
release:
  disable: true
