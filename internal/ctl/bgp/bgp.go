// SPDX-License-Identifier: Apache-2.0

// Package bgp implements heraldctl bgp sessions, routes and explain. It plans each node's sessions and routes as the
// node's speaker does, and compares the plan with what the speaker reports.
package bgp

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/announce"
	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// Session is a BGP session between a node and a router that is configured, or reported by the node, or both.
type Session struct {
	Node string `json:"node"`
	// Peer is the name of the BGPPeer or, if that peers with the node's default gateways, PEER/GATEWAY.
	Peer    string `json:"peer"`
	Address string `json:"address,omitempty"`
	// State is the state of RFC 4271, section 8.2.2. It is empty if the node has not reported the session.
	State string `json:"state,omitempty"`
	// Since is when the session came up or went down, in RFC 3339.
	Since string `json:"since,omitempty"`
	// Prefixes counts the routes that the router has been sent, and Desired those that it should have.
	Prefixes int `json:"prefixes"`
	Desired  int `json:"desired"`
	// HoldTime is the negotiated hold time of an established session, such as 1m30s.
	HoldTime string `json:"holdTime,omitempty"`
	// BFD is the state of RFC 5880, section 4.1. It is empty without BFD.
	BFD string `json:"bfd,omitempty"`
	// Problem says why the session does not work now.
	Problem string `json:"problem,omitempty"`
	// LastError is set only for an established session. It says why the session was last down, or what it lacks.
	LastError string `json:"lastError,omitempty"`
	// Unsent are the address families that the session is configured for, but cannot carry.
	Unsent []string `json:"unsentFamilies,omitempty"`
}

// Working reports whether the session is established, and its report is current.
func (s *Session) Working() bool {
	return s.State == string(v1alpha1.SessionEstablished) && s.Problem == ""
}

// BFDFailing reports whether BFD has started on an established session, but is not up. In that case LastError describes
// a current problem. Before BFD starts, LastError may be left over from the last time BGP was down.
func (s *Session) BFDFailing() bool {
	return v1alpha1.BFDState(s.BFD).Connecting() && s.LastError != ""
}

// canSend reports whether the session can carry the address family of a prefix.
func (s *Session) canSend(p netip.Prefix) bool {
	return !slices.Contains(s.Unsent, model.FamilyOf(p.Addr()).String())
}

// Route is a prefix that a node should advertise to a router.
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

// Filter selects sessions and routes. An empty field selects all.
type Filter struct {
	Node, Peer string
	Service    model.ServiceKey // ignored for sessions
	Namespace  string           // of Services; applies only to routes
}

// admits reports whether the filter selects a session, given by its node and its name (see Session.Peer).
func (f *Filter) admits(node, session string) bool {
	peer, _ := corebgp.SplitName(session)
	return ctl.Matches(f.Node, node) && ctl.Matches(f.Peer, peer)
}

// planNode plans the sessions and routes of one node as its speaker does, but without passwords. A node without a
// speaker has none, even if a BGPPeer selects it.
func planNode(v *ctl.View, s *model.Snapshot, node model.NodeName, vips []announce.Announcement) corebgp.Desired {
	if v.LacksSpeaker(node) {
		return corebgp.Desired{}
	}
	// Only the node sees its default routes, so its gateways are taken from the sessions that it reports.
	resolver := corebgp.Resolver{Node: node, Known: v.Gateways[node]}
	noGateways := func() []corebgp.Gateway { return nil }
	return corebgp.Plan(resolver.Resolve(s, noGateways, nil), node, vips, corebgp.Inputs{Secret: noPassword})
}

func noPassword(string) (corebgp.Password, error) { return "", nil }

// eachSession calls visit for each desired session that the filter selects, with its node and that node's whole plan.
func eachSession(v *ctl.View, f Filter, visit func(model.NodeName, *corebgp.Session, *corebgp.Desired)) {
	for i := range v.Snapshot.Nodes {
		node := v.Snapshot.Nodes[i].Name
		if !ctl.Matches(f.Node, string(node)) {
			continue
		}
		plan := planNode(v, &v.Snapshot, node, announce.Plan(&v.Snapshot, node).BGP)
		for j := range plan.Sessions {
			if f.admits(string(node), plan.Sessions[j].Peer) {
				visit(node, &plan.Sessions[j], &plan)
			}
		}
	}
}

// DesiredSessions returns the sessions that should exist. It does not plan their routes, which takes long in a large
// cluster.
func DesiredSessions(v *ctl.View) []Session {
	out := []Session{}
	for i := range v.Snapshot.Nodes {
		node := v.Snapshot.Nodes[i].Name
		plan := planNode(v, &v.Snapshot, node, nil)
		for j := range plan.Sessions {
			out = append(out, describeSession(v, node, &plan.Sessions[j]))
		}
	}
	return out
}

// validateFilter returns an error if the filter names an object that does not exist.
func validateFilter(v *ctl.View, f Filter) error {
	if f.Node != "" && !v.HasNode(f.Node) {
		return fmt.Errorf("there is no node %q", f.Node)
	}
	if f.Peer != "" && !slices.ContainsFunc(v.Snapshot.Peers, func(p model.Peer) bool { return p.Name == f.Peer }) {
		return fmt.Errorf("there is no valid BGPPeer %q in namespace %s", f.Peer, v.Cluster.Namespace)
	}
	if f.Service != (model.ServiceKey{}) {
		if _, ok := v.Service(f.Service); !ok {
			return v.NotServedError(f.Service)
		}
	}
	return nil
}

