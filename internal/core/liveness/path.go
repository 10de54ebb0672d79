// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// target is a host to probe, or one that has answered a probe.
type target struct {
	// nic is the name of the local interface on whose segment the host is.
	nic string
	// addr is the host's own IP. If it is not valid, no IP is known, and no probe can be sent.
	addr netip.Addr
	// mac is the host's MAC address. If it is zero, probes are broadcast.
	mac l2.MAC
}

// pathSpec describes a probe path: a local interface, and an interface of a peer on the same segment.
type pathSpec struct {
	target
	// remoteDown means that the peer reports its interface as down, with or without a carrier.
	remoteDown bool
	// remoteIsolated means that the peer reports its interface as isolated: it has a carrier, but no host answers
	// there. So the fault may also be at this end.
	remoteIsolated bool
	// remoteRecoveryTime is how long the peer's interface may lose packets while its bond fails over, or 0.
	remoteRecoveryTime time.Duration
	// carriesHeartbeats means that the heartbeats of the peer take this path.
	carriesHeartbeats bool
	// linkLocal is the target of link probes: neighbour solicitations that the peer's speaker answers too, unlike the
	// kernel probes for addr. It is not valid if the MAC address of the peer's interface is unknown.
	linkLocal netip.Addr
	// remoteHasNoIP means that the peer's interface has no IP, not even a link-local one.
	remoteHasNoIP bool
}

// pathState is the state of a probe path (docs/development/protocol.md, section 4.3).
//
//	           onReply                 onTooManyMisses
//	pathUntested ------> pathUp --------------------------> pathFailed
//	   |     ^           ^   ^                                  |
//	   |     | reset     |   +------- onReply, reset -----------+
//	   v     |           |
//	pathNeverAnswered ---+ onReply
//
// prober.forgetStoppedSpeaker also leads from pathUp to pathUntested.
type pathState uint8

const (
	pathUntested      pathState = iota // no probe has been answered yet
	pathUp                             // a probe has been answered, and too few have been missed since
	pathFailed                         // it was up, and then too many probes were missed
	pathNeverAnswered                  // too many probes were missed, and none was ever answered: they may be filtered
)

// path is a probe path with the results of its probes.
type path struct {
	pathSpec
	state pathState
	// failedAt is when too many probes had been missed. It is valid in pathFailed and pathNeverAnswered.
	failedAt time.Time
	// replyMAC is the MAC address in the last reply. It is valid in pathUp and pathFailed.
	replyMAC l2.MAC
	// byLinkProbe means that the last answered probe was a link probe, so the answer may have been the speaker's.
	byLinkProbe bool
	// linkProbeAnswered means that the latest link probe was answered.
	linkProbeAnswered bool

	lastProbe       time.Time
	lastKernelProbe time.Time
	// unanswered is the number of probes since the last reply.
	unanswered int
	// misses is the number of unanswered probes that count against the peer, because this end of the path worked.
	misses int
	// silentSince is when the first of the unanswered probes was sent, or the first missed heartbeat was due.
	silentSince time.Time
	// failsAt is when the path will have been silent for long enough. It is zero until the misses reach their limit.
	failsAt time.Time
}

func (p *path) up() bool { return p.state == pathUp }

// failed reports whether too many probes were missed.
func (p *path) failed() bool { return p.state == pathFailed || p.state == pathNeverAnswered }

// verified reports whether a probe has been answered since the path was last untested. Only then
// does a miss prove anything.
func (p *path) verified() bool { return p.state == pathUp || p.state == pathFailed }

// onReply is the transition for a reply to a probe.
func (p *path) onReply(sender target) {
	p.reset()
	p.state = pathUp
	p.replyMAC = sender.mac
	if sender == p.linkTarget() {
		p.linkProbeAnswered = true
	}
	p.byLinkProbe = p.linkProbeAnswered
}

// onTooManyMisses is the transition for misses that have reached the limit, in an outage that is long enough.
func (p *path) onTooManyMisses(now time.Time) {
	if p.verified() {
		p.state = pathFailed
	} else {
		p.state = pathNeverAnswered
	}
	p.failedAt = now
}

// reset is the transition for an event after which the missed probes prove nothing any more.
func (p *path) reset() {
	if p.verified() {
		p.state = pathUp
	} else {
		p.state = pathUntested
	}
	p.unanswered = 0
	p.misses = 0
	p.silentSince = time.Time{}
	p.failsAt = time.Time{}
}

