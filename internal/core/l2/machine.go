// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/table"
)

// Machine is the ARP and NDP state machine of a node. It is not safe for concurrent use.
type Machine struct {
	cfg              Config
	localMACs        []MAC // from the last Set
	peerMACs         []MAC // from the last Set
	ignorePeerProbes bool  // from the last Set

	vips       VIPs // from the last Set
	targets    map[targetKey]*target
	interfaces map[int]int // the number of targets on each interface, by its index

	statuses table.Map[netip.Addr, *VIPStatus] // from the last Status
	outdated map[netip.Addr]bool               // the IPs whose status may have changed since then

	routers map[int]*router // by the index of the interface

	shims         []Shim // this node's macvlan interfaces, from the last Set
	recentSenders recentSenders

	probeBatchAt   time.Time // when the newest batch of VIPs starts probing
	probeBatchSize int       // number of VIPs in that batch

	arp, ndp           budget
	arpQueue, ndpQueue queue
	countedAt          time.Time // when countNewVIPs last counted

	next     time.Time // no later than the next time that something is due; zero if nothing is
	revision uint64    // see Revision
}

// targetState is the state of a VIP on one interface. The package comment has the diagram.
type targetState uint8

const (
	announcing targetState = iota // the node answers for the VIP and announces it
	probing                       // duplicate address detection is running
	contested                     // another host has the VIP; probing restarts after a backoff
	proxying                      // the node answers with the MAC of the owner, whose speaker is down
	proxyEnded                    // the node was proxying, and has seen a new owner
)

// target is one VIP on one interface.
type target struct {
	VIP // from the last Set
	schedule

	state        targetState
	isActive     bool       // the target is in queue.active
	removed      bool       // the target is no longer in Machine.targets
	failedProbes int        // how many times in a row probing has found another host
	rival        rivalClaim // another host's claim on the VIP, if any
	defendedAt   time.Time  // when the VIP was last announced because of such a claim
	// previousOwnerReplaced means that a third node has claimed the VIP, which ends VIP.ProxyWhileProbing.
	previousOwnerReplaced bool
	// takenOver means that another node has announced the VIP while it was VIP.AnswerOnly, which ends the replies.
	takenOver bool
	// namedNode is the MAC of the cluster node that has the VIP according to a reply to the current probes, or zero.
	// namedNodeProbed is set once that node has been sent a unicast probe to confirm it. See target.needsConfirmation.
	namedNode       MAC
	namedNodeProbed bool

	requests, responses, gratuitous uint64 // packet counters for VIPState
}

// targetKey identifies a target by its IP and the index of its interface.
type targetKey struct {
	ip    netip.Addr
	index int
}

// New returns a Machine without VIPs.
func New(cfg Config) *Machine {
	return &Machine{cfg: cfg, targets: map[targetKey]*target{}, interfaces: map[int]int{}}
}

// Set takes the whole desired state. It starts to announce or probe VIPs that are new on an interface, or whose
// interface has a new MAC. When it returns, the Machine no longer answers for VIPs that are not desired. Set is
// idempotent, and visits only the entries of desired.VIPs that have changed. It reports whether a VIP was added,
// replaced or removed on an interface.
func (m *Machine) Set(now time.Time, desired Desired) (changed bool) {
	m.localMACs = append(m.localMACs[:0], desired.LocalMACs...)
	m.peerMACs = append(m.peerMACs[:0], desired.PeerMACs...)
	m.ignorePeerProbes = desired.IgnorePeerProbes
	m.shims = append(m.shims[:0], desired.Shims...)
	m.setRouters(desired.Gateways)
	for c := range desired.VIPs.Since(m.vips) {
		if m.setIP(now, Listed(c.Before), Listed(c.After)) {
			changed = true
		}
		m.outdateStatus(c.Key)
	}
	m.vips = desired.VIPs
	if changed {
		m.pruneActive(&m.arpQueue)
		m.pruneActive(&m.ndpQueue)
	}
	return changed
}

// setIP updates the targets of one IP. It reports whether any was added, replaced or removed.
func (m *Machine) setIP(now time.Time, before, after []VIP) (changed bool) {
	for _, vip := range after {
		if m.setVIP(now, vip) {
			changed = true
		}
	}
	for _, old := range before {
		stays := slices.ContainsFunc(after, func(vip VIP) bool { return vip.Interface.Index == old.Interface.Index })
		if !stays {
			m.removeTarget(m.target(old.IP, old.Interface.Index))
			changed = true
		}
	}
	return changed
}

// setVIP creates or updates the target for a VIP. It reports whether the target is new.
func (m *Machine) setVIP(now time.Time, vip VIP) (created bool) {
	if m.cfg.Probe == 0 && vip.PreviouslyAnnounced {
		vip.Probe = min(vip.Probe, ProbeNodes)
	}
	t := m.target(vip.IP, vip.Interface.Index)
	if t != nil && t.mustBeReplaced(vip) {
		m.removeTarget(t)
		t = nil
	}
	created = t == nil
	switch {
	case created:
		t = m.newTarget(now, vip)
		m.addTarget(t)
	case t.Generation != vip.Generation, t.AnswerOnly && !vip.AnswerOnly:
		m.restart(now, t)
	}
	if t.isHeld() && !vip.Held {
		t.due = now
		m.wakeBy(now)
	}
	t.takenOver = t.takenOver && vip.AnswerOnly
	t.VIP = vip
	return created
}