// Sessions lists the sessions, sorted by node and peer. It returns an error if the filter names an unknown object.
func Sessions(v *ctl.View, f Filter) ([]Session, error) {
	if err := validateFilter(v, f); err != nil {
		return nil, err
	}
	out := []Session{}
	eachSession(v, f, func(node model.NodeName, s *corebgp.Session, _ *corebgp.Desired) {
		out = append(out, describeSession(v, node, s))
	})
	for _, obj := range v.Cluster.BGPSessions { // add those that are reported, but no longer desired
		id := ctl.SessionIDOf(obj)
		listed := slices.ContainsFunc(out, func(s Session) bool { return s.Node == id.Node && s.Peer == id.Peer })
		if !listed && f.admits(id.Node, id.Peer) {
			s := reportedSession(obj)
			s.Problem = cmp.Or(v.WhyStale(model.NodeName(id.Node)), "no BGPPeer defines this session any more")
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Session) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Peer, b.Peer))
	})
	return out, nil
}

// reportedSession converts a speaker's report of a session.
func reportedSession(obj *v1alpha1.BGPSession) Session {
	id := ctl.SessionIDOf(obj)
	s := Session{
		Node:     id.Node,
		Peer:     id.Peer,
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
	if obj.Status.HoldTime != nil {
		s.HoldTime = obj.Status.HoldTime.Duration.String()
	}
	if obj.Status.Since != nil {
		s.Since = render.Timestamp(obj.Status.Since.Time)
	}
	return s
}

// describeSession combines a desired session with the node's report of it.
func describeSession(v *ctl.View, node model.NodeName, desired *corebgp.Session) Session {
	s := Session{Node: string(node), Peer: desired.Peer}
	obj := v.Sessions[ctl.SessionID{Node: s.Node, Peer: s.Peer}]
	stale := v.WhyStale(node)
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

// Routes lists the routes that nodes should advertise, sorted by node, peer and prefix. It returns an error if the
// filter names an unknown object.
func Routes(v *ctl.View, f Filter) ([]Route, error) {
	if err := validateFilter(v, f); err != nil {
		return nil, err
	}
	out := []Route{}
	eachSession(v, f, func(node model.NodeName, s *corebgp.Session, plan *corebgp.Desired) {
		out = append(out, sessionRoutes(v, node, s, plan, f.Service)...)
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
func sessionRoutes(
	v *ctl.View, node model.NodeName, s *corebgp.Session, plan *corebgp.Desired, service model.ServiceKey,
) []Route {
	var out []Route
	established := describeSession(v, node, s).State == string(v1alpha1.SessionEstablished)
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
			Services:    prose.Strings(services[desired.Prefix]),
			Established: established,
		}
		if internal {
			r.LocalPref = desired.LocalPref // not sent to external peers (RFC 4271, section 5.1.5)
		} else {
			r.Prepend = desired.Prepend
		}
		out = append(out, r)
	}
	return out
}

// servicesByPrefix returns for each route of a session the sorted Services that have an IP in it.
func servicesByPrefix(s *corebgp.Session, plan *corebgp.Desired) map[netip.Prefix][]model.ServiceKey {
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
func formatCommunities(a corebgp.Attributes) []string {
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
func PrintSessions(w io.Writer, list []Session, format render.Format) error {
	return render.Table[Session]{
		Titles:     []string{"NODE", "PEER", "ADDRESS", "STATE", "SINCE", "PREFIXES", "HOLD", "BFD", "PROBLEM"},
		WideTitles: []string{"LAST ERROR"},
		Cells: func(s *Session, _ int) []string {
			prefixes := fmt.Sprintf("%d/%d", s.Prefixes, s.Desired)
			return []string{
				s.Node, s.Peer, s.Address, s.State, s.Since, prefixes, s.HoldTime, s.BFD, s.Problem, s.LastError,
			}
		},
	}.Print(w, format, list, map[string]any{"sessions": list})
}

// PrintRoutes writes the list in the given format.
func PrintRoutes(w io.Writer, list []Route, format render.Format) error {
	return render.Table[Route]{
		Titles:     []string{"PREFIX", "NODE", "PEER", "SESSION", "LOCAL PREF", "COMMUNITIES", "SERVICES"},
		WideTitles: []string{"PREPEND", "MED"},
		Cells: func(r *Route, limit int) []string {
			localPref := ""
			if r.LocalPref != 0 {
				localPref = fmt.Sprint(r.LocalPref)
			}
			return []string{
				r.Prefix.String(), r.Node, r.Peer, render.UpOrDown(r.Established), localPref,
				strings.Join(r.Communities, ","), render.Abbreviate(r.Services, limit),
				fmt.Sprint(r.Prepend), fmt.Sprint(r.MED),
			}
		},
	}.Print(w, format, list, map[string]any{"routes": list})
}
