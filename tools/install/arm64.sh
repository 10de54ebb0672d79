#!/usr/bin/env bash
# Unpacks QEMU and a small Debian system for arm64 into a new directory. It changes nothing else on this machine.
#   DIRECTORY/host     QEMU and its libraries
#   DIRECTORY/guest    the guest's root file system: the kernel, its modules, and the programs that the tests call
#   DIRECTORY/initrd   unpacks most of that file system into memory
# usage: tools/install/arm64.sh DIRECTORY
set -euo pipefail

target=$(realpath -m "$1")
new=$target.new
unpack=$(dirname "$0")/unpack.sh

# apt gets separate package lists, so dpkg needs no foreign architecture.
unpack_guest() (
	mkdir -p "$new/apt/lists/partial"
	export APT_CONFIG=$new/apt/apt.conf
	cat >"$APT_CONFIG" <<-END
		APT::Architecture "arm64";
		APT::Architectures { "arm64"; };
		APT::Sandbox::User "root";
		Dir::Cache "$new/apt";
		Dir::State::lists "$new/apt/lists";
		Dir::State::status "/dev/null";
	END
	apt-get -qq update
	kernel=$(apt-cache depends linux-image-arm64 | awk '$1 == "Depends:" {print $2}')
	"$unpack" --libraries "$new/guest" "$kernel" libc6 zlib1g netbase busybox-static kmod \
		conntrack iproute2 iptables iputils-arping iputils-ping nftables
	rm -r "$new/apt"
)

# Debian 12 has some files in /bin, /sbin and /lib, and later releases have all of them below /usr.
merge_usr() {
	local dir
	for dir in bin sbin lib; do
		[[ ! -d $1/$dir ]] || cp -al --remove-destination "$1/$dir" "$1/usr"
		rm -rf "${1:?}/$dir"
		ln -s "usr/$dir" "$1/$dir"
	done
}

# kmod NAME ARGUMENT... runs depmod or modprobe.
kmod() (LD_LIBRARY_PATH=$new/host/lib/$(uname -m)-linux-gnu exec -a "$1" "$new/host/bin/kmod" -C /dev/null "${@:2}")

# pack_guest FILE archives the guest's programs and the kernel modules for networking. They must be in its memory: its
# clock jumps to the next timer whenever it waits for a file of the host, so one run of nft would take seconds.
pack_guest() (
	cd "$new/guest"
	tar -cf "$1" --exclude={./boot,doc,man,locale,gconv,'linux-image-*'} --exclude=kernel/{drivers,fs,sound} .
	tar -rf "$1" "./usr/lib/modules/$version"/kernel/drivers/net/{*.ko*,bonding,ipvlan}
)

make_initrd() {
	local dir=$new/initrd.d count=10 module
	mkdir -p "$dir"/{bin,modules,guest}
	pack_guest "$dir/guest.tar"
	cp "$new/guest/bin/busybox" "$dir/bin"
	for module in $(kmod modprobe -d "$new/guest" -S "$version" --all --show-depends virtio_mmio 9pnet_virtio 9p |
		awk '$1 == "insmod" && !seen[$2]++ {print $2}'); do
		xz --decompress --stdout --force "$module" >"$dir/modules/$count.ko"
		count=$((count + 1))
	done
	cat >"$dir/init" <<-'END'
		#!/bin/busybox sh
		set -e
		for module in /modules/*; do busybox insmod "$module"; done
		busybox mount -t tmpfs tmpfs /guest
		busybox tar -C /guest -xf /guest.tar
		busybox mount -t 9p -o trans=virtio,msize=512000,ro,cache=loose source /guest/source
		exec busybox switch_root /guest /bin/sh /source/tools/test/arm64/init.sh
	END
	chmod 755 "$dir/init"
	(cd "$dir" && find . | "$new/host/bin/busybox" cpio -o -H newc 2>/dev/null) >"$new/initrd"
	rm -r "$dir"
}

echo "unpacking QEMU and Debian for arm64"
rm -rf "$new"
mkdir -p "$new"
"$unpack" --libraries "$new/host" qemu-system-arm qemu-user busybox-static kmod
unpack_guest
merge_usr "$new/host"
merge_usr "$new/guest"
mkdir -p "$new"/guest/{dev,proc,run,source,sys,tmp,var,work}
ln -s ../run "$new/guest/var/run"
ln -s busybox "$new/guest/bin/sh"
ln -s xtables-nft-multi "$new/guest/sbin/iptables"
ln -s xtables-nft-multi "$new/guest/sbin/ip6tables"
version=$(ls "$new/guest/lib/modules")
kmod depmod -b "$new/guest" "$version"
make_initrd
rm -rf "$target"
mv "$new" "$target"
