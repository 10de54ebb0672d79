// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// Detector tracks the state of the other nodes. Call Tick, then any other methods, then Ready. It is not safe for
// concurrent use.
type Detector struct {
	*step
	// Each part uses only those above it.
	peers      *peerSet
	nics       *nicSet
	topology   topology
	heartbeats *heartbeats
	prober     prober
	hangs      hangChecker
	selector   selector

	// nextHeartbeats is when the next heartbeats are due.
	nextHeartbeats time.Time
	// members is the number of peers that memberlist considers alive.
	members int

	// partitionSize is the result of PartitionSize, and partitionSeen is when that size was last observed.
	partitionSize int
	partitionSeen time.Time
}

// New returns a Detector that knows no peers yet.
func New(cfg Config, directory Directory) *Detector {
	timing := Timing{DeadInterval: max(cfg.DeadInterval, MinDeadInterval)}
	d := &Detector{step: &step{cfg: cfg, timing: timing}}
	d.peers = &peerSet{byName: map[model.NodeName]*peer{}}
	d.nics = &nicSet{step: d.step, peers: d.peers, silentARP: pace.TokenBucket{Rate: 3, Size: 4}}
	d.topology = topology{directory: directory, nics: d.nics}
	d.heartbeats = &heartbeats{step: d.step, peers: d.peers}
	d.prober = prober{step: d.step, peers: d.peers, nics: d.nics}
	d.hangs = hangChecker{step: d.step}
	d.selector = selector{step: d.step, peers: d.peers, nics: d.nics, topology: d.topology, heartbeats: d.heartbeats}
	return d
}

// Tick sets the current time, and so begins a step, which Ready ends.
func (d *Detector) Tick(now time.Time) {
	d.now = now
	d.overdueSince = now.Add(-d.timing.overdueAfter())
	if d.heartbeats.start.IsZero() {
		d.heartbeats.start = now
	}
	d.heartbeats.excuseRestingPeers()
}

// Ready returns the heartbeats and probes that are due, and whether anything has changed since the last call.
func (d *Detector) Ready() Ready {
	heartbeatsDue := !d.now.Before(d.nextHeartbeats)
	// All nodes send at multiples of the interval, so the rate does not depend on how late a step is.
	interval := d.StrictestTiming().HeartbeatInterval()
	sinceMultiple := time.Duration(d.now.UnixNano()) % interval
	if next := d.now.Add(interval - sinceMultiple); heartbeatsDue || next.Before(d.nextHeartbeats) {
		d.nextHeartbeats = next
	}
	d.next = d.nextHeartbeats
	// The active peers are mainly those that this node monitors, or that monitor it. Memberlist judges the others.
	for _, p := range d.peers.active {
		d.heartbeats.updateResting(p)
		d.heartbeats.updateSpeakerState(p)
		d.heartbeats.wakeForNextState(p)
		d.prober.probePeer(p)
		d.hangs.checkUserSpace(p)
	}
	if heartbeatsDue {
		d.heartbeats.sendHeartbeats()
		d.nics.discoverGateways()
		d.updatePartitionSize()
		d.heartbeats.deactivateIdlePeers()
	}
	ready := d.ready
	d.ready = Ready{}
	return ready
}

// Timing returns the timers by which this node judges its peers.
func (d *Detector) Timing() Timing { return d.timing }

// StrictestTiming returns the timers by which this node is judged: those with the shortest dead interval among itself
// and the peers that ask for its heartbeats. They differ from Timing while a rollout changes the dead interval.
func (d *Detector) StrictestTiming() Timing {
	strictest := d.timing
	for _, p := range d.peers.active {
		if p.timing.DeadInterval < strictest.DeadInterval && d.heartbeats.subscribed(p) {
			strictest = p.timing
		}
	}
	return strictest
}

// Next returns when Ready must be called again: at most a heartbeat interval from now. Call it after Ready.
func (d *Detector) Next() time.Time { return d.next }

// HeartbeatPeers lists the live speakers that exchange heartbeats with this one, sorted.
func (d *Detector) HeartbeatPeers() (nodes []model.NodeName) {
	for _, p := range d.peers.active {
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
	for _, p := range d.peers.active { // their heartbeats overrule memberlist
		switch {
		case p.member && !p.alive():
			alive--
		case !p.member && p.alive():
			alive++
		}
	}
	expired := d.now.Sub(d.partitionSeen) > PartitionMemory
	discovering := d.now.Sub(d.heartbeats.start) < discoveryTime
	if alive <= d.partitionSize || expired || discovering {
		d.partitionSize = alive
		d.partitionSeen = d.now
	}
}

// Alone reports whether no other speaker is alive, and no other node answers probes.
func (d *Detector) Alone() bool {
	present := func(p *peer) bool { return p.alive() || slices.ContainsFunc(p.paths, (*path).up) }
	return d.members == 0 && !slices.ContainsFunc(d.peers.active, present)
}

// View returns a snapshot of the detector's state. It shares no memory with the detector.
func (d *Detector) View() View {
	view := View{Isolated: len(d.peers.active) > 0 && len(d.HeartbeatPeers()) == 0}
	for _, nic := range d.nics.interfaces {
		if nic.Up && d.Isolated(nic.Name) {
			view.IsolatedInterfaces = append(view.IsolatedInterfaces, nic.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.peers.byName)) {
		p := d.peers.byName[name]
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
