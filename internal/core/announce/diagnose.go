// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// This file finds the Reason of an Outcome in which clients do not reach a Service, or one of its IPs.
//
// A group is a set of VIPs for which one of its candidate nodes, the owner, answers ARP and NDP. A Path is one node's
// BGP state for a Service: an IP family is Carried if a peer is configured to get its routes, and Reached if such a
// session is up. Messages that begin with "but" are appended to one that names the announcing node.

// unsentFamilyFix is the advice for an established session that cannot carry a family for which it is configured.
const unsentFamilyFix = "activate the family for this neighbor on the router, " +
	"and check that the node has an address in that family"

// noEndpointOnOwner explains that a Service with externalTrafficPolicy Local has no endpoint on the node that answers
// for its VIP. That happens if the owner was chosen for other Services that share the VIP and have other Pods. It
// returns the zero Reason if the owner can serve the Service.
func (r *Result) noEndpointOnOwner(id model.Part, owner model.NodeName) reason.Reason {
	svc, ok := r.Service(id)
	if !ok {
		return reason.Reason{}
	}
	servesOnOwner := func(e model.NodeEndpoints) bool { return e.Node == owner && e.Count+e.Terminating > 0 }
	if !svc.Local || slices.ContainsFunc(svc.Endpoints, servesOnOwner) {
		return reason.Reason{}
	}
	for _, ip := range svc.Assigned {
		shared := r.shared[ip]
		if shared == nil || !serves(svc) {
			continue
		}
		if shared.placement.isRanked() || !svc.SamePods(shared.first.Service) {
			return noCommonNode(owner, "answers for", ip)
		}
	}
	return reason.New(reason.NoEndpoints,
		"node %q answers for %s, but has no serving endpoint of this Service, which externalTrafficPolicy Local "+
			"requires", owner, list(svc.Assigned))
}

// unreachableIP explains why clients do not reach one of the IPs of a Service that is announced. It returns the zero
// Reason if they reach all. answered means that a node answers ARP and NDP for the Service's group.
func (r *Outcomes) unreachableIP(id model.Part, answered bool) reason.Reason {
	svc := r.part(id).Service
	group, hasGroup := r.Group(id)
	for _, ip := range svc.Assigned {
		if record := svc.RecordOf(ip); record.PredatesNodes && record.Host != "" {
			return reason.New(reason.AddressConflict, "but node %q has taken %s as its own IP, so it cannot fail "+
				"over: give the node another IP, and exclude the pool from the DHCP range", record.Host, ip)
		}
		if svc.Unserved[model.FamilyOf(ip)] {
			return reason.New(reason.NoEndpoints,
				"but %s is unreachable: no serving endpoint has an address of that family", ip)
		}
		if svc.Portless {
			return reason.New(reason.NoEndpoints,
				"but connections fail: targetPort matches no port on the Pods")
		}
		inGroup := hasGroup && group.Has(ip)
		if len(svc.Assigned) == 1 || (inGroup && answered) {
			continue // this IP is the one that is known to be announced
		}
		if why := r.notRouted(id, ip, inGroup); why.Code != "" {
			return why
		}
	}
	return reason.Reason{}
}

// notRouted explains why an IP for which no node answers ARP and NDP is not announced with BGP either. It returns the
// zero Reason if it is. inGroup means that an L2Advertisement covers the IP.
func (r *Outcomes) notRouted(id model.Part, ip netip.Addr, inGroup bool) reason.Reason {
	paths := r.pathsOf(id)
	family := model.FamilyOf(ip)
	sessionUp := func(p Path) bool { return p.Reached[family] && r.hasLiveSpeaker(p.Node) }
	unsent := func(p Path) bool {
		isPeerOfPath := func(peer string) bool { return slices.Contains(p.Peers, peer) }
		return r.hasLiveSpeaker(p.Node) && slices.ContainsFunc(r.reports.Sessions[p.Node].Unsent[family], isPeerOfPath)
	}
	switch {
	case slices.ContainsFunc(paths, func(p Path) bool { return sessionUp(p) && !p.Waiting }):
		return reason.Reason{}
	case slices.ContainsFunc(paths, sessionUp):
		node := paths[slices.IndexFunc(paths, sessionUp)].Node
		waiting := r.waitText(r.part(id).Service, node)
		return reason.New(reason.ProxyNotReady, "but %s is unreachable: its routes are %s", ip, waiting)
	case slices.ContainsFunc(paths, unsent):
		return reason.New(reason.NoSession,
			"but %s is unreachable: the BGP session is up, but does not carry %s; %s", ip, family, unsentFamilyFix)
	case slices.ContainsFunc(paths, func(p Path) bool { return p.Carried[family] }):
		return reason.New(reason.NoSession,
			"but %s is unreachable: no BGP session that carries it is up; see BGPSession objects", ip)
	case inGroup:
		return reason.New(r.nobodyAnswers(id, "").Reason.Code, "but %s is unreachable: no node answers for it", ip)
	case len(r.bgpAdsFor(ip, nil)) == 0:
		return reason.New(reason.NoAdvertisement, "but %s is unreachable: no advertisement covers it", ip)
	case len(paths) == 0:
		return reason.New(reason.NoCandidate, "but %s is unreachable: no eligible node has a BGPPeer", ip)
	}
	return reason.New(reason.NoSession,
		"but %s is unreachable: no BGP session carries that IP family; see the BGPPeer's dualStackAddressFamily", ip)
}

