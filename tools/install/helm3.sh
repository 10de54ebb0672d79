#!/usr/bin/env bash
# Gets Helm 3: from conda-forge if micromamba is installed, and from source otherwise.
# usage: tools/install/helm3.sh FILE
set -euo pipefail

source "$(dirname "$0")/../versions.env"
version=$HELM3_VERSION
out=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if ! command -v micromamba >/dev/null ||
	! micromamba create --yes --quiet --prefix "$work/helm" --channel conda-forge --override-channels "kubernetes-helm=$version"; then
	echo "building $out"
	GOBIN=$work/helm/bin go install -trimpath -ldflags "-s -w" "helm.sh/helm/v3/cmd/helm@v$version"
fi
mkdir -p "$(dirname "$out")"
install "$work/helm/bin/helm" "$out"
