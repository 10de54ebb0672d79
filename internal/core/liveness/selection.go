// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ring"
)

const (
	// RingNeighbours is the number of speakers next to it in the ring that a speaker always monitors.
	RingNeighbours = 4
	// MaxMonitored is the number of ring neighbours that a speaker monitors during a CorrelatedFailure. It also bounds
	// the other peers that a speaker monitors although they are down, so that the heartbeats of an isolated node do not
	// grow with the cluster.
	MaxMonitored = 16
)

// Demand tells SelectPeers which peers matter to this node.
type Demand struct {
	// Self is this node, and Speakers is the ring of all nodes that should run a speaker, in the order of the hashes of
	// their names.
	Self     model.NodeName
	Speakers ring.Ring
	// Wanted are peers whose failure the caller must act on, most urgent first, possibly with duplicates. Of those that
	// are down and not monitored yet, only some are added at a time.
	Wanted iter.Seq[model.NodeName]
	// Required are peers to monitor in any case. The caller keeps them few.
	Required []model.NodeName
	// VIPInterfaces are the names of the local interfaces on whose segments there is a VIP.
	VIPInterfaces []string
	// Idle means that no failover depends on this node, so that its heartbeats may pause.
	Idle bool
}

// selection is a set of peers to monitor, with the priority of each.
type selection map[model.NodeName]priority

// priority tells how soon the return of a monitored peer that is down must be noticed.
type priority uint8

const (
	normalPriority priority = iota
	lowPriority             // monitored only to find out whether it is part of a CorrelatedFailure
)

// selector chooses the peers to monitor.
type selector struct {
	*step
	peers      *peerSet
	nics       *nicSet
	topology   topology
	heartbeats *heartbeats
}

// SelectPeers chooses the peers to monitor (docs/development/protocol.md, section 4.1), and returns them sorted. It
// also updates the probe paths, so call it when the demand, the Directory or the interfaces have changed.
func (d *Detector) SelectPeers(demand Demand) []model.NodeName {
	d.nics.vipInterfaces = demand.VIPInterfaces
	d.heartbeats.idle = demand.Idle && !d.CorrelatedFailure()
	selected := selection{}
	d.selector.selectSegmentNeighbours(selected, demand)
	ringNeighbours := RingNeighbours
	if d.CorrelatedFailure() {
		ringNeighbours = MaxMonitored
	}
	d.selector.selectRingNeighbours(selected, demand, ringNeighbours)
	// Even if all ring neighbours are down, there is room for this many other peers that are down.
	const extraPeers = MaxMonitored - RingNeighbours
	d.selector.selectWanted(selected, demand, ringNeighbours+extraPeers)
	for _, node := range demand.Required {
		selected[node] = normalPriority
	}
	return d.selector.monitor(selected, d.topology.probedPathsTo)
}

// selectSegmentNeighbours selects the nearest nodes on the segment of each local interface. So every node is monitored
// on each of its segments, and has reference hosts there (see nicSet.referenceHosts).
func (s *selector) selectSegmentNeighbours(selected selection, demand Demand) {
	for _, nic := range s.nics.interfaces {
		found := 0
		for node := range demand.Speakers.Around(demand.Self) {
			record := s.topology.directory.Record(node)
			if record.Known() && !record.OnSegment(&nic.NICRecord) {
				continue
			}
			selected[node] = normalPriority
			found++
			if found == RingNeighbours {
				break
			}
		}
	}
}

// selectRingNeighbours fills the selection up to count peers with the nearest nodes in the ring. Those beyond
// RingNeighbours have low priority. If one of these has survived the correlated failure, it is not selected, but still
// counts towards the total, so that a more distant node does not take its place.
func (s *selector) selectRingNeighbours(selected selection, demand Demand, count int) {
	survivors := 0
	for node := range demand.Speakers.Around(demand.Self) {
		if len(selected)+survivors >= count {
			break
		}
		if _, already := selected[node]; already {
			continue
		}
		switch {
		case len(selected) < RingNeighbours:
			selected[node] = normalPriority
		case s.survived(node):
			survivors++
		default:
			selected[node] = lowPriority
		}
	}
}

