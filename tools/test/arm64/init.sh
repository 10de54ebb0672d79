# shellcheck shell=sh
# The first process of a guest of exec.sh. It runs the test, saves the exit status, and stops the guest.
set -e
export PATH=/usr/sbin:/usr/bin GOGC=400
busybox mount -t proc proc /proc
busybox mount -t sysfs sysfs /sys
busybox mount -t devtmpfs devtmpfs /dev
busybox mount -t tmpfs tmpfs /run
busybox mount -t tmpfs tmpfs /tmp
busybox mount -t 9p -o trans=virtio,msize=512000 work /work
# These routers are built for the host. Without them, the tests that need one are skipped.
[ ! -d /source/bin/routers ] || busybox mount -t tmpfs tmpfs /source/bin/routers
busybox stty -onlcr
busybox ip link set lo up
# Timers may be 2 ms late. A busy Go program has one every 20 microseconds, and QEMU is slow to deliver each.
echo 2000000 >/proc/self/timerslack_ns
# The guest's clock runs while it waits for the host's files, so read them before the test starts.
busybox cp /work/test /tmp
/usr/sbin/modprobe --all veth bridge sch_netem nft_reject_inet nf_conntrack

status=0
sh /work/command || status=$?
echo $status >/work/status
busybox poweroff -f
