// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// CheckPrivileges returns an error that names the fix if this process may not create and configure network namespaces.
func CheckPrivileges() error {
	if os.Geteuid() != 0 {
		return errors.New("creating network namespaces requires root: use sudo")
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var capabilities [2]unix.CapUserData // the low and the high 32 bits
	if err := unix.Capget(&header, &capabilities[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	const required = 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_NET_ADMIN
	if capabilities[0].Effective&required != required {
		return errors.New("creating network namespaces requires CAP_SYS_ADMIN and CAP_NET_ADMIN: " +
			"use a VM or a privileged container")
	}
	return nil
}
