// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"bytes"
	"log/slog"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/heraldlb/herald/internal/core/lb"
)

// config translates the driver's configuration into memberlist's.
func (d *Driver) config(t *transport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = string(d.cfg.NodeName)
	c.Transport = t
	c.BindAddr, c.BindPort = t.addr.Addr().String(), int(t.addr.Port())
	c.SecretKey = secretKey(d.cfg.Secret)

	c.ProbeInterval, c.ProbeTimeout = probeInterval, probeTimeout
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = suspicionMult, suspicionMaxMult
	// memberlist must not lose a node that core/members still waits for: only members get messages.
	c.SuspicionMult += int((d.cfg.Patience + probeInterval - 1) / probeInterval)
	c.AwarenessMaxMultiplier = awarenessMax
	c.GossipInterval = gossipInterval
	c.PushPullInterval, c.TCPTimeout = pushPullInterval, streamTimeout
	c.DeadNodeReclaimTime = reclaimTime
	c.EnableCompression = false // costs more than these small packets do

	c.Delegate = delegate{d}
	c.Events = delegate{d}
	c.Conflict = delegate{d}
	c.Logger = slog.NewLogLogger(d.cfg.Logger.Handler(), slog.LevelDebug)
	return c
}

// The first byte of a message.
const (
	kindMessage = 1 // the rest is the consumer's
	kindGoodbye = 2 // the rest is the name of a member about to leave
)

// delegate is called by memberlist, partly with its locks held: it must not
// block, nor call back.
type delegate struct{ d *Driver }

// NodeMeta implements memberlist.Delegate.
func (delegate) NodeMeta(int) []byte { return nil }

// NotifyMsg implements memberlist.Delegate.
func (x delegate) NotifyMsg(b []byte) {
	switch {
	case len(b) == 0:
	case b[0] == kindMessage:
		x.d.tell(Event{Kind: Message, Data: bytes.Clone(b[1:])})
	case b[0] == kindGoodbye:
		x.d.change(lb.NodeName(b[1:]), func(n *node) { n.left = true })
	}
}

// GetBroadcasts implements memberlist.Delegate.
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate. It returns the table when two members meet. From time to time,
// memberlist compares the lists of members, too. This needs no table, because heartbeats carry its digest.
func (x delegate) LocalState(join bool) []byte {
	if !join {
		return nil
	}
	return x.d.cfg.Table()
}

// MergeRemoteState implements memberlist.Delegate.
func (x delegate) MergeRemoteState(b []byte, _ bool) {
	if len(b) > 0 {
		x.d.tell(Event{Kind: Message, Data: bytes.Clone(b)})
	}
}

// NotifyJoin implements memberlist.EventDelegate.
func (x delegate) NotifyJoin(m *memberlist.Node) {
	name := lb.NodeName(m.Name)
	x.d.change(name, func(n *node) {
		*n = node{addr: addrPort(m), member: true}
		x.d.machine.Join(name)
	})
}

// NotifyLeave implements memberlist.EventDelegate.
func (x delegate) NotifyLeave(m *memberlist.Node) {
	name := lb.NodeName(m.Name)
	x.d.change(name, func(n *node) {
		n.member = false
		x.d.machine.Leave(name, n.left)
	})
	x.d.lost.Poke()
}

// NotifyConflict implements memberlist.ConflictDelegate. A node has come back with another address.
func (x delegate) NotifyConflict(_, other *memberlist.Node) {
	x.d.change(lb.NodeName(other.Name), func(n *node) { n.refused = addrPort(other) })
}

// change tells the machine what memberlist says of another node.
func (d *Driver) change(name lb.NodeName, to func(*node)) {
	if name == d.cfg.NodeName {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.machine.Advance(time.Now())
	n := d.nodes[name]
	to(&n)
	d.nodes[name] = n
	d.due.Poke()
}

// NotifyUpdate implements memberlist.EventDelegate.
func (delegate) NotifyUpdate(*memberlist.Node) {}

func addrPort(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}
