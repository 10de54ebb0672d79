// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// AnnouncingText says that a node announces a Service.
func AnnouncingText(node model.NodeName, protocol string) string {
	return fmt.Sprintf("announcing from node %q with protocol %q", node, protocol)
}

// NodeText names a node that a speaker has found with one of its addresses.
func NodeText(node model.NodeName) string { return fmt.Sprintf("node %q of this cluster", node) }

// Announcer is who announces a Service. The controller records it in the status of the Service, and it is the only
// part of an Outcome that later decisions depend on. The zero value means that nobody does, or ever did.
type Announcer struct {
	// Protocol is ProtocolL2 or ProtocolBGP while a node announces at least one IP of the Service, else empty.
	Protocol string
	// Node is the node that announces. With BGP it is one of possibly many. It is empty if no node does, or if
	// several answer ARP and NDP at once.
	Node model.NodeName
	// LastOwner is the node that answers ARP and NDP, or else the last one that did: clients still send to that node.
	// When all speakers start at once, they know nothing else about the owner.
	LastOwner model.NodeName
}

// Active reports whether a node announces at least one IP of the Service.
func (a Announcer) Active() bool { return a.Protocol != "" }

// nodeFor returns the node that announces with the protocol, or the empty name.
func (a Announcer) nodeFor(protocol string) model.NodeName {
	if a.Protocol != protocol {
		return ""
	}
	return a.Node
}

// Outcome is the announcement state of one Service.
type Outcome struct {
	Announcer Announcer
	// Reason explains it to people. It is bad unless clients reach all IPs of the Service.
	Reason reason.Reason
	// Delay is how long the outcome must stay the same before it is certain. What a speaker has reported is certain
	// at once. What follows from missing reports, or from two that contradict each other, may pass in a moment.
	Delay time.Duration
}

// withLastOwner returns the outcome with the node that has answered last, if there is one.
func (o Outcome) withLastOwner(last model.NodeName) Outcome {
	if last != "" {
		o.Announcer.LastOwner = last
		o.Reason.Text += "; " + lastOwnerText(last)
	}
	return o
}

func lastOwnerText(last model.NodeName) string { return fmt.Sprintf("node %q answered last", last) }

// partial returns the outcome with the reason why clients do not reach one of the IPs.
func (o Outcome) partial(why reason.Reason) Outcome {
	o.Reason = reason.New(why.Code, "%s; %s", o.Reason.Text, why.Text)
	o.Delay = Debounce
	return o
}

// announcedBy returns the outcome of a Service that one node announces.
func announcedBy(node model.NodeName, protocol string) Outcome {
	return Outcome{
		Announcer: Announcer{Protocol: protocol, Node: node},
		Reason:    reason.New(reason.Announcing, "%s", AnnouncingText(node, protocol)),
	}
}

const (
	// Debounce is how long it must stay true that nobody announces a Service, or that several nodes do. All this follows from what
	// speakers do not say. While a Service comes up, or an address moves, it is true for a moment: a new address is probed for
	// 1.2 s, and its owner reports it a second later.
	Debounce = 5 * time.Second
	// objection is how long speakers have to say that the routes of a Service wait.
	objection = 2 * time.Second
)

// Outcomes is a plan, together with what the speakers of living nodes report.
type Outcomes struct {
	*Result
	all      *Reports
	paths    map[model.ServiceKey][]Path
	standIns map[model.NodeName]model.NodeName
}

// Outcomes adds reports to the plan. They must not change afterwards.
func (r *Result) Outcomes(all *Reports) *Outcomes {
	return &Outcomes{r, all, r.Paths(all), all.Proxies()}
}

