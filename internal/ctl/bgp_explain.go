// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Path is what becomes of a Service's routes between one node and one router.
type Path struct {
	Node string `json:"node"`
	// Peer is empty if the reason is the same for all routers.
	Peer string `json:"peer,omitempty"`
	// Announced: the router has the routes, as far as the node reports.
	Announced bool        `json:"announced"`
	Reason    reason.Code `json:"reason"`
	Text      string      `json:"text"`
	Fix       string      `json:"fix,omitempty"`
}

// ExplainBGP says for each node and router why the router has the routes of a
// Service, or why not, and what to do.
func (v *View) ExplainBGP(f BGPFilter) ([]Path, error) {
	if err := v.checkBGP(f); err != nil {
		return nil, err
	}
	svc, ok := v.service(f.Service)
	if !ok {
		return nil, v.unserved(f.Service)
	}
	return v.paths(svc, f), nil
}

func (v *View) paths(svc *model.Service, f BGPFilter) []Path {
	if verdict := v.announce.Verdict(announce.ProtocolBGP, f.Service); verdict.Code != "" && verdict.Code != reason.NoCandidate {
		fix := fixOf(verdict.Code)
		if verdict.Code == reason.NoAdvertisement { // the list of reasons thinks of ARP and NDP
			fix = "Create a BGPAdvertisement, or have one select the Service and the pool of its address."
			if _, l2 := v.announce.Group(f.Service); l2 {
				fix = "If the Service needs only layer 2, see heraldctl explain service. Otherwise create a BGPAdvertisement that selects the Service."
			}
		}
		return []Path{path("", "", verdict, fix)}
	}
	out, snap := []Path{}, v.scope(svc, f)
	for i := range v.snap.Nodes {
		node := &v.snap.Nodes[i]
		if f.Node != "" && f.Node != string(node.Name) {
			continue
		}
		why := v.announce.Explain(announce.ProtocolBGP, f.Service, node.Name)
		if why.Code != "" && why.Code != reason.NodeNoPeer {
			why.Text = withoutNode(why.Text, string(node.Name))
			out = append(out, path(string(node.Name), "", why, fixOf(why.Code)))
			continue
		}
		w := v.wanted(snap, node.Name, announce.Plan(snap, node.Name).BGP)
		for p := range v.snap.Peers {
			if peer := &v.snap.Peers[p]; f.admits(string(node.Name), peer.Name) {
				out = append(out, v.pathsTo(svc, node, peer, &w)...)
			}
		}
		if len(v.snap.Peers) == 0 {
			out = append(out, path(string(node.Name), "", reason.New(reason.NodeNoPeer, "there is no valid BGPPeer"), "Create a BGPPeer for each router."))
		}
	}
	// If some ways are open, the others are most likely closed on purpose.
	some := slices.ContainsFunc(out, Path.open)
	for i := range out {
		if some && !out[i].open() {
			out[i].Fix = ""
		}
	}
	return out
}

// open reports whether the configuration has the node announce the Service to the router.
func (p Path) open() bool {
	return p.Announced || p.Reason == reason.NoSession || p.Reason == reason.ProxyNotReady
}

// mostPlanned bounds nodes times Services in the plans for one explanation.
const mostPlanned = 50_000

// scope returns the snapshot from which the routes of each node are planned. In a large cluster, it has only the Services with
// the addresses of this one. Then a router that has some routes, and not all, goes unnoticed.
func (v *View) scope(svc *model.Service, f BGPFilter) *model.Snapshot {
	if f.Node != "" || len(v.snap.Nodes)*len(v.snap.Services) <= mostPlanned {
		return &v.snap
	}
	narrow := v.snap
	narrow.L2Advertisements, narrow.Services = nil, slices.DeleteFunc(slices.Clone(v.snap.Services), func(s model.Service) bool {
		return !slices.ContainsFunc(s.Assigned, func(ip netip.Addr) bool { return slices.Contains(svc.Assigned, ip) })
	})
	return &narrow
}

