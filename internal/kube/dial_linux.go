// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// limitSilence applies silenceLimit to requests and to the opening of the connection. Keep-alives cover idle
// connections only.
func limitSilence(_, _ string, conn syscall.RawConn) error {
	var refused error
	err := conn.Control(func(fd uintptr) {
		refused = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silenceLimit.Milliseconds()))
	})
	return errors.Join(err, refused)
}
