// SPDX-License-Identifier: Apache-2.0

package election

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// statusReporter holds the current Status, and what is needed to tell when it changes.
type statusReporter struct {
	*view
	cluster *cluster
	local   *localNode
	plan    *groupPlan
	sync    *synchronizer

	status Status
	// failed are those of status.Unreachable that have not shut down in an orderly way.
	failed []model.NodeName
}

// Status returns what this speaker reports. Callers must not change its slices.
func (m *Machine) Status() Status { return m.reporter.status }

// update recomputes the status, and sets Ready.Changed and Ready.Alarm. An alarm has the status written to the API
// server without delay.
func (r *statusReporter) update(ready *Ready) {
	old := *r
	status := Status{
		Synced:        r.sync.state != joining,
		Unreachable:   old.status.Unreachable,
		ProxyingFor:   r.withoutLatePeers(r.plan.census.proxied.nodes()),
		ARPOnly:       r.arpOnlyOwners(),
		Hung:          r.peers.HungPeers(),
		ChecksBlocked: r.peers.BlockedPeers(),
	}
	status.UnmonitoredInterfaces = r.peers.UnmonitoredInterfaces()
	// A node that is isolated or was paused would blame all others. It keeps its last list.
	if !r.peers.HeartbeatInterfaceIsolated() && r.sync.state != resyncing {
		nearest := r.cluster.speakers.Nearest(r.cfg.Self, announce.ReportedPeers)
		status.Unreachable = r.withoutLatePeers(slices.DeleteFunc(nearest, r.alive))
		slices.Sort(status.Unreachable)
	}
	for _, nic := range r.local.interfaces {
		if !nic.usable() {
			status.DownInterfaces = append(status.DownInterfaces, nic.Name)
		}
	}
	failed := slices.DeleteFunc(slices.Clone(status.Unreachable), func(node model.NodeName) bool {
		return r.table.Record(node).Stage == replication.StageStopped
	})
	r.status = status
	r.failed = failed

	if !status.equal(&old.status) {
		ready.Changed = true
	}
	// When several nodes fail together, as with a rack, one ordinary report a little later covers them all.
	failuresChanged := !slices.Equal(failed, old.failed) || !slices.Equal(status.Hung, old.status.Hung)
	if failuresChanged && !r.peers.CorrelatedFailure() {
		ready.Alarm = true
	}
}

// arpOnlyOwners returns the owners that have stopped a takeover by answering its VIP probe, and have shown no other
// sign of life lately, sorted. Such a sign is a heartbeat, or a check that finds the node serving clients (LastServed).
func (r *statusReporter) arpOnlyOwners() (owners []model.NodeName) {
	for g := range r.plan.census.disputed.Values() {
		owner := g.conflicts.rival
		answeredAt := g.conflicts.rivalAnsweredAt
		// While the owner stays unreachable, this node retries the takeover every few seconds. Keep reporting the owner
		// during those attempts, so that the status does not flap.
		stillOwns := g.monitor.owner == owner || g.state == Probing
		if answeredAt.IsZero() || !stillOwns {
			continue
		}
		heardSince := r.peers.LastHeartbeat(owner).After(answeredAt)
		serves := r.now.Sub(r.peers.LastServed(owner)) < silenceTimeout
		if !heardSince && !serves {
			owners = append(owners, owner)
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners)
}

// withoutLatePeers removes the speakers whose heartbeats are merely late. On a busy host they are late all the time,
// and each report makes work for the API server and for all nodes.
func (r *statusReporter) withoutLatePeers(nodes []model.NodeName) []model.NodeName {
	return slices.DeleteFunc(nodes, func(node model.NodeName) bool {
		return r.peers.Late(node) && r.table.Record(node).Stage == replication.StageReady
	})
}

func (s *Status) equal(other *Status) bool {
	return s.Synced == other.Synced &&
		slices.Equal(s.Unreachable, other.Unreachable) &&
		slices.Equal(s.ProxyingFor, other.ProxyingFor) &&
		slices.Equal(s.ARPOnly, other.ARPOnly) &&
		slices.Equal(s.DownInterfaces, other.DownInterfaces) &&
		slices.Equal(s.UnmonitoredInterfaces, other.UnmonitoredInterfaces) &&
		slices.Equal(s.Hung, other.Hung) &&
		slices.Equal(s.ChecksBlocked, other.ChecksBlocked)
}
