// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/reason"
)

// AnnouncingText says that a node announces a Service.
func AnnouncingText(node lb.NodeName, protocol string) string {
	return fmt.Sprintf("announcing from node %q with protocol %q", node, protocol)
}

// answerer returns the node that a text of Outcome names as the one that answers with ARP and NDP, or the empty name.
func answerer(text string) lb.NodeName {
	_, rest, _ := strings.Cut(text, `"`)
	name, _, _ := strings.Cut(rest, `"`)
	if !strings.HasPrefix(text, "announcing from node ") || !strings.HasPrefix(rest[len(name):], `" with protocol "`+ProtocolL2+`"`) {
		return ""
	}
	return lb.NodeName(name)
}

// lastText follows the node that has answered last, in the text of an Outcome in which nobody does.
const lastText = `" answered last; `

// LastOwner is the answerer, or else the node that answered before nobody did. Clients still send to that node.
func LastOwner(text string) lb.NodeName {
	if before, _, found := strings.Cut(text, lastText); found {
		return lb.NodeName(before[strings.LastIndex(before, `"`)+1:])
	}
	return answerer(text)
}

// Outcome says who announces a Service, or why nobody does: the plan, together with
// what the speakers of living nodes report.
//
// It is sure of what a speaker has said. It is not sure of what follows from silence,
// or from two speakers that contradict each other: that may pass in a moment.
//
// Any number of nodes may announce a Service with BGP, and one is named: the one
// that said, the last Outcome, names, as long as that is true.
func (r *Result) Outcome(key lb.ServiceKey, all *Reports, said string) (why reason.Reason, sure bool) {
	owners := all.current(key, ProtocolL2)
	// First, because each of several nodes that answer may report the others as a conflict.
	switch answering := slices.DeleteFunc(slices.Clone(owners), func(o Report) bool { return o.Silent }); {
	case len(answering) > 1:
		return several(answering, all), false
	case len(answering) == 1:
		owners = answering // the others have found this node on the network
	case r.Verdict(ProtocolL2, key).Code == "" && all.StandIn(answerer(said)) != "":
		return reason.New(reason.Announcing, "%s", said), true // the node still has the address
	}
	for _, o := range owners {
		if o.Problem.Code != "" {
			return o.Problem, true
		}
	}
	if len(owners) > 0 {
		if why := r.unserved(key, owners[0].Node); why.Code != "" {
			return why, false // the address may be on its way to another node
		}
		text := AnnouncingText(owners[0].Node, ProtocolL2) + r.uncoveredText(key)
		if other := all.Estranged(owners[0].Node); other != "" {
			return reason.New(reason.Announcing, "%s; but its speaker and that of node %q do not hear each other: %s", text, other, all.OpenPort(other)), false
		}
		return reason.New(reason.Announcing, "%s", text), true
	}
	if routed := all.current(key, ProtocolBGP); len(routed) > 0 {
		one, note := routed[0], ""
		for _, o := range routed {
			if strings.HasPrefix(said, AnnouncingText(o.Node, ProtocolBGP)) {
				one = o
			}
		}
		if one.Note != "" {
			note = "; but " + one.Note
		}
		return reason.New(reason.Announcing, "%s%s", AnnouncingText(one.Node, ProtocolBGP), note), true
	}
	if r.CoveredByBGP(key) {
		return r.nobodyRoutes(key, all), false
	}
	return r.nobodyAnswers(key, all, LastOwner(said)), false
}

// unserved says that a Service cannot be reached although a node answers for its
// address: it has no Pod there, and externalTrafficPolicy Local. The node was chosen for
// others that share the address, and have other Pods.
func (r *Result) unserved(key lb.ServiceKey, node lb.NodeName) reason.Reason {
	i, ok := r.byKey[key]
	if !ok {
		return reason.Reason{}
	}
	svc := &r.snapshot.Services[i]
	if !svc.Local || slices.ContainsFunc(svc.Endpoints, func(e lb.NodeEndpoints) bool { return e.Node == node && e.Count+e.Draining > 0 }) {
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
		strings.Join(names, " and "), ProtocolL2, all.OpenPort(owners[0].Node))
}

// uncoveredText names the addresses of a Service that no L2Advertisement covers,
// though one covers another address of it.
func (r *Result) uncoveredText(key lb.ServiceKey) string {
	group, ok := r.Group(key)
	if !ok {
		return ""
	}
	var left []netip.Addr
	for _, ip := range r.snapshot.Services[r.byKey[key]].Assigned {
		if !group.Has(ip) {
			left = append(left, ip)
		}
	}
	if len(left) == 0 {
		return ""
	}
	return fmt.Sprintf("; but not %s, which no L2Advertisement covers", list(left))
}

// nobodyAnswers says why no node answers for a Service.
func (r *Result) nobodyAnswers(key lb.ServiceKey, all *Reports, last lb.NodeName) reason.Reason {
	group, ok := r.Group(key)
	if why := r.Verdict(ProtocolL2, key); why.Code != "" || !ok {
		return why
	}
	code := reason.NoSpeaker
	var texts []string
	for _, c := range group.Candidates {
		why := group.Idle(c.Node, all.Speakers[c.Node])
		if why.Code != reason.NodeNotAlive {
			code = reason.NoCandidate
		}
		texts = append(texts, why.Text)
	}
	if last != "" {
		return reason.New(code, `nobody answers for %s; node "%s%s%s`, list(group.Addresses), last, lastText, perNode(texts, len(texts)))
	}
	return reason.New(code, "nobody answers for %s yet; %s", list(group.Addresses), perNode(texts, len(texts)))
}

// Idle says why a candidate does not answer while nobody does. A nil speaker is one
// that does not run.
func (g *Group) Idle(node lb.NodeName, s *Speaker) reason.Reason {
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
func (r *Result) nobodyRoutes(key lb.ServiceKey, all *Reports) reason.Reason {
	if why := r.Verdict(ProtocolBGP, key); why.Code != "" {
		return why
	}
	port := r.snapshot.Services[r.byKey[key]].HealthPort
	code := reason.NoSpeaker
	var texts []string
	for i := range r.snapshot.Nodes {
		node := r.snapshot.Nodes[i].Name
		if r.Explain(ProtocolBGP, key, node).Code != "" {
			continue
		}
		switch s := all.Speakers[node]; {
		case s == nil:
			texts = append(texts, fmt.Sprintf("no speaker on node %q is heard", node))
		case len(s.Peers) == 0:
			if code == reason.NoSpeaker {
				code = reason.NoSession
			}
			texts = append(texts, fmt.Sprintf("node %q may announce the Service with BGP, but has no session with a router; see BGPSession objects", node))
		case port != 0:
			code = reason.ProxyNotReady
			texts = append(texts, fmt.Sprintf("node %q does not announce the Service yet: kube-proxy there does not say at port %d that it serves it", node, port))
		default:
			code = reason.ProxyNotReady
			texts = append(texts, fmt.Sprintf("node %q does not announce the Service yet: new routes wait for kube-proxy, as long as --bgp-announce-delay says", node))
		}
	}
	return reason.New(code, "%s", perNode(texts, len(texts)))
}
