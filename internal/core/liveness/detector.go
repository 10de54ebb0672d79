// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// Detector tracks the state of the other nodes. Call Tick, then any other methods, then Ready. It is not safe for
// concurrent use.
type Detector struct {
	cfg       Config
	directory Directory

	start time.Time // of the first Tick
	now   time.Time
	// overdueSince is now minus overdueAfter: a peer with no later heartbeat is overdue.
	overdueSince time.Time
	// nextHeartbeats is when the next heartbeats are due.
	nextHeartbeats time.Time
	// next is when Ready has work again.
	next time.Time

	peers map[model.NodeName]*peer
	// members is the number of peers that memberlist considers alive.
	members int
	// activePeers are the peers that need attention in each step, sorted by name: those that this node monitors, those
	// that monitor it, and those whose heartbeats and memberlist still disagree.
	activePeers []*peer
	// rotation counts through the low-priority peers that are down; see maxLowPriorityHeartbeats.
	rotation int

	interfaces []*localInterface
	// silentARP limits the ARP requests on interfaces on which nothing answers. A switch that forwards nothing for a
	// moment still counts them.
	silentARP pace.TokenBucket
	// vipInterfaces is Demand.VIPInterfaces.
	vipInterfaces []string

	// partitionSize is the result of PartitionSize, and partitionSeen is when that size was last observed.
	partitionSize int
	partitionSeen time.Time

	ready Ready // collects the output of the current step
}

// New returns a Detector that knows no peers yet.
func New(cfg Config, directory Directory) *Detector {
	cfg.DeadInterval = cmp.Or(cfg.DeadInterval, DefaultDeadInterval)
	return &Detector{
		cfg:       cfg,
		directory: directory,
		peers:     map[model.NodeName]*peer{},
		silentARP: pace.TokenBucket{Rate: 3, Size: 4},
	}
}

// Tick sets the current time.
func (d *Detector) Tick(now time.Time) {
	d.now = now
	d.overdueSince = now.Add(-overdueAfter)
	if d.start.IsZero() {
		d.start = now
	}
}

// Ready returns the heartbeats and probes that are due, and whether anything has changed since the last call.
func (d *Detector) Ready() Ready {
	heartbeatsDue := !d.now.Before(d.nextHeartbeats)
	if heartbeatsDue {
		// All nodes send at multiples of the interval, so the rate does not depend on how late a step is.
		sinceMultiple := time.Duration(d.now.UnixNano()) % HeartbeatInterval
		d.nextHeartbeats = d.now.Add(HeartbeatInterval - sinceMultiple)
	}
	d.next = d.nextHeartbeats
	for _, p := range d.activePeers {
		d.updateSpeakerState(p)
		if p.monitored && p.state == Up {
			d.wakeAt(p.lastHeartbeat.Add(heartbeatJitter + min(d.cfg.DeadInterval, DefaultDeadInterval)))
		}
		d.probePeer(p)
		d.checkUserSpace(p)
	}
	if heartbeatsDue {
		d.sendHeartbeats()
		d.discoverGateways()
		d.updatePartitionSize()
		d.deactivateIdlePeers()
	}
	ready := d.ready
	d.ready = Ready{}
	return ready
}

// Next returns when Ready must be called again: at most HeartbeatInterval from now. Call it after Ready.
func (d *Detector) Next() time.Time { return d.next }

// wakeAt makes Next return this time at the latest.
func (d *Detector) wakeAt(t time.Time) {
	if t.Before(d.next) {
		d.next = t
	}
}

// peer returns the peer of a name, which it creates if there is none.
func (d *Detector) peer(name model.NodeName) *peer {
	p := d.peers[name]
	if p == nil {
		p = &peer{name: name}
		d.peers[name] = p
	}
	return p
}

// activate adds a peer to the activePeers, unless it is among them.
func (d *Detector) activate(p *peer) {
	byName := func(a, b *peer) int { return cmp.Compare(a.name, b.name) }
	if i, found := slices.BinarySearchFunc(d.activePeers, p, byName); !found {
		d.activePeers = slices.Insert(d.activePeers, i, p)
	}
}

// deactivateIdlePeers removes the activePeers that exchange no heartbeats any more, and whose state is memberlist's.
func (d *Detector) deactivateIdlePeers() {
	d.activePeers = slices.DeleteFunc(d.activePeers, func(p *peer) bool {
		return !d.getsHeartbeats(p) && p.alive() == p.member
	})
}

// HeartbeatPeers lists the live speakers that exchange heartbeats with this one, sorted.
func (d *Detector) HeartbeatPeers() (nodes []model.NodeName) {
	for _, p := range d.activePeers {
		if p.alive() {
			nodes = append(nodes, p.name)
		}
	}
	return nodes
}

// PartitionSize returns the lowest number of speakers, with this one, that were alive at the same time within the last
// PartitionMemory. Just after a partition has healed, that is the size of the side which this node was on.
func (d *Detector) PartitionSize() int { return d.partitionSize }

// updatePartitionSize counts the live speakers.
func (d *Detector) updatePartitionSize() {
	alive := 1 + d.members
	for _, p := range d.activePeers { // their heartbeats overrule memberlist
		switch {
		case p.member && !p.alive():
			alive--
		case !p.member && p.alive():
			alive++
		}
	}
	expired := d.now.Sub(d.partitionSeen) > PartitionMemory
	discovering := d.now.Sub(d.start) < discoveryTime
	if alive <= d.partitionSize || expired || discovering {
		d.partitionSize = alive
		d.partitionSeen = d.now
	}
}

// Alone reports whether no other speaker is alive, and no other node answers probes.
func (d *Detector) Alone() bool {
	present := func(p *peer) bool { return p.alive() || slices.ContainsFunc(p.paths, (*path).up) }
	return d.members == 0 && !slices.ContainsFunc(d.activePeers, present)
}

// View returns what the detector knows, in new memory.
func (d *Detector) View() View {
	view := View{Isolated: len(d.activePeers) > 0 && len(d.HeartbeatPeers()) == 0}
	for _, nic := range d.interfaces {
		if nic.Up && d.Isolated(nic.Name) {
			view.IsolatedInterfaces = append(view.IsolatedInterfaces, nic.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.peers)) {
		p := d.peers[name]
		node := PeerView{Node: name, Up: p.alive(), Member: p.member, Monitored: p.monitored, Hung: p.userSpace.hung}
		for _, path := range p.paths {
			if path.up() {
				node.Answers = append(node.Answers, path.nic)
			}
		}
		view.Nodes = append(view.Nodes, node)
	}
	return view
}