func path(node, peer string, why reason.Reason, fix string) Path {
	return Path{Node: node, Peer: peer, Reason: why.Code, Text: why.Text, Fix: fix}
}

func fixOf(code reason.Code) string {
	info, _ := reason.Lookup(code)
	return info.Fix
}

// pathsTo explains the sessions that one node has for one BGPPeer; the node may announce the Service.
func (v *View) pathsTo(svc *model.Service, node *model.Node, peer *model.Peer, w *bgp.Desired) (out []Path) {
	for i := range w.Sessions {
		if name, _ := bgp.SplitName(w.Sessions[i].Peer); name == peer.Name {
			out = append(out, v.path(svc, node, &w.Sessions[i], w))
		}
	}
	if out == nil {
		return []Path{path(string(node.Name), peer.Name, reason.New(reason.NodeNoPeer, "the BGPPeer does not select the node"),
			"Change nodeSelectors of the BGPPeer, or the labels of the node.")}
	}
	return out
}

// path explains one session.
func (v *View) path(svc *model.Service, node *model.Node, session *bgp.Session, w *bgp.Desired) Path {
	at := func(why reason.Reason, fix string) Path { return path(string(node.Name), session.Peer, why, fix) }
	routes := v.routes(node.Name, session, w, svc.Key)
	if len(routes) == 0 {
		return at(v.noRoute(svc, node, session))
	}
	s := v.session(node.Name, session)
	var prefixes []netip.Prefix
	for i := range routes {
		if s.sends(routes[i].Prefix) {
			prefixes = append(prefixes, routes[i].Prefix)
		}
	}
	_, rough := v.statusLimit()
	due := v.dueRoutes(&s, session, w)
	switch {
	case s.State != string(v1alpha1.SessionEstablished) || s.Problem != "":
		text := "the session is " + cmp.Or(s.State, "unknown")
		if s.Problem != "" {
			text += ": " + s.Problem
		}
		return at(reason.New(reason.NoSession, "%s", text), v.sessionFix(node.Name))
	case len(prefixes) == 0:
		return at(reason.New(reason.NoSession, "the session is up, but without this family%s", after(s.LastError)), unsentFix)
	case v.waits(node.Name, svc.Key):
		return at(held(svc))
	case s.Prefixes < due && (!rough || !status.Roughly(s.Prefixes, due)):
		return at(reason.New(reason.NoSession, "the session is up, but the router has %d of %s so far%s", s.Prefixes, plural(s.Wanted, "route"), after(s.LastError)),
			"Wait a moment. If this continues, check that the router accepts this address family and reads its messages.")
	}
	p := at(reason.New(reason.Announcing, "the router has %s", enumerate(prefixes, 4)), "")
	if i := slices.IndexFunc(w.Services, func(sp bgp.ServicePeers) bool { return sp.Service == svc.Key }); len(w.Services[i].Uncarried) > 0 {
		p.Text += fmt.Sprintf(", but not %s: no session of the node carries that family", enumerate(w.Services[i].Uncarried, 2))
		p.Fix = familyFix
	} else if len(prefixes) < len(routes) {
		p.Text, p.Fix = p.Text+", but not the other family"+after(s.LastError), unsentFix
	}
	p.Announced = true
	return p
}

// held says why a node whose session is up does not announce a Service yet.
func held(svc *model.Service) (reason.Reason, string) {
	if svc.HealthPort == 0 {
		return reason.New(reason.ProxyNotReady, "the session is up, and the speaker does not announce it yet"), "Wait a moment. If this continues, see the log of the speaker."
	}
	return reason.New(reason.ProxyNotReady, "the session is up; the speaker waits until kube-proxy says at port %d that it serves the Service", svc.HealthPort),
		fixOf(reason.ProxyNotReady)
}