// onRemoteChange is the transition for a peer that reports its end as down, or as up again. The misses start over, but
// a report that confirms an outage does not restart the dead interval.
func (p *path) onRemoteChange(down bool) {
	silentSince := p.silentSince
	confirmsOutage := down && p.up()
	p.reset()
	if confirmsOutage {
		p.silentSince = silentSince
	}
	p.lastProbe = time.Time{} // long ago, so that the next probe is due immediately
}

// resetPath resets a path, and reports a change of its state in Ready.
func (s *step) resetPath(p *path) {
	if p.failed() {
		s.ready.Changed = true
	}
	p.reset()
}

// setPaths replaces the paths to a peer. A path whose target stays the same keeps its state.
func (p *peer) setPaths(specs []pathSpec) {
	paths := make([]*path, len(specs))
	for i, spec := range specs {
		old := slices.IndexFunc(p.paths, func(old *path) bool { return old.target == spec.target })
		if old < 0 {
			paths[i] = &path{pathSpec: spec}
			continue
		}
		paths[i] = p.paths[old]
		if paths[i].remoteDown != spec.remoteDown {
			paths[i].onRemoteChange(spec.remoteDown)
		}
		paths[i].pathSpec = spec
	}
	p.paths = paths
}

// decidingPaths returns the paths that decide whether a peer can carry traffic on the segments of the named local
// interfaces. It prefers the paths on those segments that are known to pass probes. If there are none, for example
// because a VLAN filters probes, it uses the verified paths on any segment. As a last resort, it uses all paths on the
// named segments.
func (pr *prober) decidingPaths(p *peer, nics []string) []*path {
	onSegment := func(path *path) bool { return slices.Contains(nics, path.nic) }
	passesProbes := func(path *path) bool { return path.verified() || path.remoteDown || pr.mustHaveWorked(path) }
	passesOnSegment := func(path *path) bool {
		return onSegment(path) && pr.nics.upInterface(path.nic) != nil && passesProbes(path)
	}
	for _, decides := range []func(*path) bool{passesOnSegment, (*path).verified, onSegment} {
		paths := slices.DeleteFunc(slices.Clone(p.paths), func(path *path) bool { return !decides(path) })
		if len(paths) > 0 {
			return paths
		}
	}
	return nil
}

// mustHaveWorked reports whether a path can be assumed to pass probes even if it has never answered: it carries the
// peer's heartbeats, and some node has answered on the same interface. This matters when monitoring begins after the
// peer has already failed.
func (pr *prober) mustHaveWorked(p *path) bool {
	nic := pr.nics.upInterface(p.nic)
	return p.carriesHeartbeats && nic != nil && nic.peerAnswered
}

// FailedSince reports whether a monitored node cannot carry traffic on the segments of the named local interfaces, and
// since when. All its decidingPaths must have failed.
func (d *Detector) FailedSince(node model.NodeName, nics []string) (since time.Time, failed bool) {
	p := d.peers.byName[node]
	if p == nil || !slices.ContainsFunc(p.paths, (*path).failed) {
		return time.Time{}, false
	}
	paths := d.prober.decidingPaths(p, nics)
	for _, path := range paths {
		if !path.failed() {
			return time.Time{}, false
		}
		if path.failedAt.After(since) {
			since = path.failedAt
		}
	}
	return since, len(paths) > 0
}

// MAC returns the MAC address with which a monitored node answers probes on a local interface. It reports false if no
// path on that interface is up.
func (d *Detector) MAC(node model.NodeName, nic string) (mac l2.MAC, ok bool) {
	if p := d.peers.byName[node]; p != nil {
		for _, path := range p.paths {
			if path.nic == nic && path.up() {
				return path.replyMAC, true
			}
		}
	}
	return l2.MAC{}, false
}

// ReportsHeartbeatPathDown reports whether the record of a node says that the interface which carries its heartbeats is
// down or isolated. Such a node has missed updates.
func (d *Detector) ReportsHeartbeatPathDown(node model.NodeName) bool {
	isDown := func(p pathSpec) bool { return p.carriesHeartbeats && p.remoteDown }
	return slices.ContainsFunc(d.topology.pathsTo(node), isDown)
}
