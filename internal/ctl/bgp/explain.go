// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Path says whether one node advertises a Service to one router and, if not, why.
type Path struct {
	// Address is set if the IPs of the Service are advertised separately. The Path is then about this one.
	Address netip.Addr `json:"address,omitzero"`
	// Node is empty if the reason is the same for all nodes.
	Node string `json:"node"`
	// Peer is empty if the reason is the same for all routers.
	Peer string `json:"peer,omitempty"`
	// Announced is true if the node reports that it has sent the routes. The router may still filter them.
	Announced bool        `json:"announced"`
	Reason    reason.Code `json:"reason"`
	Text      string      `json:"text"`
	Fix       string      `json:"fix,omitempty"`
}

// Advice for a Service of which one IP family is not advertised.
const (
	// unsentFamilyFix applies if the session is configured for the family, but cannot carry it.
	unsentFamilyFix = "Activate the family for this neighbor on the router, " +
		"and check that the node has an address in that family."
	// missingFamilyFix applies if no session is configured for the family.
	missingFamilyFix = "Set the BGPPeer's dualStackAddressFamily, and activate the family on the router; " +
		"or add a BGPPeer with an address of that family."
)

func newPath(node model.NodeName, peer string, why reason.Reason, fix string) Path {
	announced := why.Code == reason.Announcing
	return Path{Node: string(node), Peer: peer, Announced: announced, Reason: why.Code, Text: why.Text, Fix: fix}
}

// Configured reports whether the node is configured to advertise the Service to the router, even if it currently
// cannot.
func (p Path) Configured() bool {
	temporary := []reason.Code{reason.NoSession, reason.ProxyNotReady}
	return p.Announced || slices.Contains(temporary, p.Reason)
}

// Explanation says how a Service is advertised with BGP.
type Explanation struct {
	// Paths has an entry for each node and router that the filter selects.
	Paths []Path `json:"paths"`
	// Restarting lists the nodes whose routes routers keep during a graceful restart, whatever the filter.
	Restarting []model.NodeName `json:"restarting,omitempty"`
	// HoldTimes has a sentence for each router on the Paths that has rejected the default hold time.
	HoldTimes []string `json:"holdTimes,omitempty"`
	// Connections is about all nodes, whatever the filter. It is nil if no node advertises the Service.
	Connections *Connections `json:"connections,omitempty"`
}

// Explain explains the Service that the filter names. It returns an error if the filter names an unknown object.
func Explain(v *ctl.View, f Filter) (*Explanation, error) {
	if err := validateFilter(v, f); err != nil {
		return nil, err
	}
	e := &Explanation{Paths: []Path{}}
	for _, p := range v.Parts(f.Service) {
		for _, path := range TracePaths(v, p, f) {
			path.Address = p.ID.IP
			e.Paths = append(e.Paths, path)
		}
		if node := v.RestartingNode(p.ID); node != "" && !slices.Contains(e.Restarting, node) {
			e.Restarting = append(e.Restarting, node)
		}
		if e.Connections == nil {
			e.Connections = describeConnections(v, p)
		}
	}
	e.HoldTimes = describeRejectedHoldTimes(v, e.Paths)
	return e, nil
}

// TracePaths returns a Path for each node and router that a valid filter selects. svc is a Service restricted to the
// IPs that are announced together, usually all. A reason that does not depend on the node, such as a missing
// advertisement, gives a single Path without a Node.
func TracePaths(v *ctl.View, svc ctl.Part, f Filter) []Path {
	verdict := v.Announce.Verdict(announce.ProtocolBGP, svc.ID)
	if verdict.Code != "" && verdict.Code != reason.NoCandidate {
		return []Path{newPath("", "", verdict, bgpFix(v, svc.ID, verdict.Code))}
	}
	out := []Path{}
	services := planningScope(v, svc.Service, f)
	for i := range v.Snapshot.Nodes {
		if node := &v.Snapshot.Nodes[i]; ctl.Matches(f.Node, string(node.Name)) {
			out = append(out, nodePaths(v, services, svc, node, f)...)
		}
	}
	// If some paths are configured, the others are most likely left out on purpose, and need no fix.
	if slices.ContainsFunc(out, Path.Configured) {
		for i := range out {
			if !out[i].Configured() {
				out[i].Fix = ""
			}
		}
	}
	return out
}

