#!/usr/bin/env bash
# Unpacks Debian packages into a new directory. It does not install them: their scripts would start daemons on this machine.
# usage: tools/install/unpack.sh [--libraries] DIRECTORY PACKAGE...    a PACKAGE is a name, or a .deb file
#   --libraries   also the libraries that they need, even those that this machine has: the directory still works after
#                 "apt-get autoremove". Only the C library is left out, which must be the one of the machine's loader.
set -euo pipefail

libraries=
if [[ $1 == --libraries ]]; then
	libraries=1
	shift
fi
target=$(realpath -m "$1")
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/packages" "$work/files"

names=
for p in "$@"; do
	if [[ $p == *.deb ]]; then cp "$p" "$work/packages"; else names="$names $p"; fi
done
cd "$work/packages"

needs() { apt-cache depends --important "$@" | awk '$1 ~ /Depends:$/ && $2 ~ /^lib/ && $2 != "libc6" {print $2}' | sort -u; }
# shellcheck disable=SC2046,SC2086 # one word per package
download() {
	apt-get -qq download -o APT::Sandbox::User=root \
		$(printf '%s\n' $names ${libraries:+$(needs $names) $(needs --recurse $(needs $names))} | sort -u)
}
# Package lists on a fresh machine are absent or old; fetch them only then.
[[ -z $names ]] || download 2>/dev/null || { apt-get -qq update && download; }
for p in *.deb; do
	dpkg --extract "$p" "$work/files"
done
rm -rf "$target"
mv "$work/files" "$target"
chmod 755 "$target"
