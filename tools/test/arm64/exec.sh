#!/usr/bin/env bash
# Runs a test binary for arm64 in QEMU, for the -exec flag of go test. It needs bin/arm64.
# usage: tools/test/arm64/exec.sh user|system BINARY ARGUMENT...
#   user     emulates only the process. That is fast, but netlink and packet sockets do not fully work
#   system   boots Debian's kernel in a guest that has no network and sees the source tree read-only
set -euo pipefail

root=$(realpath "$(dirname "$0")/../../..")
tree=$root/bin/arm64
mode=$1 binary=$2
shift 2
export LD_LIBRARY_PATH=$tree/host/lib/$HOSTTYPE-linux-gnu
cpu=cortex-a72 # as in a Raspberry Pi 4

[[ $mode == system ]] || exec "$tree/host/bin/qemu-aarch64" -cpu $cpu "$binary" "$@"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$binary" "$work/test"
directory=/source/$(realpath --relative-to "$root" .)
echo "cd ${directory@Q} && exec /tmp/test ${*@Q}" >"$work/command"

# All but the first three save time.
kernel_flags="console=ttyAMA0 loglevel=1 panic=-1 mitigations=off init_on_alloc=0 apparmor=0 audit=0 cryptomgr.notests"
kernel_flags+=" rodata=off nokaslr norandmaps"
shares=()
for share in "source,path=$root,readonly=on" "work,path=$work"; do
	tag=${share%%,*}
	shares+=(-fsdev "local,security_model=none,multidevs=remap,id=$share" -device "virtio-9p-device,fsdev=$tag,mount_tag=$tag")
done
# The guest's clock counts instructions and skips idle time, so slow emulation causes no timeouts.
"$tree/host/bin/qemu-system-aarch64" -machine virt -cpu $cpu -m 2G -accel tcg -icount shift=0,sleep=off \
	-nodefaults -display none -no-reboot -serial stdio "${shares[@]}" \
	-kernel "$tree"/guest/boot/vmlinuz-* -initrd "$tree/initrd" -append "$kernel_flags" </dev/null
[[ -s $work/status ]] || { echo "the guest stopped before the test finished" >&2 && exit 1; }
exit "$(<"$work/status")"