// bgpFix returns the advice for a reason that keeps all nodes from advertising a Service with BGP.
func bgpFix(v *ctl.View, id model.Part, code reason.Code) string {
	if code != reason.NoAdvertisement {
		return ctl.FixOf(code)
	}
	// The standard advice for this reason is about L2.
	if _, hasL2 := v.Announce.Group(id); hasL2 {
		return "If the Service needs only layer 2, see heraldctl explain service " + id.Service.String() + ". " +
			"Otherwise create a BGPAdvertisement that selects the Service."
	}
	return "Create a BGPAdvertisement that selects the Service and its pool."
}

// maxPlanSize limits the product of nodes and Services for which one explanation plans routes.
const maxPlanSize = 50_000

// planningScope returns the Services for which each node's routes are planned. Planning all would be too slow in a
// large cluster, so there it returns only those that share an IP with svc. The expected route count is then too low to
// detect a router that is missing some of its routes.
func planningScope(v *ctl.View, svc *model.Service, f Filter) (services []*model.Service) {
	all := f.Node != "" || len(v.Snapshot.Nodes)*len(v.Snapshot.Services) <= maxPlanSize
	isShared := func(ip netip.Addr) bool { return slices.Contains(svc.Assigned, ip) }
	for i := range v.Snapshot.Services {
		if other := &v.Snapshot.Services[i]; all || slices.ContainsFunc(other.Assigned, isShared) {
			services = append(services, other)
		}
	}
	return services
}

// nodePaths returns the paths from one node to the routers that the filter selects. It plans the routes of services.
func nodePaths(v *ctl.View, services []*model.Service, svc ctl.Part, node *model.Node, f Filter) []Path {
	why := v.Announce.Explain(announce.ProtocolBGP, svc.ID, node.Name)
	if why.Code != "" && why.Code != reason.NodeNoPeer {
		why.Text = render.TrimNodeName(why.Text, string(node.Name))
		return []Path{newPath(node.Name, "", why, ctl.FixOf(why.Code))}
	}
	if len(v.Snapshot.Peers) == 0 {
		why = reason.New(reason.NodeNoPeer, "there is no valid BGPPeer")
		return []Path{newPath(node.Name, "", why, "Create a BGPPeer for each router.")}
	}
	if v.LacksSpeaker(node.Name) {
		return []Path{newPath(node.Name, "", reason.New(reason.NodeNotAlive, "has no speaker Pod"), "")}
	}
	var out []Path
	vips := v.Announce.Announcements(node.Name, v.Announce.BGPAdvertisementsOn(node.Name), services)
	plan := planNode(resolvePeers(v, node.Name), node.Name, vips)
	for i := range v.Snapshot.Peers {
		if peer := v.Snapshot.Peers[i].Name; f.admits(string(node.Name), peer) {
			out = append(out, peerPaths(v, svc, node, peer, &plan)...)
		}
	}
	return out
}

// peerPaths returns a path for each session that an eligible node has for one BGPPeer.
func peerPaths(v *ctl.View, svc ctl.Part, node *model.Node, peer string, plan *corebgp.Desired) []Path {
	var out []Path
	for i := range plan.Sessions {
		session := &plan.Sessions[i]
		if name, _ := corebgp.SplitName(session.Peer); name != peer {
			continue
		}
		why, fix := explainSession(v, svc, node, session, plan)
		out = append(out, newPath(node.Name, session.Peer, why, fix))
	}
	if out == nil {
		why := reason.Reason{Code: reason.NodeNoPeer, Text: "the BGPPeer does not select the node"}
		return []Path{newPath(node.Name, peer, why, "Change the BGPPeer's nodeSelectors or the node's labels.")}
	}
	return out
}

