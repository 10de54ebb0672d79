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

// Session is the session of a node with a router: one that the plan wants, one
// that the node reports, or both.
type Session struct {
	Node string `json:"node"`
	// Peer is the name of the BGPPeer. For a default gateway, it is a bgp.SessionName.
	Peer    string `json:"peer"`
	Address string `json:"address,omitempty"`
	// State is what the node reports; empty: it reports nothing.
	State string `json:"state,omitempty"`
	Since string `json:"since,omitempty"`
	// Prefixes is what the router has been sent, Wanted what the plan has for
	// it.
	Prefixes int    `json:"prefixes"`
	Wanted   int    `json:"wanted"`
	BFD      string `json:"bfd,omitempty"`
	// Problem says in words what is wrong now.
	Problem string `json:"problem,omitempty"`
	// LastError says why a session that is up was down before.
	LastError string `json:"lastError,omitempty"`
	// Unsent are the families that it is to carry, and cannot.
	Unsent []string `json:"unsentFamilies,omitempty"`
}

func (s *Session) sends(p netip.Prefix) bool {
	return !slices.Contains(s.Unsent, model.FamilyOf(p.Addr()).String())
}

// Route is a prefix that a node wants a router to have.
type Route struct {
	Node        string       `json:"node"`
	Peer        string       `json:"peer"`
	Prefix      netip.Prefix `json:"prefix"`
	LocalPref   uint32       `json:"localPref,omitempty"`
	Prepend     uint8        `json:"asPathPrepend,omitempty"`
	MED         uint32       `json:"med,omitempty"`
	Communities []string     `json:"communities,omitempty"`
	// Bandwidth of the link bandwidth community, in bytes per second.
	Bandwidth float32  `json:"bandwidth,omitempty"`
	Services  []string `json:"services"`
	// Established: the node reports that the session is up.
	Established bool `json:"established"`
}

// BGPFilter chooses sessions and routes; empty fields choose all.
type BGPFilter struct {
	Node, Peer string
	Service    model.ServiceKey // for routes
}

func (f *BGPFilter) admits(node, session string) bool {
	peer, _ := bgp.SplitName(session)
	return (f.Node == "" || f.Node == node) && (f.Peer == "" || f.Peer == peer)
}

// wanted is what one node wants of BGP. Passwords are of no interest here.
func (v *View) wanted(s *model.Snapshot, node model.NodeName, announcements []announce.Announcement) bgp.Desired {
	r := bgp.Resolver{Node: node, Known: v.gateways[node]} // only the node sees its default routes
	return bgp.Plan(r.Resolve(s, func() []bgp.Gateway { return nil }, nil), node, announcements, bgp.Inputs{Secret: noPassword})
}

func noPassword(string) (bgp.Password, error) { return "", nil }

// eachSession goes through the sessions that the plan wants.
func (v *View) eachSession(f BGPFilter, do func(model.NodeName, *bgp.Session, *bgp.Desired)) {
	for i := range v.snap.Nodes {
		node := v.snap.Nodes[i].Name
		if f.Node != "" && f.Node != string(node) {
			continue
		}
		w := v.wanted(&v.snap, node, announce.Plan(&v.snap, node).BGP)
		for j := range w.Sessions {
			if f.admits(string(node), w.Sessions[j].Peer) {
				do(node, &w.Sessions[j], &w)
			}
		}
	}
}

// checkBGP finds names that do not exist.
func (v *View) checkBGP(f BGPFilter) error {
	if f.Node != "" && !v.hasNode(f.Node) {
		return fmt.Errorf("there is no node %q", f.Node)
	}
	if f.Peer != "" && !slices.ContainsFunc(v.snap.Peers, func(p model.Peer) bool { return p.Name == f.Peer }) {
		return fmt.Errorf("there is no valid BGPPeer %q in namespace %s", f.Peer, v.cluster.Namespace)
	}
	if f.Service != (model.ServiceKey{}) {
		if _, ok := v.service(f.Service); !ok {
			return v.unserved(f.Service)
		}
	}
	return nil
}

// Sessions lists the sessions with routers, by node and peer.
func (v *View) Sessions(f BGPFilter) ([]Session, error) {
	if err := v.checkBGP(f); err != nil {
		return nil, err
	}
	out := []Session{}
	v.eachSession(f, func(node model.NodeName, s *bgp.Session, _ *bgp.Desired) { out = append(out, v.session(node, s)) })
	for _, o := range v.cluster.Sessions { // what is reported and not wanted
		node, peer := sessionNames(o)
		known := slices.ContainsFunc(out, func(s Session) bool { return s.Node == node && s.Peer == peer })
		if !known && f.admits(node, peer) {
			s := reported(o)
			s.Problem = "no BGPPeer asks for this session any more"
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Session) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Peer, b.Peer)) })
	return out, nil
}

func sessionNames(o *v1alpha1.BGPSession) (node, peer string) {
	return cmp.Or(o.Status.Node, o.Labels[api.LabelNode]), bgp.SessionName(cmp.Or(o.Status.Peer, o.Labels[api.LabelPeer]), o.Status.Gateway)
}

func reported(o *v1alpha1.BGPSession) Session {
	s := Session{
		Address: o.Status.PeerAddress, State: string(o.Status.State), Prefixes: int(o.Status.PrefixesSent),
		BFD: string(o.Status.BFDState), Problem: o.Status.LastError, Unsent: o.Status.UnsentFamilies,
	}
	if o.Status.State == v1alpha1.SessionEstablished {
		s.Problem, s.LastError = "", s.Problem
	}
	s.Node, s.Peer = sessionNames(o)
	if o.Status.Since != nil {
		s.Since = stamp(*o.Status.Since)
	}
	return s
}