func (m *Machine) addTarget(t *target) {
	m.targets[targetKey{ip: t.IP, index: t.Interface.Index}] = t
	m.interfaces[t.Interface.Index]++
	if !t.isProxy() {
		m.budgetFor(t.IP).vips++
	}
	m.activate(t)
}

func (m *Machine) removeTarget(t *target) {
	t.removed = true
	delete(m.targets, targetKey{ip: t.IP, index: t.Interface.Index})
	m.interfaces[t.Interface.Index]--
	if m.interfaces[t.Interface.Index] == 0 {
		delete(m.interfaces, t.Interface.Index)
	}
	if !t.isProxy() {
		m.budgetFor(t.IP).vips--
	}
}

// Interfaces returns the indices of the interfaces that have a VIP, sorted.
func (m *Machine) Interfaces() []int { return slices.Sorted(maps.Keys(m.interfaces)) }

// mustBeReplaced reports whether the desired VIP differs so much that the target has to start from scratch.
func (t *target) mustBeReplaced(vip VIP) bool {
	if t.Interface != vip.Interface || t.ProxyFor != vip.ProxyFor {
		return true
	}
	passedProbing := t.state == announcing && t.Probe != NoProbe
	// Relaxing ProbeAll to ProbeNodes needs no restart: if no host has replied so far, no node has either.
	probesStillCount := t.state == probing && t.failedProbes == 0 && vip.Probe == ProbeNodes
	return t.Probe != vip.Probe && !passedProbing && !probesStillCount
}

// isHeld reports whether the probes of a target have ended, and only VIP.Held keeps it from being announced. The caller
// sets Held while the node waits to be able to forward the VIP's traffic.
func (t *target) isHeld() bool { return t.state == probing && t.due.IsZero() }

// answersAsOwner reports whether the node replies to requests for the VIP with its own MAC.
func (t *target) answersAsOwner() bool { return t.state == announcing && !t.takenOver }

// isProxy reports whether the target exists to answer for another node, even if that has ended.
func (t *target) isProxy() bool { return !t.ProxyFor.isZero() }

// target returns the target for an IP on the interface with this index, or nil.
func (m *Machine) target(ip netip.Addr, index int) *target {
	return m.targets[targetKey{ip: ip, index: index}]
}

// targetsOf yields the targets of an IP on all its interfaces.
func (m *Machine) targetsOf(ip netip.Addr) iter.Seq[*target] {
	return func(yield func(*target) bool) {
		for _, vip := range Listed(m.vips.Get(ip)) {
			if !yield(m.target(ip, vip.Interface.Index)) {
				return
			}
		}
	}
}

// newTarget returns a target in its initial state: proxying, probing or announcing.
func (m *Machine) newTarget(now time.Time, vip VIP) *target {
	t := &target{VIP: vip}
	probingEnabled := m.cfg.Probe > 0 || vip.PreviouslyAnnounced
	switch {
	case t.isProxy():
		t.state = proxying
	case vip.Probe != NoProbe && probingEnabled:
		m.startProbing(now, t)
	case vip.Probe != NoProbe && vip.Held:
		t.state = probing
		t.step = probeCount
	default:
		m.startBurst(now, t)
	}
	return t
}

// restart restarts the announcements or the probes of a target. It has no effect in the other states.
func (m *Machine) restart(now time.Time, t *target) {
	switch t.state {
	case announcing:
		m.startBurst(now, t)
	case probing:
		m.startProbing(now, t)
	case contested, proxying, proxyEnded:
	}
}

// Revision returns a counter that changes when another host's claim appears, becomes a conflict, or expires, and when
// probing ends. Callers use it to notice that State has changed in more than its counters.
func (m *Machine) Revision() uint64 { return m.revision }

// Announces reports whether the node answers for an IP with its own MAC, on the interface with this index.
func (m *Machine) Announces(ip netip.Addr, index int) bool {
	t := m.target(ip, index)
	return t != nil && t.answersAsOwner()
}

// AnswersWith returns the MAC address that a client's request for an IP gets on the interface with this index: the
// node's own, or that of the node for which it proxies. It reports false if the request gets no reply.
func (m *Machine) AnswersWith(ip netip.Addr, index int) (MAC, bool) {
	t := m.target(ip, index)
	if t == nil {
		return MAC{}, false
	}
	if mac := t.proxiedMAC(); !mac.isZero() {
		return mac, true
	}
	return t.Interface.MAC, t.answersAsOwner()
}

// ShouldSend reports whether a packet that Tick returned must still be sent. A Set since then may have removed its VIP.
func (m *Machine) ShouldSend(p *Packet) bool {
	t := m.target(p.TargetIP, p.Interface)
	if t == nil || t.isProxy() {
		return false
	}
	return !t.AnswerOnly || !p.isGratuitous()
}