// explainSession says whether one session of a node's plan carries the routes of a Service, and what to do if not.
func explainSession(
	v *ctl.View, svc ctl.Part, node *model.Node, desired *corebgp.Session, plan *corebgp.Desired,
) (why reason.Reason, fix string) {
	routes := sessionRoutes(desired, plan, Filter{Service: svc.Key})
	forOtherPart := func(r Route) bool { return !slices.ContainsFunc(svc.Assigned, r.Prefix.Contains) }
	routes = slices.DeleteFunc(routes, forOtherPart)
	if len(routes) == 0 {
		return whyNoRoute(v, svc.Service, node, desired)
	}
	s := describeSession(v, node.Name, desired)
	var sendable []netip.Prefix
	for i := range routes {
		if s.canSend(routes[i].Prefix) {
			sendable = append(sendable, routes[i].Prefix)
		}
	}
	lastError := asSuffix(s.LastError)
	switch {
	case !s.Working():
		why = reason.New(reason.NoSession, "the session is %s%s", cmp.Or(s.State, "unknown"), asSuffix(s.Problem))
		return why, SessionFix(v, node.Name)
	case len(sendable) == 0:
		why = reason.New(reason.NoSession, "the session is up, but does not carry this address family%s", lastError)
		return why, unsentFamilyFix
	case holdsBack(v, node.Name, svc.Key):
		return whyHeldBack(v, node.Name, svc.Service)
	case routesMissing(v, &s, desired, plan):
		why = reason.New(reason.NoSession, "the session is up, but the node has sent %d of %s so far%s",
			s.Prefixes, render.Plural(s.Desired, "route"), lastError)
		return why, "If this persists, check that the router accepts this address family and reads its messages."
	}

	why = reason.New(reason.Announcing, "sent %s", render.Enumerate(sendable, 4))
	if node.Departure != "" {
		why.Text += fmt.Sprintf(" as a last resort (the node is leaving: %s)", node.Departure.Describe())
	}
	if addsHostRoute(v, svc.Service, node, desired) {
		why.Text += "; the router must accept the host route, because nodes without a Pod also advertise the aggregate"
	}
	routed := plan.Services.Get(svc.Key)
	ofOtherPart := func(ip netip.Addr) bool { return !slices.Contains(svc.Assigned, ip) }
	if uncarried := slices.DeleteFunc(slices.Clone(routed.Uncarried), ofOtherPart); len(uncarried) > 0 {
		why.Text += fmt.Sprintf(", but not %s: no session of the node carries that family",
			render.Enumerate(uncarried, 2))
		return why, missingFamilyFix
	}
	if len(sendable) < len(routes) {
		why.Text += ", but not the other family" + lastError
		return why, unsentFamilyFix
	}
	return why, ""
}

// addsHostRoute reports whether a session gets a host route that a Local Service needs because it is in an aggregate.
func addsHostRoute(v *ctl.View, svc *model.Service, node *model.Node, session *corebgp.Session) bool {
	ads := v.Announce.BGPAdvertisementsOn(node.Name)
	announcements := v.Announce.Announcements(node.Name, ads, []*model.Service{svc})
	return slices.ContainsFunc(announcements, func(a announce.Announcement) bool {
		return a.RivalBits > 0 && session.Routes.Get(netip.PrefixFrom(a.Address, a.Address.BitLen())) != nil
	})
}

// whyHeldBack says why a node whose session is up does not advertise a Service yet.
func whyHeldBack(v *ctl.View, node model.NodeName, svc *model.Service) (why reason.Reason, fix string) {
	if text := v.Speakers[node].WaitText(svc.HealthPort); text != "" {
		return reason.New(reason.ProxyNotReady, "the session is up; %s", text), ctl.FixOf(reason.ProxyNotReady)
	}
	if svc.HealthPort == 0 {
		why = reason.New(reason.ProxyNotReady, "the session is up, but the speaker does not advertise the Service yet")
		return why, "If this persists, check the speaker's log."
	}
	why = reason.New(reason.ProxyNotReady,
		"the session is up; waiting for %s to report the Service as healthy on port %d",
		v.ServiceProxy(), svc.HealthPort)
	return why, ctl.FixOf(reason.ProxyNotReady)
}

