// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/bgp"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// partExplanation explains one part of a Service: a set of IPs that are announced together. Most Services, including
// dual-stack ones, have a single part. A Service with several IPs of one family has one part per IP.
type partExplanation struct {
	*explanation
	part ctl.Part
}

// announcement says which nodes announce a part, or why none does.
type announcement struct {
	code    reason.Code // empty if the reason is unknown
	summary string      // who announces, as a sentence without a full stop; empty if no node does
	causes  []string    // lines that say what is wrong
	nodes   []string    // lines that describe the nodes
}

// announcement explains how the part is announced. Unless all is well, it gives at least one cause and one fix.
func (e partExplanation) announcement() announcement {
	if len(e.svc.Assigned) == 0 {
		return announcement{code: reason.NoAddress}
	}
	earlierFixes := len(e.fixes)
	a := e.reportedAnnouncement()
	// A node can announce a Service that clients do not reach. The controller knows why.
	if failure := e.view.AnnouncementFailure(e.part.ID); a.code == reason.Announcing && failure.Code != "" {
		a.code = failure.Code
		a.causes = []string{failure.Text}
		e.adviseFor(a.code)
	}
	if len(e.fixes) == earlierFixes {
		e.adviseFor(a.code)
	}
	if a.code == reason.NoAdvertisement {
		e.adviseOnNamespace()
	}
	return a
}

// reportedAnnouncement combines what the speakers report for both protocols.
func (e partExplanation) reportedAnnouncement() announcement {
	if !e.view.Announce.PartCoveredByBGP(e.part.ID) {
		return e.l2Announcement()
	}
	routed := e.bgpAnnouncement()
	if _, hasL2 := e.view.Announce.Group(e.part.ID); !hasL2 {
		return routed
	}
	a := e.l2Announcement()
	a.nodes = append(a.nodes, routed.nodes...)
	if routed.code != reason.Announcing {
		return a
	}
	if a.code == reason.Announcing {
		a.summary += ". " + routed.summary
	} else {
		a.code = routed.code
		a.summary = routed.summary
	}
	return a
}

// l2Announcement compares the L2 plan with the nodes' reports and with the heraldlb.io/Announced condition.
func (e partExplanation) l2Announcement() announcement {
	var a announcement
	owners := e.view.Owners(e.part.ID)
	if len(owners) > 0 {
		a = e.l2WithOwners(owners)
	} else {
		a = e.l2WithoutOwner()
	}
	if a.code == reason.NoAdvertisement || a.code == reason.NoCandidate {
		e.adviseOnInvalid(snapshot.KindL2Advertisement, snapshot.KindBGPAdvertisement)
	}
	if len(a.causes) == 0 || a.code == reason.NoCandidate {
		var shown []nodeGroup
		a.nodes, shown = summarizeNodes(e.l2NodeLines())
		if len(owners) == 0 && a.code != reason.NoSpeaker {
			e.adviseOnNodes(a.code, shown)
		}
	}
	if a.code != reason.NoCandidate {
		e.adviseFor(a.code)
	}
	return a
}

// l2WithOwners describes a Service for which at least one node answers.
func (e partExplanation) l2WithOwners(owners []ctl.Owner) announcement {
	a := announcement{code: reason.Announcing, summary: fmt.Sprintf("Node %q answers for it", owners[0].Node)}
	if len(owners) > 1 {
		names := make([]string, len(owners))
		for i, o := range owners {
			names[i] = fmt.Sprintf("%q", o.Node)
		}
		a.summary = fmt.Sprintf("Nodes %s report that they answer for it", render.Enumerate(names, 5))
		e.advise("Wait a few seconds: one node may be taking over from another. " +
			"If several nodes still report the Service, check their speaker logs.")
	}
	return a
}

