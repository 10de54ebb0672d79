// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// Session is a BGP session between a node and a router that is configured, or reported by the node, or both.
type Session struct {
	Node string `json:"node"`
	// Peer is the name of the BGPPeer. For a default gateway, it is a bgp.SessionName.
	Peer    string `json:"peer"`
	Address string `json:"address,omitempty"`
	// State is the state of RFC 4271, section 8.2.2. It is empty if the node has not reported the session.
	State string `json:"state,omitempty"`
	// Since is when the session came up or went down, in RFC 3339.
	Since string `json:"since,omitempty"`
	// Prefixes counts the routes that the router has been sent, and Desired those that it should have.
	Prefixes int `json:"prefixes"`
	Desired  int `json:"desired"`
	// BFD is the state of RFC 5880, section 4.1. It is empty without BFD.
	BFD string `json:"bfd,omitempty"`
	// Problem says why the session does not work now.
	Problem string `json:"problem,omitempty"`
	// LastError is set only for an established session. It says why the session was last down, or what it lacks.
	LastError string `json:"lastError,omitempty"`
	// Unsent are the address families that the session is configured for, but cannot carry.
	Unsent []string `json:"unsentFamilies,omitempty"`
}

// working reports whether the session is established, and its report is current.
func (s *Session) working() bool {
	return s.State == string(v1alpha1.SessionEstablished) && s.Problem == ""
}

// bfdFailing reports whether an established session uses BFD, and that has started but is not up. LastError is
// then a present problem. Before BFD starts, it may be the reason why BGP was last down.
func (s *Session) bfdFailing() bool {
	return v1alpha1.BFDState(s.BFD).Connecting() && s.LastError != ""
}

// canSend reports whether the session can carry the address family of a prefix.
func (s *Session) canSend(p netip.Prefix) bool {
	return !slices.Contains(s.Unsent, model.FamilyOf(p.Addr()).String())
}

// Route is a prefix that a node should announce to a router.
type Route struct {
	Node        string       `json:"node"`
	Peer        string       `json:"peer"`
	Prefix      netip.Prefix `json:"prefix"`
	LocalPref   uint32       `json:"localPref,omitempty"`
	Prepend     uint8        `json:"asPathPrepend,omitempty"`
	MED         uint32       `json:"med,omitempty"`
	Communities []string     `json:"communities,omitempty"`
	// Bandwidth is the value of the link bandwidth community, in bytes per second.
	Bandwidth float32  `json:"bandwidth,omitempty"`
	Services  []string `json:"services"`
	// Established is true if the node reports that the session is up.
	Established bool `json:"established"`
}

// BGPFilter selects sessions and routes. An empty field selects all.
type BGPFilter struct {
	Node, Peer string
	Service    model.ServiceKey // ignored for sessions
	Namespace  string           // of Services; applies only to routes
}

// admits reports whether the filter selects a session, given by its node and its bgp.SessionName.
func (f *BGPFilter) admits(node, session string) bool {
	peer, _ := bgp.SplitName(session)
	return admits(f.Node, node) && admits(f.Peer, peer)
}

// planBGP plans the sessions and routes of one node as its speaker does, but without passwords.
func (v *View) planBGP(s *model.Snapshot, node model.NodeName, announcements []announce.Announcement) bgp.Desired {
	// Only the node sees its default routes, so its gateways are taken from the sessions that it reports.
	resolver := bgp.Resolver{Node: node, Known: v.gateways[node]}
	noGateways := func() []bgp.Gateway { return nil }
	return bgp.Plan(resolver.Resolve(s, noGateways, nil), node, announcements, bgp.Inputs{Secret: noPassword})
}

func noPassword(string) (bgp.Password, error) { return "", nil }

// eachSession calls visit for each desired session that the filter selects, with its node and that node's whole plan.
func (v *View) eachSession(f BGPFilter, visit func(model.NodeName, *bgp.Session, *bgp.Desired)) {
	for i := range v.snap.Nodes {
		node := v.snap.Nodes[i].Name
		if !admits(f.Node, string(node)) {
			continue
		}
		plan := v.planBGP(&v.snap, node, announce.Plan(&v.snap, node).BGP)
		for j := range plan.Sessions {
			if f.admits(string(node), plan.Sessions[j].Peer) {
				visit(node, &plan.Sessions[j], &plan)
			}
		}
	}
}

