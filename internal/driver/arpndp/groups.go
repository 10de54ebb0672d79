// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"fmt"
	"log/slog"
	"net/netip"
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
	joined  map[group]int // the file descriptor of the socket that holds each membership
	sockets map[int]int   // the number of memberships of each file descriptor
}

// group is a multicast group on the interface with this index.
type group struct {
	index int
	ip    netip.Addr
}

// solicitedVIPs returns the IPv6 VIPs, once for each interface that must receive solicitations for them: their own, and
// its shims. A shim is a macvlan of the node, through which Pods with a macvlan on the same NIC reach the node.
func solicitedVIPs(desired l2.Desired) (vips []l2.VIP) {
	for _, vip := range desired.VIPs {
		if vip.IP.Is4() {
			continue
		}
		vips = append(vips, vip)
		for _, shim := range desired.Shims {
			if shim.Parent == vip.Interface.Index {
				vips = append(vips, l2.VIP{IP: vip.IP, Interface: shim.Interface})
			}
		}
	}
	return vips
}

// syncGroups keeps this node in the groups of the VIPs that it has last received. When the channel is closed, it leaves
// all groups and returns.
func syncGroups(updates <-chan []l2.VIP, log *slog.Logger) {
	g := groups{joined: map[group]int{}, sockets: map[int]int{}}
	var vips []l2.VIP
	var retry <-chan time.Time // nil unless a join has failed
	delay := joinRetry
	for open := true; open; {
		select {
		case vips, open = <-updates:
		case <-retry:
		}
		err := g.set(vips)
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
func (g *groups) set(vips []l2.VIP) error {
	var lastErr error
	desired := map[group]bool{}
	for _, vip := range vips {
		if vip.IP.Is4() {
			continue
		}
		grp := group{index: vip.Interface.Index, ip: l2.SolicitedNode(vip.IP)}
		desired[grp] = true
		if err := g.join(grp); err != nil {
			lastErr = err
		}
	}
	g.leaveAllExcept(desired)
	return lastErr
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

// leaveAllExcept leaves the groups that are not desired, and closes the sockets that have no membership left.
func (g *groups) leaveAllExcept(desired map[group]bool) {
	for grp, fd := range g.joined {
		if !desired[grp] {
			_ = grp.setMembership(fd, unix.IPV6_LEAVE_GROUP) // it fails only for a socket that is not a member
			delete(g.joined, grp)
			g.sockets[fd]--
		}
	}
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
