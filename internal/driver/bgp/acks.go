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

const (
	// ackCheckInterval is the time between two checks of watchAcks.
	ackCheckInterval = time.Second
	// These are the lowest and the default value of TCP_RTO_MAX_MS.
	minRetransmitLimit = time.Second
	maxRetransmitLimit = 2 * time.Minute
	// shortAckTimeout is less than the 14 seconds after which TCP gives up if it does not back off.
	shortAckTimeout = 10 * time.Second
)

// setAckTimeout passes bgp.Machine.AckTimeout to watchAcks.
//
// With a short timeout, it also keeps TCP from backing off. After an outage of just over 3 seconds, the next
// retransmission would otherwise come too late for BIRD, which shortens its hold timer by up to a quarter.
func (p *peering) setAckTimeout(timeout time.Duration) {
	if p.ackTimeout.Swap(int64(timeout)) == int64(timeout) {
		return
	}
	limit := maxRetransmitLimit
	if timeout > 0 && timeout <= shortAckTimeout {
		limit = minRetransmitLimit
	}
	_ = p.conn.control(func(fd int) error { // the option exists since Linux 6.15
		return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, int(limit.Milliseconds()))
	})
}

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
	err = c.control(func(fd int) (err error) {
		info, err = unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		return err
	})
	return info, err
}

// control calls f with the socket.
func (c *conn) control(f func(fd int) error) error {
	raw, err := c.tcp.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = f(int(fd)) })
	return cmp.Or(controlErr, err)
}
