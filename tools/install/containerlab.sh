#!/usr/bin/env bash
# Builds containerlab with the versions of modules that its own go.mod names.
# usage: tools/install/containerlab.sh PROGRAM
set -euo pipefail
source "$(dirname "$0")/../versions.env"
version=v$CONTAINERLAB_VERSION

program=$(realpath -m "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
source=$(go mod download -json "github.com/srl-labs/containerlab@$version" | awk -F'"' '$2 == "Dir" {print $4}')
cp -r --no-preserve=mode "$source/." "$work"
# containerlab wants to know which modules the kernel has loaded. A kernel without modules has no such file: this is no error.
sed -i '/"\/proc\/modules"/,/}/s/return false, err/return false, nil/' "$work/utils/kernel_module.go"
go build -C "$work" -trimpath -ldflags "-s -w -X github.com/srl-labs/containerlab/cmd.Version=${version#v}" -o "$program" .