// selectWanted selects the wanted peers that are alive or monitored already. It adds the others until maxDown of the
// selected peers are down.
func (s *selector) selectWanted(selected selection, demand Demand, maxDown int) {
	var waiting []model.NodeName
	for node := range demand.Wanted {
		_, already := selected[node]
		if already || s.peers.monitored(node) || s.peers.alive(node) {
			selected[node] = normalPriority
		} else {
			waiting = append(waiting, node)
		}
	}
	limit := maxDown
	for node := range selected {
		if s.peers.alive(node) {
			limit++
		}
	}
	for _, node := range waiting {
		if len(selected) >= limit {
			break
		}
		selected[node] = normalPriority
	}
}

// monitor monitors exactly the selected peers, and returns them sorted. It forgets other peers that are down.
func (s *selector) monitor(selected selection, pathsTo func(model.NodeName) []pathSpec) []model.NodeName {
	names := slices.Sorted(maps.Keys(selected))
	for _, name := range names {
		p := s.peers.ensure(name)
		if !p.monitored {
			s.startMonitoring(p)
		}
		p.lowPriority = selected[name] == lowPriority
		p.setPaths(pathsTo(name))
		p.recoveryTime = s.topology.heartbeatRecoveryTime(name)
	}
	for _, p := range s.peers.active {
		if _, stays := selected[p.name]; !stays {
			p.stopMonitoring()
		}
	}
	maps.DeleteFunc(s.peers.byName, func(_ model.NodeName, p *peer) bool {
		return !p.alive() && !slices.Contains(s.peers.active, p)
	})
	return names
}

func (s *selector) startMonitoring(p *peer) {
	p.monitored = true
	p.inSync = false
	p.monitoredSince = s.now
	if p.alive() {
		p.lastHeartbeat = s.now // it has a whole dead interval to send its first heartbeat
	}
	s.heartbeats.sendHeartbeat(p)
}

func (p *peer) stopMonitoring() {
	p.monitored = false
	p.resting = false
	p.lowPriority = false
	p.paths = nil
	p.userSpace = userSpace{}
}

// Monitors reports whether this node monitors another one.
func (d *Detector) Monitors(node model.NodeName) bool { return d.peers.monitored(node) }

// MonitoredSince returns since when this node has monitored another one. If it does not yet, that is now.
func (d *Detector) MonitoredSince(node model.NodeName) time.Time {
	if !d.Monitors(node) {
		return d.now
	}
	return d.peers.byName[node].monitoredSince
}

// WouldNoticeOutage reports whether this node has monitored another one for long enough to find it unreachable.
func (d *Detector) WouldNoticeOutage(node model.NodeName) bool {
	p := d.peers.byName[node]
	return d.Monitors(node) && d.now.Sub(p.monitoredSince) >= d.downAfter(p)
}

// CorrelatedFailure reports whether several monitored nodes have failed, and memberlist has not noticed that yet. Other
// nodes that seem alive may then have failed too, as when a rack loses power. Only failed probes count: in a busy
// cluster, heartbeats are late all the time.
func (d *Detector) CorrelatedFailure() bool {
	noAnswer := func(path *path) bool {
		nic := d.nics.upInterface(path.nic)
		if !path.carriesHeartbeats || nic == nil {
			return false
		}
		return path.failed() || nic.silent
	}
	failed := 0
	for _, p := range d.peers.active {
		if p.member && !p.alive() && slices.ContainsFunc(p.paths, noAnswer) {
			failed++
		}
	}
	return failed > 1
}

// CanRelease reports whether a low-priority peer has shown that it is alive, so that SelectPeers would drop it.
func (d *Detector) CanRelease(node model.NodeName) bool {
	p := d.peers.byName[node]
	return p != nil && p.lowPriority && d.selector.survived(node)
}

// survived reports whether a speaker has sent a heartbeat after all monitored peers that are down sent their last one.
// That counts only for survivorTime: the node may be the next one to fail.
func (s *selector) survived(node model.NodeName) bool {
	p := s.peers.byName[node]
	if p == nil || !p.alive() || !p.member {
		return false
	}
	failedLater := func(other *peer) bool {
		return other.monitored && !other.alive() && other.lastHeartbeat.After(p.provenAliveAt)
	}
	return s.now.Sub(p.provenAliveAt) < survivorTime && !slices.ContainsFunc(s.peers.active, failedLater)
}

// MonitoredCount returns the number of peers that this node monitors.
func (d *Detector) MonitoredCount() (count int) {
	for _, p := range d.peers.active {
		if p.monitored {
			count++
		}
	}
	return count
}