// session joins what is wanted with what the node reports.
func (v *View) session(node model.NodeName, w *bgp.Session) Session {
	s := Session{Node: string(node), Peer: w.Peer}
	obj, down := v.sessions[[2]string{s.Node, s.Peer}], v.silent(node)
	switch {
	case obj != nil:
		s = reported(obj)
		if down != "" {
			s.Problem = down + ". This is its last report"
		}
	case down != "":
		s.Problem = down
	default:
		s.Problem = "the speaker has not reported the session yet"
	}
	if s.Address == "" && w.Key.Address.IsValid() {
		s.Address = w.Key.Address.String()
	}
	s.Wanted = len(w.Routes)
	return s
}

// Routes lists what nodes want routers to have, by node, peer and prefix.
func (v *View) Routes(f BGPFilter) ([]Route, error) {
	if err := v.checkBGP(f); err != nil {
		return nil, err
	}
	out := []Route{}
	v.eachSession(f, func(node model.NodeName, s *bgp.Session, w *bgp.Desired) {
		out = append(out, v.routes(node, s, w, f.Service)...)
	})
	slices.SortStableFunc(out, func(a, b Route) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Peer, b.Peer)) })
	return out, nil
}

func (v *View) routes(node model.NodeName, s *bgp.Session, w *bgp.Desired, of model.ServiceKey) []Route {
	var out []Route
	up := v.session(node, s).State == string(v1alpha1.SessionEstablished)
	services := servicesOf(s, w)
	for _, x := range s.Routes {
		if of != (model.ServiceKey{}) && !slices.Contains(services[x.Prefix], of) {
			continue
		}
		r := Route{
			Node: string(node), Peer: s.Peer, Prefix: x.Prefix, MED: x.MED,
			Communities: communities(x.Attributes), Bandwidth: x.Bandwidth, Established: up,
		}
		if s.Key.LocalAS == s.Key.PeerAS || s.Key.Dynamic == "internal" {
			r.LocalPref = x.LocalPref // others are not told (RFC 4271, section 5.1.5)
		} else {
			r.Prepend = x.Prepend
		}
		for _, key := range services[x.Prefix] {
			r.Services = append(r.Services, key.String())
		}
		out = append(out, r)
	}
	return out
}

// servicesOf returns for each route of a session the Services that have an address in it, sorted.
func servicesOf(s *bgp.Session, w *bgp.Desired) map[netip.Prefix][]model.ServiceKey {
	out, lengths := make(map[netip.Prefix][]model.ServiceKey, len(s.Routes)), map[int]bool{}
	for _, x := range s.Routes {
		lengths[x.Prefix.Bits()] = true
	}
	for _, sp := range w.Services {
		for _, ip := range sp.Addresses {
			for bits := range lengths { // each has a list of its own
				if prefix, err := ip.Prefix(bits); err == nil && slices.Contains(sp.Peers, s.Peer) {
					out[prefix] = append(out[prefix], sp.Service)
				}
			}
		}
	}
	for prefix, list := range out {
		out[prefix] = slices.Compact(list)
	}
	return out
}

func communities(a bgp.Attributes) []string {
	var out []string
	for _, c := range a.Communities {
		out = append(out, fmt.Sprintf("%d:%d", c>>16, c&0xffff))
	}
	for _, c := range a.Large {
		out = append(out, fmt.Sprintf("large:%d:%d:%d", c.Global, c.Local1, c.Local2))
	}
	return out
}

// PrintSessions writes the list as table, wide, json or yaml.
func PrintSessions(w io.Writer, list []Session, format string) error {
	return table[Session]{
		titles: []string{"NODE", "PEER", "ADDRESS", "STATE", "SINCE", "PREFIXES", "BFD", "PROBLEM", "LAST ERROR"}, wide: 1,
		cells: func(s *Session, _ int) []string {
			return []string{s.Node, s.Peer, s.Address, s.State, s.Since, fmt.Sprintf("%d/%d", s.Prefixes, s.Wanted), s.BFD, s.Problem, s.LastError}
		},
	}.print(w, format, list, map[string]any{"sessions": list})
}

// PrintRoutes writes the list as table, wide, json or yaml.
func PrintRoutes(w io.Writer, list []Route, format string) error {
	return table[Route]{
		titles: []string{"PREFIX", "NODE", "PEER", "SESSION", "LOCAL PREF", "COMMUNITIES", "SERVICES", "PREPEND", "MED"}, wide: 2,
		cells: func(r *Route, most int) []string {
			session, pref := "down", ""
			if r.Established {
				session = "up"
			}
			if r.LocalPref != 0 {
				pref = fmt.Sprint(r.LocalPref)
			}
			return []string{
				r.Prefix.String(), r.Node, r.Peer, session, pref, strings.Join(r.Communities, ","), short(r.Services, most),
				fmt.Sprint(r.Prepend), fmt.Sprint(r.MED),
			}
		},
	}.print(w, format, list, map[string]any{"routes": list})
}

// carries reports whether sessions with a peer carry the family of an address.
func (v *View) carries(peer string, a netip.Addr) bool {
	return slices.ContainsFunc(v.snap.Peers, func(p model.Peer) bool { return p.Name == peer && p.Carries(model.FamilyOf(a)) })
}
