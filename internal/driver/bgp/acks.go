// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/sleep"
)

// ackCheckInterval is the time between two checks of watchAcks.
const ackCheckInterval = time.Second

// watchAcks returns a bgp.End when the router's TCP has failed to acknowledge for bgp.Machine.AckTimeout, or nil when
// ctx ends. That End has no NOTIFICATION, so a router that was merely paused keeps the routes with graceful restart.
//
// TCP_USER_TIMEOUT would not do, because it also expires when a slow router acknowledges with a closed window.
func (p *peering) watchAcks(ctx context.Context) error {
	for ; ctx.Err() == nil; sleep.UntilTick(ctx, ackCheckInterval) {
		timeout := time.Duration(p.ackTimeout.Load())
		if timeout == 0 {
			continue
		}
		info, err := p.conn.tcpInfo()
		if err != nil {
			return *internalError(err)
		}
		if unacknowledgedFor(info) >= timeout {
			return bgp.End{Text: fmt.Sprintf("router is unreachable: it has acknowledged nothing for %s", timeout)}
		}
	}
	return nil
}

// unacknowledgedFor returns the time since the last acknowledgment if one is overdue, and 0 otherwise. While the
// router's window is closed, the kernel sends window probes at growing intervals, so a long silence alone means
// nothing.
func unacknowledgedFor(info *unix.TCPInfo) time.Duration {
	if overdue := info.Retransmits > 0 || info.Probes > 1; !overdue {
		return 0
	}
	return time.Duration(info.Last_ack_recv) * time.Millisecond
}

func (c *conn) tcpInfo() (info *unix.TCPInfo, err error) {
	raw, err := c.tcp.SyscallConn()
	if err != nil {
		return nil, err
	}
	controlErr := raw.Control(func(fd uintptr) {
		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	return info, cmp.Or(controlErr, err)
}
