// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
)

const (
	// groupsPerSocket is below what the kernel allows one socket (net.core.optmem_max; 365 groups on older kernels).
	// A socket for each group would use up the file descriptors of the process.
	groupsPerSocket = 128
	// A failed join is retried after joinRetry. The delay doubles up to joinRetryMax, because IPv6 may be disabled for
	// good.
	joinRetry    = time.Second
	joinRetryMax = 30 * time.Second
)

// groups holds this node's memberships in the solicited-node groups of its IPv6 VIPs, so that the NIC and switches with
// MLD snooping forward solicitations to it. VIPs with the same last 24 bits share a group.
type groups struct {
	desired l2.Desired     // from the last call of set
	wanted  map[group]int  // the number of VIPs that need each group
	pending map[group]bool // the groups that may have to be joined or left
	joined  map[group]int  // the file descriptor of the socket that holds each membership
	sockets map[int]int    // the number of memberships of each file descriptor
}

// group is a multicast group on the interface with this index.
type group struct {
	index int
	ip    netip.Addr
}

// syncGroups keeps this node in the groups of the VIPs that it has last received. When the channel is closed, it leaves
// all groups and returns.
func syncGroups(updates <-chan l2.Desired, log *slog.Logger) {
	g := groups{wanted: map[group]int{}, joined: map[group]int{}, sockets: map[int]int{}}
	var desired l2.Desired
	var retry <-chan time.Time // nil unless a join has failed
	delay := joinRetry
	for open := true; open; {
		select {
		case desired, open = <-updates:
		case <-retry:
		}
		err := g.set(desired)
		if err == nil {
			retry = nil
			delay = joinRetry
			continue
		}
		if retry == nil {
			log.Warn("cannot join IPv6 multicast groups: is IPv6 enabled on the interfaces?", "error", err)
		}
		retry = time.After(delay)
		delay = min(2*delay, joinRetryMax)
	}
}

// set joins the groups of the VIPs, and leaves all others. It returns the error of the last join that failed.
func (g *groups) set(desired l2.Desired) error {
	if !slices.Equal(desired.Shims, g.desired.Shims) {
		g.countChanges(l2.VIPs{})
		g.desired.Shims = desired.Shims
	}
	g.countChanges(desired.VIPs)

	var lastErr error
	pending := g.pending
	g.pending = nil
	for grp := range pending { // in any order
		if g.wanted[grp] == 0 {
			g.leave(grp)
		} else if err := g.join(grp); err != nil {
			lastErr = err
			g.markPending(grp)
		}
	}
	g.closeUnusedSockets()
	return lastErr
}

// countChanges updates wanted for new VIPs.
func (g *groups) countChanges(vips l2.VIPs) {
	for c := range vips.Since(g.desired.VIPs) {
		if c.Key.Is6() {
			g.count(l2.Listed(c.After), +1)
			g.count(l2.Listed(c.Before), -1)
		}
	}
	g.desired.VIPs = vips
}

// count adds delta for the group of each VIP, on each interface that must receive solicitations for it: its own, and
// the shims of that. A shim is a macvlan of the node, through which Pods with a macvlan on the same NIC reach the node.
func (g *groups) count(vips []l2.VIP, delta int) {
	for _, vip := range vips {
		indices := []int{vip.Interface.Index}
		for _, shim := range g.desired.Shims {
			if shim.Parent == vip.Interface.Index {
				indices = append(indices, shim.Interface.Index)
			}
		}
		for _, index := range indices {
			grp := group{index: index, ip: l2.SolicitedNode(vip.IP)}
			g.wanted[grp] += delta
			g.markPending(grp)
		}
	}
}

func (g *groups) markPending(grp group) {
	if g.pending == nil {
		g.pending = map[group]bool{}
	}
	g.pending[grp] = true
}

// join joins a group, unless this node is a member already.
func (g *groups) join(grp group) error {
	if _, joined := g.joined[grp]; joined {
		return nil
	}
	fd, err := g.socket()
	if err != nil {
		return fmt.Errorf("open a socket: %w", err)
	}
	if err := grp.setMembership(fd, unix.IPV6_JOIN_GROUP); err != nil {
		return fmt.Errorf("join a group: %w", err)
	}
	g.joined[grp] = fd
	g.sockets[fd]++
	return nil
}

// leave leaves a group that is no longer wanted, if this node is a member.
func (g *groups) leave(grp group) {
	delete(g.wanted, grp)
	if fd, joined := g.joined[grp]; joined {
		_ = grp.setMembership(fd, unix.IPV6_LEAVE_GROUP) // it fails only for a socket that is not a member
		delete(g.joined, grp)
		g.sockets[fd]--
	}
}

// closeUnusedSockets closes the sockets that have no membership left.
func (g *groups) closeUnusedSockets() {
	for fd, memberships := range g.sockets {
		if memberships == 0 {
			_ = unix.Close(fd)
			delete(g.sockets, fd)
		}
	}
}

// socket returns a socket that has room for another membership. It is not bound, so it receives nothing.
func (g *groups) socket() (int, error) {
	for fd, memberships := range g.sockets {
		if memberships < groupsPerSocket {
			return fd, nil
		}
	}
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		g.sockets[fd] = 0
	}
	return fd, err
}

// setMembership makes a socket join or leave the group. option is IPV6_JOIN_GROUP or IPV6_LEAVE_GROUP.
func (g group) setMembership(fd, option int) error {
	request := unix.IPv6Mreq{Multiaddr: g.ip.As16(), Interface: uint32(g.index)}
	return unix.SetsockoptIPv6Mreq(fd, unix.IPPROTO_IPV6, option, &request)
}
