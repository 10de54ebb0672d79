// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout sets how long the peer may leave a packet unanswered (TCP_USER_TIMEOUT in tcp(7)).
func setUserTimeout(conn syscall.RawConn, timeout time.Duration) error {
	var refused error
	err := conn.Control(func(fd uintptr) {
		refused = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
	})
	return errors.Join(err, refused)
}