// Outcome returns who announces a Service, or why nobody does. previous is the Announcer that was recorded last.
func (r *Outcomes) Outcome(key model.ServiceKey, previous Announcer) Outcome {
	owners := r.all.current(key)
	last := previous.LastOwner
	answering := slices.DeleteFunc(slices.Clone(owners), func(o Report) bool { return o.Suppressed })
	switch {
	case len(answering) > 1: // first, because each of them may report the others as a conflict
		return r.answeredBySeveral(key, answering)
	case len(answering) == 1: // the others have found this node on the network
		owners = answering
		last = answering[0].Node
	case r.standIns[previous.nodeFor(ProtocolL2)] != "" && r.Verdict(ProtocolL2, key).Code == "":
		owners = []Report{{Node: last}} // the node still has the VIP
	}
	for _, o := range owners {
		if o.Suppressed && !slices.Contains(o.ConflictingNodes, last) {
			last = "" // it is not known to have the VIP
		}
		if o.Problem.Code != "" {
			return Outcome{Reason: o.Problem}.withLastOwner(last)
		}
	}
	if len(owners) > 0 {
		return r.answeredByOne(key, owners[0].Node, last)
	}
	if !r.CoveredByBGP(key) {
		return r.nobodyAnswers(key, last)
	}
	out := r.routed(key, previous.nodeFor(ProtocolBGP))
	if g, l2 := r.Group(key); l2 && len(g.Candidates) > 0 {
		return out.withLastOwner(last)
	}
	return out
}

// answeredBySeveral is the Outcome of a Service for which more than one node answers ARP and NDP.
func (r *Outcomes) answeredBySeveral(key model.ServiceKey, owners []Report) Outcome {
	out := Outcome{Announcer: Announcer{Protocol: ProtocolL2}, Reason: several(owners, r.all), Delay: Debounce}
	if dark := r.dark(key, true); dark.Code != "" {
		return out.partial(dark)
	}
	return out
}

// answeredByOne is the Outcome of a Service whose owner answers ARP and NDP, and reports no problem.
func (r *Outcomes) answeredByOne(key model.ServiceKey, owner, last model.NodeName) Outcome {
	if why := r.unserved(key, owner); why.Code != "" {
		return Outcome{Reason: why, Delay: Debounce}.withLastOwner(last) // the VIP may be on its way to another node
	}
	out := announcedBy(owner, ProtocolL2)
	out.Announcer.LastOwner = owner
	if dark := r.dark(key, true); dark.Code != "" {
		return out.partial(dark)
	}
	if other := r.all.PartitionedPeer(owner); other != "" {
		out.Reason = reason.New(reason.Announcing, "%s; but its speaker and that of node %q do not hear each other: %s",
			out.Reason.Text, other, r.all.OpenPortHint(other))
		out.Delay = Debounce
	}
	return out
}

// routed is the Outcome of a Service that no node answers for. Any number of nodes may announce it with BGP, and one
// is named: the one that was named last, as long as that is true.
func (r *Outcomes) routed(key model.ServiceKey, last model.NodeName) Outcome {
	paths := r.paths[key]
	one := PathOf(paths, last)
	for i := 0; i < len(paths) && (one == nil || !one.Announces()); i++ {
		if r.heard(paths[i].Node) {
			one = &paths[i]
		}
	}
	if one == nil || !one.Announces() {
		return Outcome{Reason: r.nobodyRoutes(key), Delay: Debounce}
	}
	out := announcedBy(one.Node, ProtocolBGP)
	if dark := r.dark(key, false); dark.Code != "" {
		return out.partial(dark)
	}
	g, l2 := r.Group(key)
	switch {
	case last != "":
	case l2 && len(g.Candidates) > 0: // its owner may be about to report
		out.Delay = Debounce
	default:
		out.Delay = objection
	}
	return out
}

// heard reports whether a node has a speaker that is likely to know the newest Services.
func (r *Outcomes) heard(node model.NodeName) bool {
	s := r.all.Speakers[node]
	return s != nil && !s.KubeletLost
}

// uncarried returns the addresses of a Service that a BGPAdvertisement covers, and that a path does not carry.
func (r *Result) uncarried(key model.ServiceKey, p *Path) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(r.snapshot.Services[r.byKey[key]].Assigned), func(ip netip.Addr) bool {
		return p.Carried[model.FamilyOf(ip)] || len(r.bgpAdsFor(ip, nil)) == 0
	})
}

