// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// bytesPerEndpoint is the bandwidth that one endpoint stands for: 1 Mbit/s, in
// the unit of the link bandwidth community. Only proportions matter, and
// routers show it as a round number.
const bytesPerEndpoint = 125_000

// One UPDATE has to hold all communities of a route, beside room for prefixes.
const (
	maxCommunities = 250
	maxLarge       = 200
)

// Inputs is what a plan needs beside the cluster.
type Inputs struct {
	// Secret returns the password in a Secret, or why there is none. With both, the password is the last one that the Secret
	// had.
	Secret func(name string) (Password, error)
	// NoBFD turns BFD off.
	NoBFD bool
	// Draining asks routers to prefer other nodes (RFC 8326), unless they keep the routes while the speaker restarts (RFC 4724).
	Draining bool
	// ControlPlane is announced beside the Services.
	ControlPlane ControlPlane
}

// ControlPlane has the addresses of the API server on this node, and the routers that get them.
type ControlPlane struct{ Addresses, Routers []netip.Addr }

// Plan says what node self wants of BGP: a session for each peer that selects
// it, with the routes that announcements (announce.Result.BGP) amount to.
func Plan(s *model.Snapshot, self model.NodeName, announcements []announce.Announcement, in Inputs) Desired {
	i, ok := slices.BinarySearchFunc(s.Nodes, self, func(n model.Node, want model.NodeName) int { return cmp.Compare(n.Name, want) })
	if !ok {
		return Desired{}
	}
	p := planner{s: s, node: &s.Nodes[i], announcements: announcements, in: in}
	var w Desired
	for i := range s.Peers {
		if peer := &s.Peers[i]; peer.Selects(p.node) {
			w.Sessions = append(w.Sessions, p.session(peer))
		}
	}
	w.Services = p.services(w.Sessions)
	return w
}

type planner struct {
	s             *model.Snapshot
	node          *model.Node
	announcements []announce.Announcement
	in            Inputs
}

func (p *planner) session(peer *model.Peer) Session {
	out := Session{Peer: peer.Name, Key: p.key(peer), MultiHop: peer.EBGPMultiHop, Timers: Timers{Hold: peer.HoldTime, Keepalive: peer.KeepaliveTime, Connect: peer.ConnectTime}}
	out.Key.Password, out.Problem, out.Notice = Password(peer.Password), peer.Problem, peer.Notice
	if peer.PasswordSecret != "" {
		password, err := p.in.Secret(peer.PasswordSecret)
		switch {
		case err != nil && password == "":
			out.Problem = err.Error()
		case err != nil:
			out.Notice = err.Error() + "; the session goes on with the last password"
		}
		out.Key.Password = password
	}
	if peer.BFDProfile != "" && !p.in.NoBFD {
		p.useBFD(&out, peer.BFDProfile)
	}
	out.NextHop4 = firstOf(p.node.Addresses, model.IPv4)
	out.NextHop6 = firstOf(p.node.Addresses, model.IPv6)
	out.Routes = p.routesFor(&out)
	return out
}

// useBFD gives a session the profile of that name. If the profile is missing, BFD uses values that suit
// most routers. Deleting a profile must not end the session: the user may be about to create it again.
func (p *planner) useBFD(out *Session, profile string) {
	i := slices.IndexFunc(p.s.BFDProfiles, func(b model.BFDProfile) bool { return b.Name == profile })
	if i >= 0 {
		out.BFD = &p.s.BFDProfiles[i]
		return
	}
	const interval = 300 * time.Millisecond
	out.BFD = &model.BFDProfile{Name: profile, ReceiveInterval: interval, TransmitInterval: interval, DetectMultiplier: 10, MinimumTTL: 1}
	out.Notice = fmt.Sprintf("the BFDProfile %q does not exist: create it; until then, BFD uses 10 x 300 ms", profile)
}

func (p *planner) key(peer *model.Peer) Key {
	k := Key{
		Endpoint: Endpoint{Address: peer.Address, Interface: peer.Interface, Port: peer.Port, Source: peer.SourceAddress, Device: peer.VRF},
		LocalAS:  peer.MyASN, PeerAS: peer.PeerASN, Dynamic: peer.DynamicASN,
		RouterID: peer.RouterID, GracefulRestart: peer.GracefulRestart,
		V4: peer.Carries(model.IPv4), V6: peer.Carries(model.IPv6),
	}
	if peer.LocalASN != 0 {
		k.LocalAS = peer.LocalASN
	}
	if !k.RouterID.IsValid() {
		k.RouterID = p.routerID()
	}
	return k
}

// routerID is the node's first IPv4 address, or four bytes that stay the same
// as long as the node has its name (RFC 6286: it need not be an address).
func (p *planner) routerID() netip.Addr {
	if a := firstOf(p.node.Addresses, model.IPv4); a.IsValid() {
		return a
	}
	sum := sha256.Sum256([]byte(p.node.Name))
	sum[0] |= 1 // never 0.0.0.0
	return netip.AddrFrom4([4]byte(sum[:4]))
}

