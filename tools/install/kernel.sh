#!/usr/bin/env bash
# Unpacks a Debian kernel into bin/kernels, unless it is there, and makes bin/kernel a link to it. It needs bin/qemu.
# The directory has "image" and "initrd" for QEMU, and commands/modprobe for the guest.
# usage: tools/install/kernel.sh [PACKAGE | FILE.deb]    the default is the current kernel of this Debian release
set -euo pipefail

root=$(realpath "$(dirname "$0")/../..")
qemu=$root/bin/qemu

current() { apt-cache depends linux-image-amd64 2>/dev/null | awk '$1 == "Depends:" {print $2; found = 1} END {exit !found}'; }
package=${1:-$(current || { apt-get -qq update >&2 && current; })}
name=${package##*/}
name=${name%%_*}
target=$root/bin/kernels/$name
new=$target.new

# number OFFSET BYTES prints a field of the kernel's boot header (Documentation/arch/x86/boot.rst).
number() { od -An -j "$1" -N "$2" -t "u$2" "$new/boot/vmlinuz-$version"; }

# An emulated CPU takes seconds to decompress xz. QEMU can boot the decompressed kernel if that has a PVH entry point.
make_image() {
	if [[ $(grep -cx 'CONFIG_PVH=y\|CONFIG_KERNEL_XZ=y' "$new/boot/config-$version") != 2 ]]; then
		ln -s "boot/vmlinuz-$version" "$new/image"
		return
	fi
	local payload=$((($(number 497 1) + 1) * 512 + $(number 584 4)))
	xz --decompress --single-stream < <(tail -c +$((payload + 1)) "$new/boot/vmlinuz-$version") >"$new/image"
}

# The initrd makes the files of the host the guest's root, read-only, and runs the program of the kernel's command line.
make_initrd() {
	local dir=$new/initrd.d count=10 module
	mkdir -p "$dir"/{bin,modules,host}
	cp "$qemu/programs/busybox" "$dir/bin"
	for module in $("$qemu/commands/modprobe" -C /dev/null -d "$new" -S "$version" --all --show-depends \
		virtio_pci virtio_console virtio_net 9pnet_virtio 9p | awk '$1 == "insmod" && !seen[$2]++ {print $2}'); do
		xz --decompress --stdout --force "$module" >"$dir/modules/$count.ko"
		count=$((count + 1))
	done
	cat >"$dir/init" <<-'END'
		#!/bin/busybox sh
		set -e
		for module in /modules/*; do busybox insmod "$module"; done
		busybox mount -t 9p -o trans=virtio,msize=512000,ro,cache=loose host /host
		busybox mount -t proc proc /host/proc
		busybox mount -t sysfs sysfs /host/sys
		busybox mount -t devtmpfs devtmpfs /host/dev
		busybox mount -t tmpfs tmpfs /host/run
		# Timers may be 2 ms late. A busy Go program has one every 20 microseconds, and QEMU is slow to deliver each.
		echo 2000000 >/host/proc/self/timerslack_ns
		exec busybox switch_root /host "$@"
	END
	chmod 755 "$dir/init"
	(cd "$dir" && find . | bin/busybox cpio -o -H newc 2>/dev/null) >"$new/initrd"
	rm -r "$dir"
}

if [[ ! -d $target ]]; then
	echo "unpacking $name"
	mkdir -p "$root/bin/kernels"
	"$root/tools/install/unpack.sh" "$new" "$package"
	[[ -d $new/lib ]] || ln -s usr/lib "$new/lib"
	version=$(ls "$new/lib/modules")
	"$qemu/commands/depmod" -b "$new" "$version"
	make_image
	make_initrd
	mkdir "$new/commands"
	cat >"$new/commands/modprobe" <<-'END'
		#!/bin/sh
		kernel=${0%/*/*}
		exec "${kernel%/*/*}/qemu/commands/modprobe" -C /dev/null -d "$kernel" "$@"
	END
	chmod 755 "$new/commands/modprobe"
	mv "$new" "$target"
fi
ln -sfn "kernels/$name" "$root/bin/kernel"