// unserved says that a Service cannot be reached although a node answers for its
// address: it has no Pod there, and externalTrafficPolicy Local. The node was chosen for
// others that share the address, and have other Pods.
func (r *Result) unserved(key model.ServiceKey, node model.NodeName) reason.Reason {
	i, ok := r.byKey[key]
	if !ok {
		return reason.Reason{}
	}
	svc := &r.snapshot.Services[i]
	if !svc.Local || slices.ContainsFunc(svc.Endpoints, func(e model.NodeEndpoints) bool { return e.Node == node && e.Count+e.Draining > 0 }) {
		return reason.Reason{}
	}
	return reason.New(reason.NoEndpoints, "node %q answers for %s, but has no serving endpoint of this Service, which externalTrafficPolicy Local asks for; "+
		"with Local, Services that share an address need the same Pods", node, list(svc.Assigned))
}

// several says that more than one node answers for the same addresses.
func several(owners []Report, all *Reports) reason.Reason {
	names := make([]string, len(owners))
	for i, o := range owners {
		names[i] = fmt.Sprintf("%q", o.Node)
	}
	slices.Sort(names)
	return reason.New(reason.Announcing, "announcing from nodes %s with protocol %q: their speakers do not hear each other: %s",
		strings.Join(names, " and "), ProtocolL2, all.OpenPortHint(owners[0].Node))
}

// dark says why clients do not reach an address of a Service, although a node announces the Service. answered means that a node answers
// for its group.
func (r *Outcomes) dark(key model.ServiceKey, answered bool) reason.Reason {
	group, l2 := r.Group(key)
	paths, svc := r.paths[key], &r.snapshot.Services[r.byKey[key]]
	for _, ip := range svc.Assigned {
		family, covered := model.FamilyOf(ip), l2 && group.Has(ip)
		carries := slices.IndexFunc(paths, func(p Path) bool { return p.Carried[family] })
		switch {
		case svc.Unserved[family]:
			return reason.New(reason.NoEndpoints, "but not %s: no serving endpoint has an address of that family", ip)
		case svc.Portless:
			return reason.New(reason.NoEndpoints, "but no connection gets through: the Pods have none of the ports that targetPort names")
		case len(svc.Assigned) == 1, covered && answered:
		case slices.ContainsFunc(paths, func(p Path) bool { return p.Reached[family] && !p.Waiting && r.heard(p.Node) }):
		case slices.ContainsFunc(paths, func(p Path) bool { return p.Reached[family] && r.heard(p.Node) }):
			return reason.New(reason.ProxyNotReady, "but not %s: its routes wait for kube-proxy", ip)
		case carries >= 0:
			return reason.New(reason.NoSession, "but not %s: no session that carries it is up; see BGPSession objects", ip)
		case covered:
			return reason.New(r.nobodyAnswers(key, "").Reason.Code, "but not %s: no node answers for it", ip)
		case len(r.bgpAdsFor(ip, nil)) > 0 && len(paths) == 0:
			return reason.New(reason.NoCandidate, "but not %s: no node that may announce it has a BGPPeer", ip)
		case len(r.bgpAdsFor(ip, nil)) > 0:
			return reason.New(reason.NoSession, "but not %s: no session with a router carries that family; see dualStackAddressFamily of the BGPPeer", ip)
		default:
			return reason.New(reason.NoAdvertisement, "but not %s: no advertisement covers it", ip)
		}
	}
	return reason.Reason{}
}

