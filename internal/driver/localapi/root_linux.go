// SPDX-License-Identifier: Apache-2.0

package localapi

import (
	"net"

	"golang.org/x/sys/unix"
)

// isRoot reports whether the process at the other end has the user ID 0.
func isRoot(conn net.Conn) (root bool) {
	if raw, err := conn.(*net.UnixConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			who, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
			root = err == nil && who.Uid == 0
		})
	}
	return root
}