func firstOf(list []netip.Addr, f model.Family) netip.Addr {
	for _, a := range list {
		if a.IsValid() && model.FamilyOf(a) == f {
			return a
		}
	}
	return netip.Addr{}
}

// takes reports whether a router gets a route for an announcement.
func (p *planner) takes(s *Session, a announce.Announcement) bool {
	peers := p.s.BGPAdvertisements[a.Advertisement].Peers
	return (len(peers) == 0 || slices.Contains(peers, s.Peer)) && s.Key.carries(a.Address)
}

func (k *Key) carries(a netip.Addr) bool { return a.Is4() && k.V4 || a.Is6() && k.V6 }

// routesFor returns the routes of a session.
func (p *planner) routesFor(s *Session) []Route {
	sources := make(map[netip.Prefix][]announce.Announcement, len(p.announcements))
	for _, a := range p.announcements {
		if p.takes(s, a) {
			prefix := aggregate(a.Address, &p.s.BGPAdvertisements[a.Advertisement])
			sources[prefix] = append(sources[prefix], a)
		}
	}
	for _, a := range p.in.ControlPlane.Addresses {
		if prefix := netip.PrefixFrom(a, a.BitLen()); sources[prefix] == nil && s.Key.carries(a) && slices.Contains(p.in.ControlPlane.Routers, s.Key.Address) {
			sources[prefix] = nil
		}
	}
	list := make([]Route, 0, len(sources))
	for _, prefix := range slices.SortedFunc(maps.Keys(sources), netip.Prefix.Compare) {
		list = append(list, Route{Prefix: prefix, Attributes: p.attributes(sources[prefix], p.in.Draining && !s.Key.GracefulRestart)})
	}
	return list
}

// aggregate returns the prefix that an advertisement announces for an address.
func aggregate(a netip.Addr, ad *model.BGPAdvertisement) netip.Prefix {
	bits := ad.AggregationLengthV6
	if a.Is4() {
		bits = ad.AggregationLength
	}
	return netip.PrefixFrom(a, bits).Masked()
}

// attributes returns what all advertisements together say about a prefix.
func (p *planner) attributes(sources []announce.Announcement, draining bool) Attributes {
	var out Attributes
	seen := map[int]bool{} // advertisements
	endpoints := map[netip.Addr]int{}
	for _, a := range sources {
		ad := &p.s.BGPAdvertisements[a.Advertisement]
		if !seen[a.Advertisement] {
			seen[a.Advertisement] = true
			// Those for all Services cannot differ here: see snapshot.conflicts.
			out.LocalPref = max(out.LocalPref, ad.LocalPref)
			out.Prepend, out.MED = max(out.Prepend, ad.Prepend), max(out.MED, ad.MED)
			out.Communities = append(out.Communities, ad.Communities...)
			out.Large = append(out.Large, ad.LargeCommunities...)
		}
		if ad.WeightByEndpoints && a.Endpoints > endpoints[a.Address] {
			// Services that share an address have the same endpoints.
			out.Bandwidth += float32(a.Endpoints-endpoints[a.Address]) * bytesPerEndpoint
			endpoints[a.Address] = a.Endpoints
		}
	}
	if draining {
		out.LocalPref = 0
		out.Communities = append(out.Communities, GracefulShutdown)
	}
	slices.Sort(out.Communities)
	out.Communities = slices.Compact(out.Communities)
	out.Communities = out.Communities[:min(len(out.Communities), maxCommunities)]
	slices.SortFunc(out.Large, compareLarge)
	out.Large = slices.Compact(out.Large)
	out.Large = out.Large[:min(len(out.Large), maxLarge)]
	return out
}

// sorted sorts addresses in place, and drops those that are there already.
func sorted(list []netip.Addr) []netip.Addr {
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// services says which peers get routes for which Service.
func (p *planner) services(sessions []Session) []ServicePeers {
	out := slices.Grow([]ServicePeers(nil), len(p.announcements))
	for _, a := range p.announcements { // those of a Service are neighbours
		if len(out) == 0 || out[len(out)-1].Service != a.Service {
			out = append(out, ServicePeers{Service: a.Service})
		}
		sp, carried := &out[len(out)-1], false
		for i := range sessions {
			if p.takes(&sessions[i], a) {
				sp.Peers, carried = append(sp.Peers, sessions[i].Peer), true
			}
		}
		if carried {
			sp.Addresses = append(sp.Addresses, a.Address)
		} else {
			sp.Uncarried = append(sp.Uncarried, a.Address)
		}
	}
	for i := range out {
		sp := &out[i]
		sp.Addresses, sp.Uncarried = sorted(sp.Addresses), sorted(sp.Uncarried)
		// Another advertisement may have a session for it.
		sp.Uncarried = slices.DeleteFunc(sp.Uncarried, func(a netip.Addr) bool { return slices.Contains(sp.Addresses, a) })
		slices.Sort(sp.Peers)
		sp.Peers = slices.Compact(sp.Peers)
	}
	slices.SortFunc(out, func(a, b ServicePeers) int { return a.Service.Compare(b.Service) })
	return out
}