// waits is whether a node says that it holds the routes of a Service back.
func (v *View) waits(node model.NodeName, key model.ServiceKey) bool {
	p := announce.PathOf(v.routed[key], node)
	return p != nil && p.Waiting
}

// dueRoutes is how many routes the router should have by now: not those that the session cannot carry, or that are for Services
// only that the node does not announce yet.
func (v *View) dueRoutes(reported *Session, s *bgp.Session, w *bgp.Desired) int {
	count, services := 0, servicesOf(s, w)
	for _, x := range s.Routes {
		if reported.sends(x.Prefix) && slices.ContainsFunc(services[x.Prefix], func(key model.ServiceKey) bool { return !v.waits(model.NodeName(reported.Node), key) }) {
			count++
		}
	}
	return count
}

// sessionFix says what to do about a session of a node that does not work.
func (v *View) sessionFix(node model.NodeName) string {
	if v.silent(node) != "" {
		return "See whether the node and its speaker run."
	}
	return "Repair the session: docs/bgp.md says what to do for each error."
}

const unsentFix = "Activate the family for this neighbor on the router, and see whether the node has an address of it."

const familyFix = "Set dualStackAddressFamily of the BGPPeer, and activate the family on the router; or add a BGPPeer with an address of that family."

// after appends what a session says besides that it is up.
func after(text string) string {
	if text == "" {
		return ""
	}
	return ": " + text
}

// noRoute says why a session that exists carries no route of the Service.
func (v *View) noRoute(svc *model.Service, node *model.Node, session *bgp.Session) (reason.Reason, string) {
	covering, others := []string{}, []string{}
	peer, _ := bgp.SplitName(session.Peer)
	for i := range v.snap.BGPAdvertisements {
		ad := &v.snap.BGPAdvertisements[i]
		pools := slices.ContainsFunc(svc.Assigned, func(ip netip.Addr) bool {
			at := slices.Index(svc.Assigned, ip)
			return ad.AllPools || ad.SelectsPool(v.poolOf(svc, at))
		})
		if !pools || !ad.SelectsService(svc.Labels) || !ad.SelectsNode(node.Labels) {
			continue
		}
		covering = append(covering, ad.Name)
		if len(ad.Peers) > 0 && !slices.Contains(ad.Peers, peer) {
			others = append(others, ad.Name)
		}
	}
	if len(covering) > 0 && len(covering) == len(others) {
		return reason.New(reason.NodeNoPeer, "peers of BGPAdvertisement %s does not name it", enumerate(others, 3)),
			fmt.Sprintf("Add %s to peers of the BGPAdvertisement.", peer)
	}
	carried := func(ip netip.Addr) bool { return ip.Is4() && session.Key.V4 || ip.Is6() && session.Key.V6 }
	if !slices.ContainsFunc(svc.Assigned, carried) {
		return reason.New(reason.NodeNoPeer, "the session does not carry the family of %s", enumerate(svc.Assigned, 2)),
			familyFix
	}
	return reason.New(reason.NodeNotSelected, "no BGPAdvertisement for this router covers %s", enumerate(svc.Assigned, 2)),
		"Have a BGPAdvertisement for the router select the Service."
}

// PrintPaths writes the list as table, wide, json or yaml, and below a table
// what to do.
func PrintPaths(w io.Writer, list []Path, format string) error {
	var fixes []string
	err := table[Path]{
		titles: []string{"NODE", "PEER", "REASON", "WHY"},
		cells: func(p *Path, _ int) []string {
			if fix := fmt.Sprintf("%s: %s", p.Reason, p.Fix); p.Fix != "" && !slices.Contains(fixes, fix) {
				fixes = append(fixes, fix)
			}
			return []string{p.Node, p.Peer, string(p.Reason), p.Text}
		},
	}.print(w, format, list, map[string]any{"paths": list})
	if err == nil && len(fixes) > 0 {
		_, err = io.WriteString(w, "\nWhat to do\n"+aligned(fixes))
	}
	return err
}
