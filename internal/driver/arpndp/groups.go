// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"cmp"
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
	// A join that has failed is repeated after joinAgain. The pause doubles up to joinAgainMax, because IPv6 may be off for good.
	joinAgain    = time.Second
	joinAgainMax = 30 * time.Second
)

// groups are the solicited-node groups of IPv6 addresses that this node is in, so that switches with MLD snooping and the
// network card forward requests to it. Addresses with the same last 24 bits share a group.
type groups struct {
	joined  map[group]int // the socket that holds the membership
	sockets map[int]int   // how many memberships each socket holds
}

// group is a multicast group on a link.
type group struct {
	index int
	ip    netip.Addr
}

// keepGroups keeps this node in the groups of the newest addresses. It leaves all groups when the channel is closed.
func keepGroups(news <-chan []l2.VIP, log *slog.Logger) {
	g := groups{joined: map[group]int{}, sockets: map[int]int{}}
	var addresses []l2.VIP
	var again <-chan time.Time // nil unless a join has failed
	for open, pause := true, joinAgain; open; {
		select {
		case addresses, open = <-news:
		case <-again:
		}
		err := g.set(addresses)
		if err == nil {
			again, pause = nil, joinAgain
			continue
		}
		if again == nil {
			log.Warn("cannot join IPv6 multicast groups: is IPv6 enabled on the interfaces?", "error", err)
		}
		again, pause = time.After(pause), min(2*pause, joinAgainMax)
	}
}

// set joins the groups of all addresses, and leaves the others. It returns the last error of a join.
func (g *groups) set(addresses []l2.VIP) (failed error) {
	wanted := map[group]bool{}
	for _, a := range addresses {
		if a.IP.Is4() {
			continue
		}
		one := group{a.Interface.Index, l2.SolicitedNode(a.IP)}
		wanted[one] = true
		if _, joined := g.joined[one]; !joined {
			failed = cmp.Or(g.join(one), failed)
		}
	}
	for one, fd := range g.joined {
		if !wanted[one] {
			_ = one.option(fd, unix.IPV6_LEAVE_GROUP) // it fails only for a socket that is no member
			delete(g.joined, one)
			g.sockets[fd]--
		}
	}
	for fd, held := range g.sockets {
		if held == 0 {
			_ = unix.Close(fd)
			delete(g.sockets, fd)
		}
	}
	return failed
}

func (g *groups) join(one group) error {
	fd, err := g.socket()
	if err != nil {
		return fmt.Errorf("open a socket: %w", err)
	}
	if err := one.option(fd, unix.IPV6_JOIN_GROUP); err != nil {
		return fmt.Errorf("join a group: %w", err)
	}
	g.joined[one] = fd
	g.sockets[fd]++
	return nil
}

// socket returns a socket that has room for a membership. It is not bound, so it receives nothing.
func (g *groups) socket() (int, error) {
	for fd, held := range g.sockets {
		if held < groupsPerSocket {
			return fd, nil
		}
	}
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		g.sockets[fd] = 0
	}
	return fd, err
}

// option makes a socket join or leave the group.
func (g group) option(fd, name int) error {
	return unix.SetsockoptIPv6Mreq(fd, unix.IPPROTO_IPV6, name, &unix.IPv6Mreq{Multiaddr: g.ip.As16(), Interface: uint32(g.index)})
}
