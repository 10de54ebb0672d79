// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"net/netip"

	"github.com/hashicorp/memberlist"

	"github.com/heraldlb/herald/internal/core/lb"
)

// Addr is what other members know this one by; zero before Run.
func (d *Driver) Addr() netip.AddrPort {
	if list := d.list.Load(); list != nil {
		return addrPort(list.LocalNode())
	}
	return netip.AddrPort{}
}

// Members returns the addresses of the living members, without this one.
func (d *Driver) Members() map[lb.NodeName]netip.AddrPort { return d.members() }

// Find makes the driver believe that memberlist has found a node, and Lose that it has lost one.
func (d *Driver) Find(name lb.NodeName, addr netip.AddrPort) {
	delegate{d}.NotifyJoin(&memberlist.Node{Name: string(name), Addr: addr.Addr().AsSlice(), Port: addr.Port()})
}

func (d *Driver) Lose(name lb.NodeName) {
	delegate{d}.NotifyLeave(&memberlist.Node{Name: string(name)})
}