// holdsBack reports whether a node delays the routes of a Service until kube-proxy serves it.
func holdsBack(v *ctl.View, node model.NodeName, key model.ServiceKey) bool {
	return slices.ContainsFunc(v.Announce.Parts(key), func(id model.Part) bool {
		p := announce.PathOf(v.BGPPaths[id], node)
		return p != nil && p.Waiting
	})
}

// routesMissing reports whether the router has been sent fewer routes than it should have by now. Routes that the
// session cannot carry, or that the node holds back, are not expected.
func routesMissing(v *ctl.View, reported *Session, desired *corebgp.Session, plan *corebgp.Desired) bool {
	services := servicesByPrefix(desired, plan)
	node := model.NodeName(reported.Node)
	released := func(key model.ServiceKey) bool { return !holdsBack(v, node, key) }
	expected := 0
	for r := range desired.Routes.Values() {
		if reported.canSend(r.Prefix) && slices.ContainsFunc(services[r.Prefix], released) {
			expected++
		}
	}
	// In a cluster that is too large for ServiceBGPStatus objects, speakers report only approximate route counts.
	if _, approximate := v.StatusLimit(); approximate && status.Roughly(reported.Prefixes, expected) {
		return false
	}
	return reported.Prefixes < expected
}

// SessionFix returns the advice for a session of the node that does not work.
func SessionFix(v *ctl.View, node model.NodeName) string {
	if v.WhyStale(node) != "" {
		return ctl.FixOf(reason.NodeNotAlive)
	}
	return "Fix the session: docs/troubleshooting.md explains the errors."
}

// DescribeRestart says why a Service is reachable although the speaker that advertised it has no session.
func DescribeRestart(node model.NodeName) string {
	return fmt.Sprintf("Routers keep the routes of node %q while its speaker restarts", node)
}

// asSuffix returns ": text" for appending to a sentence, or "" if the text is empty.
func asSuffix(text string) string {
	if text == "" {
		return ""
	}
	return ": " + text
}

// whyNoRoute says why a desired session has no route for the Service.
func whyNoRoute(
	v *ctl.View, svc *model.Service, node *model.Node, session *corebgp.Session,
) (why reason.Reason, fix string) {
	peer, _ := corebgp.SplitName(session.Peer)
	covering := 0
	var forOtherPeers []string
	for i := range v.Snapshot.BGPAdvertisements {
		ad := &v.Snapshot.BGPAdvertisements[i]
		if !covers(v, ad, svc) || !ad.SelectsNode(node.Labels) {
			continue
		}
		covering++
		if !ad.SelectsPeer(peer) {
			forOtherPeers = append(forOtherPeers, ad.Name)
		}
	}
	if covering > 0 && covering == len(forOtherPeers) {
		why = reason.New(reason.NodeNoPeer, "BGPAdvertisement %s does not list it in peers",
			render.Enumerate(forOtherPeers, 3))
		return why, fmt.Sprintf("Add %s to the BGPAdvertisement's peers.", peer)
	}

	ips := render.Enumerate(svc.Assigned, 2)
	carriesV4 := session.Key.V4 && slices.ContainsFunc(svc.Assigned, netip.Addr.Is4)
	carriesV6 := session.Key.V6 && slices.ContainsFunc(svc.Assigned, netip.Addr.Is6)
	if !carriesV4 && !carriesV6 {
		return reason.New(reason.NodeNoPeer, "the session does not carry the family of %s", ips), missingFamilyFix
	}
	why = reason.New(reason.NodeNotSelected, "no BGPAdvertisement for this router covers %s", ips)
	return why, "Select the Service in a BGPAdvertisement for this router."
}

// covers reports whether an advertisement selects a Service, and the pool of at least one of its IPs.
func covers(v *ctl.View, ad *model.BGPAdvertisement, svc *model.Service) bool {
	for i := range svc.Assigned {
		if ad.AllPools || ad.SelectsPool(v.PoolOf(svc, i)) {
			return ad.SelectsService(svc.Labels)
		}
	}
	return false
}