// l2WithoutOwner finds out why no node answers for the Service. It first asks whether the configuration allows any node
// (Verdict), then whether such a node has a ready speaker, and finally what the heraldlb.io/Announced condition says.
func (e partExplanation) l2WithoutOwner() announcement {
	why := e.view.Announce.Verdict(announce.ProtocolL2, e.part.ID)
	if why.Code == "" {
		if e.view.NoSpeakerReady(e.part.ID) {
			return announcement{code: reason.NoSpeaker}
		}
		why = e.view.AnnouncementFailure(e.part.ID)
	}
	group, hasGroup := e.view.Announce.Group(e.part.ID)
	hasNodeIP := hasGroup && group.HasNodeIP
	switch {
	case why.Code == "" && e.view.Cluster.Absent:
		e.advise("Herald has no Pods: run heraldctl install, or set --herald-namespace.")
		return announcement{}
	case why.Code == "":
		e.advise("If this persists for more than a few seconds, check the speaker logs.")
		return announcement{}
	case why.Code == reason.NoCandidate && !hasNodeIP: // the lines of the nodes give the causes
		return announcement{code: why.Code}
	}
	return announcement{code: why.Code, causes: []string{why.Text}}
}

// bgpAnnouncement summarizes to which routers the Service is advertised. Any number of nodes may advertise it.
func (e partExplanation) bgpAnnouncement() announcement {
	paths := bgp.TracePaths(e.view, e.part, bgp.Filter{Service: e.key})
	if len(paths) == 1 && paths[0].Node == "" { // one reason applies to all nodes
		e.advise(paths[0].Fix)
		e.adviseOnInvalid(snapshot.KindBGPAdvertisement)
		return announcement{code: paths[0].Reason, causes: []string{paths[0].Text}}
	}
	slices.SortStableFunc(paths, announcedFirst)

	a := announcement{code: e.view.Announce.Verdict(announce.ProtocolBGP, e.part.ID).Code}
	var lines []nodeLine
	var nodes, peers []string
	for _, p := range paths {
		switch {
		case p.Announced:
			e.routerHints = []string{ctl.RouterPolicyHint}
			nodes = append(nodes, p.Node)
			peers = append(peers, p.Peer)
		case p.Reason == reason.NoSession && a.code == "", p.Reason == reason.ProxyNotReady:
			a.code = p.Reason
		}
		// With externalTrafficPolicy Local, it would not help to fix a node that has no endpoint.
		if p.Configured() || e.couldServe(p.Node) {
			e.advise(p.Fix)
		}
		lines = append(lines, pathLine(p))
	}

	nodes = slices.Compact(nodes)
	switch restarting := e.view.RestartingNode(e.part.ID); {
	case len(nodes) == 0 && restarting != "":
		a.code = reason.Announcing
		a.summary = bgp.DescribeRestart(restarting)
	case len(nodes) == 0:
		a.code = cmp.Or(a.code, reason.NoSession)
		e.adviseOnInvalid(snapshot.KindBGPAdvertisement, snapshot.KindPeer, snapshot.KindBFDProfile)
	case len(nodes) == 1:
		a.code = reason.Announcing
		a.summary = fmt.Sprintf("Node %q advertises it to %s", nodes[0], render.Enumerate(peers, 3))
	default:
		a.code = reason.Announcing
		a.summary = fmt.Sprintf("%d nodes advertise it to routers: %s", len(nodes), render.Enumerate(nodes, 5))
	}
	a.nodes, _ = summarizeNodes(lines)
	if a.code == reason.NoCandidate && e.svc.Local {
		e.advise(localPolicyFix)
	}
	return a
}

// announcedFirst orders paths whose routes were sent before all others.
func announcedFirst(a, b bgp.Path) int { return sorted.CompareBools(b.Announced, a.Announced) }

// pathLine formats a path as a line in the list of nodes.
func pathLine(p bgp.Path) nodeLine {
	text := p.Text
	if p.Peer != "" {
		text = p.Peer + ": " + text
	}
	return nodeLine{name: p.Node, eligible: p.Configured(), reason: reason.Reason{Code: p.Reason, Text: text}}
}
