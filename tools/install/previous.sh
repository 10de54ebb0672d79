#!/usr/bin/env bash
# Builds the release that the tests upgrade from: its programs and its chart.
# usage: tools/install/previous.sh DIRECTORY
set -euo pipefail
cd "$(dirname "$0")/../.."

# A tag or a commit. The release workflow updates it.
previous=f4be7e6c24bfbdf0f62e8b574005056f54622b20

if ! git cat-file -e "$previous^{commit}" 2>/dev/null; then
	echo "no upgrade is tested: this clone lacks the previous release, $previous. To get it: git fetch --unshallow --tags" >&2
	exit
fi
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$previous" | tar -xf - -C "$source"
go build -C "$source" -buildvcs=false -trimpath -ldflags "-s -w -X main.version=previous" -o out/ ./cmd/controller ./cmd/speaker
cp -r "$source/charts/herald" "$source/out/chart"
# The directory appears last, so that make repeats an interrupted build.
rm -rf "$1"
mkdir -p "$(dirname "$1")"
mv "$source/out" "$1"
