#!/usr/bin/env bash
# Makes the two images that frr-k8s runs, frrouting/frr and metallb/frr-k8s, from Debian's packages and the source of frr-k8s.
# It writes them to DIRECTORY/frr-k8s.tar, as "docker save" would. It needs mmdebstrap.
# usage: e2etest/metallb/images.sh DIRECTORY
set -euo pipefail

target=$(realpath -m "$1")
cd "$(dirname "$0")"
module=github.com/metallb/frr-k8s

# Two scenarios may call this script at the same time.
mkdir -p "$target/frr-k8s"
exec 9>"$target/images.lock"
flock 9

# The first layer of both images. After a change of this list, remove the file.
if [[ ! -e $target/debian.tar ]]; then
	mmdebstrap --quiet --format=tar --variant=essential --include=frr,frr-pythontools,tini bookworm "$target/debian.tar.new"
	mv "$target/debian.tar.new" "$target/debian.tar"
fi

for program in frr-k8s-controller:frr-k8s metrics:frr-metrics status:frr-status statuscleaner:statuscleaner; do
	go build -ldflags='-s -w' -o "$target/frr-k8s/${program#*:}" "$module/cmd/${program%:*}"
done
install -m 755 "$(go list -m -f '{{.Dir}}' $module)/cmd/reloader/frr-reloader.sh" "$target/frr-k8s/"

work=$(mktemp -d "$target/images.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
ln "$target/debian.tar" .

# What the manifests start in the image of FRR: the daemons, and a program that watches them.
mkdir -p frr/usr/{sbin,lib/frr}
ln -s ../bin/tini frr/usr/sbin/tini
install -m 755 /dev/stdin frr/usr/lib/frr/docker-start <<'END'
#!/bin/bash
source /usr/lib/frr/frrcommon.sh
/usr/lib/frr/watchfrr $(daemon_list)
END

digest() { echo "sha256:$(sha256sum "$1" | cut -d ' ' -f 1)"; }
debian=$(digest debian.tar)

# image NAME DIRECTORY writes the second layer and the configuration of an image, and prints its entry of manifest.json.
image() {
	local file=${1#*/}
	tar -C "$2" --owner=0 --group=0 --mode=go+rX -cf "$file.tar" .
	printf '{"os": "linux", "architecture": "%s", "rootfs": {"type": "layers", "diff_ids": ["%s", "%s"]}}' \
		"$(dpkg --print-architecture)" "$debian" "$(digest "$file.tar")" >"$file.json"
	printf '{"RepoTags": ["%s:lab"], "Config": "%s.json", "Layers": ["debian.tar", "%s.tar"]}' "$1" "$file" "$file"
}
{
	echo '['
	image frrouting/frr frr
	echo ,
	image metallb/frr-k8s "$target/frr-k8s"
	echo ']'
} >manifest.json
tar -cf archive -- *.json *.tar
mv archive "$target/frr-k8s.tar"
