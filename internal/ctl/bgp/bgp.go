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

	"github.com/heraldlb/herald/api/v1alpha1"
	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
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
	// RejectedHoldTime is the default hold time, if the router has rejected it.
	RejectedHoldTime string `json:"rejectedHoldTime,omitempty"`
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

// admitsService reports whether the filter selects the routes of a Service.
func (f *Filter) admitsService(key model.ServiceKey) bool {
	return (f.Service == model.ServiceKey{} || f.Service == key) && ctl.Matches(f.Namespace, key.Namespace)
}

// DesiredSessions returns the sessions that should exist. It does not plan their routes, which takes long in a large
// cluster.
func DesiredSessions(v *ctl.View) []Session {
	out := []Session{}
	for s := range plannedSessions(v, Filter{}) {
		out = append(out, describeSession(v, s.node, &s.Session))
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
	desired := map[ctl.SessionID]bool{}
	planned := slices.Collect(plannedSessions(v, f))
	for i, routes := range newRoutePlanner(v, v.Snapshot.Services).countRoutes(planned) {
		s := describeSession(v, planned[i].node, &planned[i].Session)
		s.Desired = routes
		out = append(out, s)
		desired[ctl.SessionID{Node: s.Node, Peer: s.Peer}] = true
	}
	for _, obj := range v.Cluster.BGPSessions { // add those that are reported, but no longer desired
		if id := ctl.SessionIDOf(obj); !desired[id] && f.admits(id.Node, id.Peer) {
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
	if obj.Status.RejectedHoldTime != nil {
		s.RejectedHoldTime = obj.Status.RejectedHoldTime.Duration.String()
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
	s.Desired = desired.Routes.Len()
	return s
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