// desiredSessions returns the sessions that should exist. It does not plan their routes, which takes long in a large
// cluster.
func (v *View) desiredSessions() []Session {
	out := []Session{}
	for i := range v.snap.Nodes {
		node := v.snap.Nodes[i].Name
		plan := v.planBGP(&v.snap, node, nil)
		for j := range plan.Sessions {
			out = append(out, v.session(node, &plan.Sessions[j]))
		}
	}
	return out
}

// validateBGPFilter returns an error if the filter names an object that does not exist.
func (v *View) validateBGPFilter(f BGPFilter) error {
	if f.Node != "" && !v.hasNode(f.Node) {
		return fmt.Errorf("there is no node %q", f.Node)
	}
	if f.Peer != "" && !slices.ContainsFunc(v.snap.Peers, func(p model.Peer) bool { return p.Name == f.Peer }) {
		return fmt.Errorf("there is no valid BGPPeer %q in namespace %s", f.Peer, v.cluster.Namespace)
	}
	if f.Service != (model.ServiceKey{}) {
		if _, ok := v.service(f.Service); !ok {
			return v.notServedError(f.Service)
		}
	}
	return nil
}

// BGPSessions lists the sessions, sorted by node and peer. It returns an error if the filter names an unknown object.
func (v *View) BGPSessions(f BGPFilter) ([]Session, error) {
	if err := v.validateBGPFilter(f); err != nil {
		return nil, err
	}
	out := []Session{}
	v.eachSession(f, func(node model.NodeName, s *bgp.Session, _ *bgp.Desired) {
		out = append(out, v.session(node, s))
	})
	for _, obj := range v.cluster.Sessions { // add those that are reported, but no longer desired
		id := sessionIDOf(obj)
		listed := slices.ContainsFunc(out, func(s Session) bool { return s.Node == id.node && s.Peer == id.peer })
		if !listed && f.admits(id.node, id.peer) {
			s := reportedSession(obj)
			s.Problem = "no BGPPeer defines this session any more"
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Session) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Peer, b.Peer))
	})
	return out, nil
}

func sessionIDOf(obj *v1alpha1.BGPSession) sessionID {
	peer := cmp.Or(obj.Status.Peer, obj.Labels[api.LabelPeer])
	return sessionID{
		node: cmp.Or(obj.Status.Node, obj.Labels[api.LabelNode]),
		peer: bgp.SessionName(peer, obj.Status.Gateway),
	}
}

// reportedSession converts a speaker's report of a session.
func reportedSession(obj *v1alpha1.BGPSession) Session {
	id := sessionIDOf(obj)
	s := Session{
		Node:     id.node,
		Peer:     id.peer,
		Address:  obj.Status.PeerAddress,
		State:    string(obj.Status.State),
		Prefixes: int(obj.Status.PrefixesSent),
		BFD:      string(obj.Status.BFDState),
		Unsent:   obj.Status.UnsentFamilies,
	}
	if obj.Status.State == v1alpha1.SessionEstablished {
		s.LastError = obj.Status.LastError
	} else {
		s.Problem = obj.Status.LastError
	}
	if obj.Status.Since != nil {
		s.Since = timestamp(obj.Status.Since.Time)
	}
	return s
}

// session combines a desired session with the node's report of it.
func (v *View) session(node model.NodeName, desired *bgp.Session) Session {
	s := Session{Node: string(node), Peer: desired.Peer}
	obj := v.sessions[sessionID{node: s.Node, peer: s.Peer}]
	stale := v.whyStale(node)
	switch {
	case obj != nil:
		s = reportedSession(obj)
		if stale != "" {
			s.Problem = stale + ". This is its last report"
		}
	case stale != "":
		s.Problem = stale
	default:
		s.Problem = "the speaker has not reported the session yet"
	}
	if s.Address == "" && desired.Key.Address.IsValid() {
		s.Address = desired.Key.Address.String()
	}
	s.Desired = len(desired.Routes)
	return s
}

// BGPRoutes lists the routes that nodes should announce, sorted by node, peer and prefix. It returns an error if the
// filter names an unknown object.
func (v *View) BGPRoutes(f BGPFilter) ([]Route, error) {
	if err := v.validateBGPFilter(f); err != nil {
		return nil, err
	}
	out := []Route{}
	v.eachSession(f, func(node model.NodeName, s *bgp.Session, plan *bgp.Desired) {
		out = append(out, v.sessionRoutes(node, s, plan, f.Service)...)
	})
	if f.Namespace != "" {
		inNamespace := func(service string) bool { return strings.HasPrefix(service, f.Namespace+"/") }
		out = slices.DeleteFunc(out, func(r Route) bool { return !slices.ContainsFunc(r.Services, inNamespace) })
	}
	slices.SortStableFunc(out, func(a, b Route) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Peer, b.Peer))
	})
	return out, nil
}

