// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
)

// boot identifies one run of a node, from its start to its shutdown.
type boot struct {
	// Kernel is the boot ID of the kernel.
	Kernel string
	// Network is the network namespace cookie, or 0 before Linux 5.14. It detects the restart of a node that is a
	// container, as in kind, where the kernel's boot ID stays the same.
	Network uint64
}

// currentBoot identifies this node's current boot. Fields that the kernel does not report are left zero.
func currentBoot() boot {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	b := boot{Kernel: string(bytes.TrimSpace(id))}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return b
	}
	defer func() { _ = unix.Close(fd) }()
	b.Network, _ = unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
	return b
}

// errRebooted is the error for a file that was saved during an earlier boot.
var errRebooted = errors.New("the node has rebooted since it was saved")

// maxBootTime is how long a node may need from the start of its kernel to that of its speaker.
const maxBootTime = 5 * time.Minute

// isFirstSinceBoot reports whether this is the first speaker since the node booted. It checks the boot that is recorded
// in the saved plan. A new Pod has no saved plan, and a power loss can damage it, so it falls back to the uptime.
func isFirstSinceBoot(savedPlan string, node model.NodeName, uptime time.Duration) bool {
	f, err := os.Open(savedPlan)
	if err == nil {
		defer func() { _ = f.Close() }()
		_, err = decodeInput(f, node, currentBoot())
	}
	return errors.Is(err, errRebooted) || (err != nil && uptime < maxBootTime)
}

// kernelUptime returns how long ago the kernel has started.
func kernelUptime() time.Duration {
	var uptime unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) // every supported kernel has this clock
	return time.Duration(uptime.Nano())
}
