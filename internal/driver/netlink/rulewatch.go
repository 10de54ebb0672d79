// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/sleep"
)

// minRuleSignalInterval is the shortest time between two signals of WatchRules. It bounds the checks while other
// programs change their own rules all the time.
const minRuleSignalInterval = 100 * time.Millisecond

// Offsets in a netlink message.
const (
	messageTypeOffset = 4                     // nlmsghdr.nlmsg_type
	routeTableOffset  = unix.NLMSG_HDRLEN + 4 // rtmsg.rtm_table
)

// WatchRules notifies changed whenever Herald's rules in the kernel may have been removed or changed:
//
//   - any program, this one too, has committed an nftables transaction,
//   - a routing rule ("ip rule") has changed, or a route outside the main table,
//   - it has just subscribed, or the kernel has dropped notifications.
//
// The receiver must find out whether its rules are still there. Signals are at least minRuleSignalInterval apart. IPv4
// routes that vanish with their interface cause none: Watcher reports the interface.
//
// It needs CAP_NET_ADMIN. It works until ctx ends, and always returns nil. It logs netlink errors and retries.
func WatchRules(ctx context.Context, changed latest.Signal, log *slog.Logger) error {
	for {
		err := watchRules(ctx, changed)
		if err == nil {
			return nil
		}
		log.Warn("watching nftables and the routing rules failed, will retry", "error", err, "after", retryDelay)
		if !sleep.For(ctx, retryDelay) {
			return nil
		}
	}
}

// watchRules sends signals until netlink fails, or returns nil when ctx ends.
func watchRules(ctx context.Context, changed latest.Signal) error {
	var receivers sync.WaitGroup
	defer receivers.Wait() // closing a subscription ends its receiver
	tables, err := subscribe(unix.NETLINK_NETFILTER, onlyCommits(), unix.NFNLGRP_NFTABLES)
	if err != nil {
		return fmt.Errorf("subscribe to nftables: %w", err)
	}
	defer tables.Close()
	routing, err := subscribe(unix.NETLINK_ROUTE, exceptMainRoutes(),
		unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE)
	if err != nil {
		return fmt.Errorf("subscribe to routes and routing rules: %w", err)
	}
	defer routing.Close()

	pending := latest.NewSignal()
	failed := make(chan error, 2)
	receivers.Go(func() { failed <- receive(tables, pending) })
	receivers.Go(func() { failed <- receive(routing, pending) })
	for {
		changed.Notify()
		if !sleep.For(ctx, minRuleSignalInterval) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		case <-pending:
		}
	}
}

// subscribe opens a netlink socket that receives those notifications of some groups which pass a filter.
func subscribe(protocol int, filter []bpf.Instruction, groups ...uint) (*nl.NetlinkSocket, error) {
	assembled, err := bpf.Assemble(filter)
	if err != nil {
		return nil, err
	}
	var code []unix.SockFilter
	for _, i := range assembled {
		code = append(code, unix.SockFilter{Code: i.Op, Jt: i.Jt, Jf: i.Jf, K: i.K})
	}
	socket, err := nl.Subscribe(protocol, groups...)
	if err != nil {
		return nil, err
	}
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	if err := unix.SetsockoptSockFprog(socket.GetFd(), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program); err != nil {
		socket.Close()
		return nil, err
	}
	return socket, nil
}

// onlyCommits passes the one message that ends an nftables transaction. The kernel also describes each rule and set
// element that has changed, which are megabytes when kube-proxy syncs a large cluster. A filter cannot pick Herald's
// tables from those, because several messages share a datagram.
func onlyCommits() []bpf.Instruction {
	const newGeneration = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWGEN
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: messageTypeOffset, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: asLoaded(newGeneration), SkipTrue: 1},
		bpf.RetConstant{Val: 0},
		passMessage(),
	}
}

// exceptMainRoutes drops the messages about routes of the main table, where a CNI or a routing daemon keeps many.
func exceptMainRoutes() []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: messageTypeOffset, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: asLoaded(unix.RTM_NEWROUTE), SkipTrue: 1},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: asLoaded(unix.RTM_DELROUTE), SkipFalse: 3},
		bpf.LoadAbsolute{Off: routeTableOffset, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.RT_TABLE_MAIN, SkipFalse: 1},
		bpf.RetConstant{Val: 0},
		passMessage(),
	}
}

// passMessage ends a filter, and keeps the whole message.
func passMessage() bpf.Instruction { return bpf.RetConstant{Val: nl.RECEIVE_BUFFER_SIZE} }

// asLoaded returns the number that a BPF filter sees when it loads a 16-bit netlink field with the given value. BPF
// loads are big-endian, whereas netlink uses host byte order.
func asLoaded(value uint16) uint32 {
	return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, value)))
}
