// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"slices"
	"time"
)

const (
	// maxRecentSenders is how many requests the kernel may deliver on a NIC before their copies arrive on its shim. If
	// there are more, or if a copy comes first, a client gets a reply from each interface. Both MAC addresses work.
	maxRecentSenders = 64
	// maxShimDelay is how much later the copy of a request may arrive on a shim. It is shorter than the second after
	// which a host repeats a request.
	maxShimDelay = 500 * time.Millisecond
)

// Shim is a macvlan interface of this node, which Herald discovers but does not create. Pods with a macvlan on the same
// NIC cannot exchange packets with the NIC itself, so they can only reach their node through a shim.
//
// A shim also receives the LAN's broadcasts, but clients on the LAN should not learn its MAC address, which may
// disappear. The kernel delivers their requests on the NIC first, and then on the shim. So the node only answers a
// request on a shim if it has not just seen one from the same host on the NIC. It never sends announcements on a shim.
type Shim struct {
	Interface Interface
	// Parent is the index of the NIC.
	Parent int
}

// recentSenders is a ring buffer with the senders of the latest requests on NICs that have a shim.
type recentSenders struct {
	entries [maxRecentSenders]sender
	next    int
}

// sender records the source MAC and arrival time of a request.
type sender struct {
	mac MAC
	at  time.Time
}

func (r *recentSenders) add(now time.Time, mac MAC) {
	r.entries[r.next] = sender{mac: mac, at: now}
	r.next = (r.next + 1) % len(r.entries)
}

func (r *recentSenders) contains(now time.Time, mac MAC) bool {
	matches := func(s sender) bool { return s.mac == mac && now.Sub(s.at) < maxShimDelay }
	return slices.ContainsFunc(r.entries[:], matches)
}

// noteSender remembers the sender of a request for a VIP, if a copy of the request may arrive on a shim.
func (m *Machine) noteSender(now time.Time, in *Packet) {
	if slices.ContainsFunc(m.shims, func(s Shim) bool { return s.Parent == in.Interface }) {
		m.recentSenders.add(now, in.Src)
	}
}

// answerOnShim returns the reply to a request that has arrived only on a shim, for a VIP that the node announces on the
// shim's NIC. The VIP must have OnShims set, which means that its L2Advertisement lists no interfaces. It ignores
// address probes, because the reply to one may be a multicast that reaches the LAN.
func (m *Machine) answerOnShim(now time.Time, in *Packet) (Packet, bool) {
	i := slices.IndexFunc(m.shims, func(s Shim) bool { return s.Interface.Index == in.Interface })
	if i < 0 {
		return Packet{}, false
	}
	t := m.target(in.TargetIP, m.shims[i].Parent)
	if t == nil || !t.OnShims || !t.answersAsOwner() {
		return Packet{}, false
	}
	if in.isAddressProbe() || m.recentSenders.contains(now, in.Src) {
		return Packet{}, false
	}
	return m.answer(now, t, m.shims[i].Interface, in)
}