// nobodyAnswers is the Outcome of a Service for which no node answers ARP and NDP. last is its last owner, if any.
func (r *Outcomes) nobodyAnswers(id model.Part, last model.NodeName) Outcome {
	group, ok := r.Group(id)
	if why := r.Verdict(ProtocolL2, id); why.Code != "" || !ok {
		return Outcome{Reason: why, Delay: Debounce}
	}
	speakers := r.reports.Speakers
	code := reason.NoSpeaker
	hasSpeaker := func(c Candidate) bool { return speakers[c.Node] != nil }
	if len(speakers) > 0 && slices.ContainsFunc(group.Candidates, hasSpeaker) {
		code = reason.NoCandidate
	}
	var texts []string
	for _, c := range firstListed(group.Candidates) {
		idle := r.IdleReason(group, c.Node)
		if idle.Code == reason.ProxyNotReady {
			code = idle.Code
		}
		texts = append(texts, idle.Text)
	}
	details := perNode(texts, len(group.Candidates))
	why := reason.New(code, "no node answers for %s yet; %s", list(group.Addresses), details)
	if last != "" {
		why = reason.New(code, "no node answers for %s; %s; %s", list(group.Addresses), lastOwnerText(last), details)
	}
	return Outcome{Announcer: Announcer{LastOwner: last}, Reason: why, Delay: Debounce}
}

// IdleReason explains why a candidate does not answer for a group that has no owner.
func (r *Outcomes) IdleReason(g *Group, node model.NodeName) reason.Reason {
	speaker := r.reports.Speakers[node]
	if speaker == nil {
		return reason.New(reason.NodeNotAlive, "%s", noSpeakerText(node))
	}
	if vip, lacks := g.lacksInterface(speaker, r.segments.requiredSegments(g)); lacks {
		return reason.New(reason.NodeNoInterface, "node %q %s", node, g.missingInterfaceText(speaker, vip))
	}
	if text := speaker.WaitText(g.HealthPort); text != "" {
		return reason.New(reason.ProxyNotReady, "node %q is %s", node, text)
	}
	return reason.New(reason.NodeNotElected,
		"node %q is eligible to answer for %s, which has no owner yet", node, list(g.Addresses))
}

// missingInterfaceText says what a node lacks to answer for the i-th VIP, according to lacksInterface.
func (g *Group) missingInterfaceText(speaker *Speaker, i int) string {
	ip := g.Addresses[i]
	c, _ := g.CandidateFor(i, speaker.Node)
	switch link := speaker.failedLink(ip); {
	case c.Interfaces != nil && g.Covers != nil:
		return fmt.Sprintf("has none of the interfaces %s up (required for %s)", strings.Join(c.Interfaces, ", "), ip)
	case c.Interfaces != nil:
		return fmt.Sprintf("has none of the interfaces %s up", strings.Join(c.Interfaces, ", "))
	case link != "":
		return fmt.Sprintf("has lost the link on %s, its interface in the subnet of %s", link, ip)
	case len(speaker.Interfaces) == 0:
		return "has no usable interface"
	}
	return fmt.Sprintf("has no interface in the subnet of %s", ip)
}

func noSpeakerText(node model.NodeName) string {
	return fmt.Sprintf("no speaker on node %q is reachable", node)
}

// nobodyRoutes explains why no router has a route to a Service.
func (r *Outcomes) nobodyRoutes(id model.Part) reason.Reason {
	paths := r.pathsOf(id)
	if len(paths) == 0 {
		return r.verdict(ProtocolBGP, id, true)
	}
	live := func(p Path) bool { return r.hasLiveSpeaker(p.Node) }
	code := reason.NoSpeaker
	switch {
	case slices.ContainsFunc(paths, func(p Path) bool { return len(p.Up) > 0 && live(p) }):
		code = reason.ProxyNotReady
	case len(r.reports.Speakers) > 0 && slices.ContainsFunc(paths, live):
		code = reason.NoSession
	}
	var texts []string
	for _, p := range firstListed(paths) {
		texts = append(texts, r.idlePathText(r.part(id).Service, &p))
	}
	return reason.New(code, "%s", perNode(texts, len(paths)))
}

// idlePathText says why one node does not announce a Service with BGP, although it may.
func (r *Outcomes) idlePathText(svc *model.Service, p *Path) string {
	isPeerOfPath := func(peer string) bool { return slices.Contains(p.Peers, peer) }
	switch {
	case !r.hasLiveSpeaker(p.Node):
		return noSpeakerText(p.Node)
	case len(p.Peers) == 0:
		return fmt.Sprintf("node %q has no session that carries the family of %s; "+
			"see the BGPPeer's dualStackAddressFamily", p.Node, list(r.uncarriedIPs(svc, p)))
	case len(p.Up) == 0 && slices.ContainsFunc(r.reports.Sessions[p.Node].Up, isPeerOfPath):
		return fmt.Sprintf("node %q has a session, but cannot send routes of this family on it; %s",
			p.Node, unsentFamilyFix)
	case len(p.Up) == 0:
		return fmt.Sprintf("node %q is eligible to advertise the Service, but has no session with %s; "+
			"see BGPSession objects", p.Node, list(p.Peers))
	}
	return fmt.Sprintf("node %q does not advertise the Service yet: %s", p.Node, r.waitText(svc, p.Node))
}

// waitText describes why a node is holding back a Service's routes. Speakers report the cause only for long waits, so
// the fallback is a generic message.
func (r *Outcomes) waitText(svc *model.Service, node model.NodeName) string {
	speaker := r.reports.Speakers[node]
	return cmp.Or(speaker.WaitText(svc.HealthPort), "waiting for "+speaker.ServiceProxy())
}

// uncarriedIPs returns the IPs of a Service that a BGPAdvertisement covers, but whose family a path does not carry.
func (r *Result) uncarriedIPs(svc *model.Service, p *Path) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(svc.Assigned), func(ip netip.Addr) bool {
		return p.Carried[model.FamilyOf(ip)] || len(r.bgpAdsFor(ip, nil)) == 0
	})
}
