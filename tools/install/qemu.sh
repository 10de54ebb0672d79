#!/usr/bin/env bash
# Unpacks QEMU, and the programs that its guests need, with their libraries into a new directory, without installing them.
# DIRECTORY/commands has the commands qemu-system-x86_64, busybox, depmod, modprobe, ipset and ipvsadm.
# usage: tools/install/qemu.sh DIRECTORY
set -euo pipefail

target=$(realpath -m "$1")
new=$target.new

"$(dirname "$0")/unpack.sh" --libraries "$new" qemu-system-x86 qemu-system-common qemu-system-data seabios \
	busybox-static kmod ipset ipvsadm

# Debian 12 has some programs in /bin and /sbin, and later releases have all below /usr.
mkdir "$new/programs" "$new/commands"
for name in qemu-system-x86_64 busybox depmod:kmod modprobe:kmod ipset ipvsadm; do
	ln -s "../$(cd "$new" && find . -type f -path "*bin/${name#*:}")" "$new/programs/${name%:*}"
	ln -s ../run "$new/commands/${name%:*}"
done
cat >"$new/run" <<'END'
#!/bin/sh
# Runs the program that has the name of the link to this file. It starts no other process: in a guest, that is slow.
tree=${0%/*/*}
name=${0##*/}
export LD_LIBRARY_PATH="$tree/usr/lib/x86_64-linux-gnu:$tree/lib/x86_64-linux-gnu"
if [ "$name" = qemu-system-x86_64 ]; then
	export QEMU_MODULE_DIR="$tree/usr/lib/x86_64-linux-gnu/qemu"
	set -- -L "$tree/usr/share/qemu" -L "$tree/usr/share/seabios" "$@"
fi
exec "$tree/programs/$name" "$@"
END
chmod 755 "$new/run"
rm -rf "$target"
mv "$new" "$target"
