#!/usr/bin/env bash
# Makes a release. Images and chart go to a registry, all other files into a directory. The same commit gives the same bytes.
# usage: tools/release.sh VERSION REGISTRY DIRECTORY      for example: v0.1.0 ghcr.io/heraldlb bin/release
set -euo pipefail
cd "$(dirname "$0")/.."

version=$1 registry=$2 out=$3
[[ $version =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] || { echo "VERSION=$version: want one like v0.1.0" >&2; exit 2; }
[[ -n $registry ]] || { echo "REGISTRY is missing: want one like ghcr.io/heraldlb" >&2; exit 2; }
downloads=https://github.com/heraldlb/herald/releases/download/$version
# Files have the time of the commit.
export TZ=UTC
time=$(git log -1 --format=%cI)
rm -rf "$out"
mkdir -p "$out"
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

# The images, with the lists of their modules.
bin/images-tool --version "$version" --registry "$registry" --out "$stage"
cp "$stage"/*.spdx.json "$out"

# The chart, which asks for these images.
cp -r charts/herald "$stage/herald"
sed -i "s|^version:.*|version: ${version#v}|; s|^appVersion:.*|appVersion: $version|" "$stage/herald/Chart.yaml"
[[ $version == *-* ]] || sed -i '/artifacthub.io\/prerelease/d' "$stage/herald/Chart.yaml"
sed -i "s|repository: ghcr.io/heraldlb/|repository: $registry/|" "$stage/herald/values.yaml"
find "$stage/herald" -exec touch -d "$time" {} +
bin/helm package "$stage/herald" --destination "$out"
chart=$out/herald-${version#v}.tgz
touch -d "$time" "$chart"
plain=()
[[ $registry != 127.0.0.1:* && $registry != localhost:* ]] || plain=(--plain-http)
bin/helm push "$chart" "oci://$registry/charts" "${plain[@]}"

# The same without Helm: what config/default has, in one file.
for file in config/manifests/namespace.yaml config/crd/*.io_*.yaml config/manifests/herald.yaml; do
	echo ---
	sed -E "s#ghcr.io/heraldlb/(controller|speaker):[^\"]*#$registry/\1:$version#; s#(app.kubernetes.io/version:).*#\1 $version#" "$file"
done >"$out/herald.yaml"

# heraldctl, and a manifest for krew, which installs it as kubectl herald.
cp LICENSE "$stage"
sed "s|VERSION|$version|" tools/krew.yaml >"$out/krew.yaml"
for platform in linux-amd64 linux-arm64 darwin-amd64 darwin-arm64; do
	GOOS=${platform%-*} GOARCH=${platform#*-} GOFLAGS='' GOAMD64=v1 GOARM64=v8.0 GOWORK=off CGO_ENABLED=0 \
		go build -trimpath -buildvcs=false -ldflags "-s -w -buildid= -X main.version=$version -X main.registry=$registry" -o "$stage/heraldctl" ./cmd/heraldctl
	archive=heraldctl-$platform.tar.gz
	tar -C "$stage" --mtime="$time" --owner=0 --group=0 --numeric-owner --mode=a+rX,go-w -cf - heraldctl LICENSE | gzip -n >"$out/$archive"
	cat >>"$out/krew.yaml" <<-END
		    - selector: {matchLabels: {os: ${platform%-*}, arch: ${platform#*-}}}
		      uri: $downloads/$archive
		      sha256: $(sha256sum <"$out/$archive" | cut -d' ' -f1)
		      bin: heraldctl
	END
done
bin/images-tool --version "$version" --modules "$stage/heraldctl" >"$out/heraldctl.spdx.json"

# The speaker, for nodes that run "speaker vip" with systemd.
for arch in amd64 arm64; do
	GOOS=linux GOARCH=$arch GOFLAGS='' GOAMD64=v1 GOARM64=v8.0 GOWORK=off CGO_ENABLED=0 \
		go build -trimpath -buildvcs=false -ldflags "-s -w -buildid= -X main.version=$version" -o "$out/herald-speaker-linux-$arch" ./cmd/speaker
done

# What has changed: the part of the changelog for this version, or what is not released yet.
notes() { awk -v title="## $1" '/^## / {on = $0 == title; next} on && (text = text || NF)' CHANGELOG.md; }
notes "$version" >"$out/notes.md"
[[ -s $out/notes.md ]] || notes Unreleased >"$out/notes.md"

(cd "$out" && sha256sum -- * >"$stage/checksums.txt" && mv "$stage/checksums.txt" .)
echo "pushed to $registry; the files are in $out"
