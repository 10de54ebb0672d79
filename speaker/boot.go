// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	"encoding/json"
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

// isFirstSinceBoot reports whether this is the first speaker since the node booted. A plan that was saved during this
// boot shows that it is not. Without one, it checks the boot in which the Pod first ran, which bootFile records. For a
// new Pod, it falls back to the uptime.
func isFirstSinceBoot(savedPlan, bootFile string, node model.NodeName, uptime time.Duration) bool {
	f, err := os.Open(savedPlan)
	if err == nil {
		defer func() { _ = f.Close() }()
		_, err = decodeInput(f, node, currentBoot())
	}
	podHasRebooted := firstBoot(bootFile) != currentBoot()
	return err != nil && (podHasRebooted || uptime < maxBootTime)
}

// firstBoot returns the boot that a file records. If the file is missing or damaged, it records the current one.
func firstBoot(path string) boot {
	var first boot
	text, _ := os.ReadFile(path)
	if json.Unmarshal(text, &first) == nil {
		return first
	}
	text, _ = json.Marshal(currentBoot()) // cannot fail
	_ = os.WriteFile(path, text, 0o600)   // the uptime stands in for it
	return currentBoot()
}

// kernelUptime returns how long ago the kernel has started.
func kernelUptime() time.Duration {
	var uptime unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) // every supported kernel has this clock
	return time.Duration(uptime.Nano())
}