// sessionRoutes returns the desired routes of a session for one Service or, if the key is zero, for all.
func (v *View) sessionRoutes(node model.NodeName, s *bgp.Session, plan *bgp.Desired, service model.ServiceKey) []Route {
	var out []Route
	established := v.session(node, s).State == string(v1alpha1.SessionEstablished)
	internal := s.Key.LocalAS == s.Key.PeerAS || s.Key.Dynamic == "internal"
	services := servicesByPrefix(s, plan)
	for _, desired := range s.Routes {
		if service != (model.ServiceKey{}) && !slices.Contains(services[desired.Prefix], service) {
			continue
		}
		r := Route{
			Node:        string(node),
			Peer:        s.Peer,
			Prefix:      desired.Prefix,
			MED:         desired.MED,
			Communities: formatCommunities(desired.Attributes),
			Bandwidth:   desired.Bandwidth,
			Established: established,
		}
		if internal {
			r.LocalPref = desired.LocalPref // not sent to external peers (RFC 4271, section 5.1.5)
		} else {
			r.Prepend = desired.Prepend
		}
		for _, key := range services[desired.Prefix] {
			r.Services = append(r.Services, key.String())
		}
		out = append(out, r)
	}
	return out
}

// servicesByPrefix returns for each route of a session the sorted Services that have an IP in it.
func servicesByPrefix(s *bgp.Session, plan *bgp.Desired) map[netip.Prefix][]model.ServiceKey {
	lengths := map[int]bool{}
	for _, r := range s.Routes {
		lengths[r.Prefix.Bits()] = true
	}
	out := make(map[netip.Prefix][]model.ServiceKey, len(s.Routes))
	for _, svc := range plan.Services {
		if !slices.Contains(svc.Peers, s.Peer) {
			continue
		}
		for _, ip := range svc.Addresses {
			for bits := range lengths { // the order does not matter: each length appends to another list
				if prefix, err := ip.Prefix(bits); err == nil {
					out[prefix] = append(out[prefix], svc.Service)
				}
			}
		}
	}
	for prefix, list := range out {
		out[prefix] = slices.Compact(list)
	}
	return out
}

// formatCommunities returns standard (RFC 1997) and large (RFC 8092) communities as a BGPAdvertisement spells them.
func formatCommunities(a bgp.Attributes) []string {
	var out []string
	for _, c := range a.Communities {
		out = append(out, fmt.Sprintf("%d:%d", c>>16, c&0xffff))
	}
	for _, c := range a.Large {
		out = append(out, fmt.Sprintf("large:%d:%d:%d", c.Global, c.Local1, c.Local2))
	}
	return out
}

// PrintSessions writes the list in the given format.
func PrintSessions(w io.Writer, list []Session, format Format) error {
	return table[Session]{
		titles:     []string{"NODE", "PEER", "ADDRESS", "STATE", "SINCE", "PREFIXES", "BFD", "PROBLEM"},
		wideTitles: []string{"LAST ERROR"},
		cells: func(s *Session, _ int) []string {
			prefixes := fmt.Sprintf("%d/%d", s.Prefixes, s.Desired)
			return []string{s.Node, s.Peer, s.Address, s.State, s.Since, prefixes, s.BFD, s.Problem, s.LastError}
		},
	}.print(w, format, list, map[string]any{"sessions": list})
}

// PrintRoutes writes the list in the given format.
func PrintRoutes(w io.Writer, list []Route, format Format) error {
	return table[Route]{
		titles:     []string{"PREFIX", "NODE", "PEER", "SESSION", "LOCAL PREF", "COMMUNITIES", "SERVICES"},
		wideTitles: []string{"PREPEND", "MED"},
		cells: func(r *Route, limit int) []string {
			localPref := ""
			if r.LocalPref != 0 {
				localPref = fmt.Sprint(r.LocalPref)
			}
			return []string{
				r.Prefix.String(), r.Node, r.Peer, upOrDown(r.Established), localPref,
				strings.Join(r.Communities, ","), abbreviate(r.Services, limit),
				fmt.Sprint(r.Prepend), fmt.Sprint(r.MED),
			}
		},
	}.print(w, format, list, map[string]any{"routes": list})
}

func upOrDown(up bool) string {
	if up {
		return "up"
	}
	return "down"
}