// nobodyAnswers says why no node answers for a Service.
func (r *Outcomes) nobodyAnswers(key model.ServiceKey, last model.NodeName) Outcome {
	group, ok := r.Group(key)
	if why := r.Verdict(ProtocolL2, key); why.Code != "" || !ok {
		return Outcome{Reason: why, Delay: Debounce}
	}
	code := reason.NoSpeaker
	var texts []string
	if len(r.all.Speakers) > 0 && slices.ContainsFunc(group.Candidates, func(c Candidate) bool { return r.all.Speakers[c.Node] != nil }) {
		code = reason.NoCandidate
	}
	for _, c := range group.Candidates[:min(len(group.Candidates), maxListed)] {
		texts = append(texts, group.IdleReason(c.Node, r.all.Speakers[c.Node]).Text)
	}
	nodes := perNode(texts, len(group.Candidates))
	why := reason.New(code, "nobody answers for %s yet; %s", list(group.Addresses), nodes)
	if last != "" {
		why = reason.New(code, "nobody answers for %s; %s; %s", list(group.Addresses), lastOwnerText(last), nodes)
	}
	return Outcome{Announcer: Announcer{LastOwner: last}, Reason: why, Delay: Debounce}
}

// IdleReason says why a candidate does not answer while nobody does. A nil speaker is one
// that does not run.
func (g *Group) IdleReason(node model.NodeName, s *Speaker) reason.Reason {
	if s == nil {
		return reason.New(reason.NodeNotAlive, "no speaker on node %q is heard", node)
	}
	for i, ip := range g.Addresses {
		c, ok := g.CandidateFor(i, node)
		if !ok || s.Interfaces == nil {
			continue
		}
		switch usable := func(name string) bool { return slices.Contains(s.Interfaces, name) }; {
		case c.Interfaces == nil && len(s.Interfaces) == 0:
			return reason.New(reason.NodeNoInterface, "node %q has no usable interface", node)
		case c.Interfaces != nil && !slices.ContainsFunc(c.Interfaces, usable):
			text := fmt.Sprintf("node %q has none of the interfaces %s up", node, strings.Join(c.Interfaces, ", "))
			if g.Covers != nil {
				text += fmt.Sprintf(", where %s may be answered", ip)
			}
			return reason.New(reason.NodeNoInterface, "%s", text)
		}
	}
	return reason.New(reason.NodeNotElected, "node %q may answer for %s, which nobody does yet", node, list(g.Addresses))
}

// nobodyRoutes says why no router has routes of a Service.
func (r *Outcomes) nobodyRoutes(key model.ServiceKey) reason.Reason {
	paths := r.paths[key]
	if len(paths) == 0 {
		return r.verdict(ProtocolBGP, key, true)
	}
	code := reason.NoSpeaker
	switch {
	case slices.ContainsFunc(paths, func(p Path) bool { return len(p.Up) > 0 && r.heard(p.Node) }):
		code = reason.ProxyNotReady
	case len(r.all.Speakers) > 0 && slices.ContainsFunc(paths, func(p Path) bool { return r.heard(p.Node) }):
		code = reason.NoSession
	}
	port := r.snapshot.Services[r.byKey[key]].HealthPort
	var texts []string
	for _, p := range paths[:min(len(paths), maxListed)] {
		var text string
		switch {
		case !r.heard(p.Node):
			text = fmt.Sprintf("no speaker on node %q is heard", p.Node)
		case len(p.Peers) == 0:
			text = fmt.Sprintf("node %q has no session that carries the family of %s; see dualStackAddressFamily of the BGPPeer", p.Node, list(r.uncarried(key, &p)))
		case len(p.Up) == 0 && slices.ContainsFunc(r.all.Sessions[p.Node].Up, func(peer string) bool { return slices.Contains(p.Peers, peer) }):
			text = fmt.Sprintf("node %q has a session, but cannot send routes of this family on it; see BGPSession objects", p.Node)
		case len(p.Up) == 0:
			text = fmt.Sprintf("node %q may announce the Service with BGP, but has no session with %s; see BGPSession objects", p.Node, list(p.Peers))
		case port != 0:
			text = fmt.Sprintf("node %q does not announce the Service yet: kube-proxy there does not say at port %d that it serves it", p.Node, port)
		default:
			text = fmt.Sprintf("node %q does not announce the Service yet: new routes wait for kube-proxy, as long as --bgp-announce-delay says", p.Node)
		}
		texts = append(texts, text)
	}
	return reason.New(code, "%s", perNode(texts, len(paths)))
}
