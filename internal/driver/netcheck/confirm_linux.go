// SPDX-License-Identifier: Apache-2.0

package netcheck

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/tcpip"
)

// confirmInterval is the time between two looks at the state of a connection. The kernel has no event for it.
const confirmInterval = 10 * time.Millisecond

// confirm finds out whether the server receives what follows the SYN. It sends a FIN, and returns tcpip.ErrStalled if
// that is not acknowledged. The server's kernel acknowledges a FIN whatever the application does, also with
// TCP_DEFER_ACCEPT, and the application gets no data.
func confirm(ctx context.Context, conn *net.TCPConn) error {
	_ = conn.CloseWrite() // it fails only if the connection has ended already, which the state shows too
	deadline := time.Now().Add(ackTimeout)
	ticker := time.NewTicker(confirmInterval)
	defer ticker.Stop()
	for {
		waiting, err := finUnacknowledged(conn)
		if err != nil || !waiting {
			return err
		}
		if time.Now().After(deadline) {
			return tcpip.ErrStalled
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}

// finUnacknowledged reports whether a connection is in the state FIN-WAIT-1 (RFC 9293, section 3.3.2).
func finUnacknowledged(conn *net.TCPConn) (bool, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false, err
	}
	var info *unix.TCPInfo
	var infoErr error
	controlErr := raw.Control(func(fd uintptr) {
		info, infoErr = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	if err := cmp.Or(controlErr, infoErr); err != nil {
		return false, fmt.Errorf("read the state of the connection: %w", err)
	}
	return info.State == unix.BPF_TCP_FIN_WAIT1, nil
}
