// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// maxGateways limits the sessions of a node for one BGPPeer. Forged router advertisements can add any number of default
// routes.
const maxGateways = 8

// Gateway is the next hop of a default route.
type Gateway struct {
	Address   netip.Addr // without a zone
	Interface string
}

// String returns ADDRESS%INTERFACE.
func (g Gateway) String() string { return g.Address.String() + "%" + g.Interface }

// parseGateway is the reverse of Gateway.String. The Address is invalid if it cannot be parsed.
func parseGateway(text string) Gateway {
	address, iface, _ := strings.Cut(text, "%")
	ip, _ := netip.ParseAddr(address)
	return Gateway{Address: ip, Interface: iface}
}

// router returns the address to connect to, with a zone if it is an IPv6 link-local address.
func (g Gateway) router() netip.Addr {
	if g.Address.IsLinkLocalUnicast() {
		return g.Address.WithZone(g.Interface) // no effect on IPv4
	}
	return g.Address
}

// sameRouter reports whether a session with either gateway would connect to the same address.
func (g Gateway) sameRouter(other Gateway) bool { return g.router() == other.router() }

// replacedIn reports whether the route through g is gone, and another default route has its interface or its router.
func (g Gateway) replacedIn(routes []Gateway) bool {
	if slices.Contains(routes, g) {
		return false
	}
	return slices.ContainsFunc(routes, func(other Gateway) bool {
		return other.Interface == g.Interface || other.sameRouter(g)
	})
}

// SessionName returns the name of a BGPPeer's session with a default gateway, PEER/GATEWAY. If gateway is empty, it
// returns the name of the BGPPeer.
func SessionName(peer, gateway string) string { return strings.TrimSuffix(peer+"/"+gateway, "/") }

// SplitName is the reverse of SessionName.
func SplitName(session string) (peer, gateway string) {
	peer, gateway, _ = strings.Cut(session, "/")
	return peer, gateway
}

// Resolver fills in the parts of BGPPeers that depend on the node: its default gateways (spec.defaultGateways), and
// values from its labels and annotations (spec.fromNode). It remembers both, so that no session ends because a route or
// a label is missing or wrong. Remembered values must also be within the limits that the BGPPeer sets.
type Resolver struct {
	// Node is the node to resolve for.
	Node model.NodeName
	// Known are the names of the sessions with default gateways, as of the last Resolve. The caller may initialise it
	// from an earlier Resolver.
	Known []string

	lastValid map[nodeField]string // the last valid value of each field of spec.fromNode
}

// Resolve returns a copy of the snapshot with only the peers that select the node, each with a concrete address and AS
// numbers. A BGPPeer with spec.defaultGateways becomes one peer per gateway. routes returns the node's default routes,
// and is only called if a peer needs them. states are the current states of the sessions from the previous call.
func (r *Resolver) Resolve(s *model.Snapshot, routes func() []Gateway, states []SessionState) *model.Snapshot {
	node := s.Node(r.Node)
	if node == nil {
		return s
	}
	values := nodeValues{node: node, previous: r.lastValid, used: map[nodeField]string{}}
	result := resolution{advertisements: slices.Clone(s.BGPAdvertisements), known: []string{}}
	for i := range s.Peers {
		if !s.Peers[i].Selects(node) {
			continue
		}
		peer := values.fill(s.Peers[i])
		if len(peer.Gateways.Within) == 0 {
			result.peers = append(result.peers, peer)
			continue
		}
		r.expand(&result, peer, routes(), states)
	}
	result.admitCandidates()
	slices.SortFunc(result.peers, func(a, b model.Peer) int { return strings.Compare(a.Name, b.Name) })

	r.Known = result.known
	r.lastValid = values.used
	out := *s
	out.Peers = result.peers
	out.BGPAdvertisements = result.advertisements
	return &out
}

// resolution collects the result of one Resolve.
type resolution struct {
	peers          []model.Peer
	advertisements []model.BGPAdvertisement
	known          []string     // becomes Resolver.Known
	candidates     []model.Peer // sessions with gateways that are not in Resolver.Known yet
}

// expand adds one peer to the result for each gateway of a BGPPeer with spec.defaultGateways. If there is no gateway,
// it adds a single peer whose Problem says so.
func (r *Resolver) expand(result *resolution, peer model.Peer, routes []Gateway, states []SessionState) {
	gateways := r.gateways(&peer, routes, states)
	if len(gateways) == 0 {
		peer.Problem = fmt.Sprintf("this node has no default gateway that spec.defaultGateways allows (found %v): "+
			"change within or interfaces, or add a default route", routes[:min(len(routes), maxGateways)])
		result.peers = append(result.peers, peer)
		return
	}
	for _, g := range gateways {
		session := peer
		session.Name = SessionName(peer.Name, g.String())
		session.Address = g.router()
		if !slices.Contains(routes, g) {
			session.Notice = fmt.Sprintf("the default route through %s is gone; the session continues", g)
		}
		if slices.Contains(r.Known, session.Name) {
			result.peers = append(result.peers, session)
			result.known = append(result.known, session.Name)
		} else {
			result.candidates = append(result.candidates, session)
		}
		result.addToAdvertisements(peer.Name, session.Name)
	}
}

// admitCandidates adds the sessions with new gateways to the peers. If another peer already connects to the same
// router, the new session gets a Problem, which keeps it from connecting and displacing the other. In a new speaker
// Pod, every gateway is new, so the oldest BGPPeer wins.
func (res *resolution) admitCandidates() {
	slices.SortStableFunc(res.candidates, func(a, b model.Peer) int { return a.Created.Compare(b.Created) })
	for _, session := range res.candidates {
		if other := conflictingPeer(res.peers, &session); other != "" {
			session.Problem = fmt.Sprintf(
				"BGPPeer %q already holds this node's session with %s: delete that BGPPeer to switch over",
				other, session.Address)
		} else {
			res.known = append(res.known, session.Name)
		}
		res.peers = append(res.peers, session)
	}
}

// addToAdvertisements adds a session to the advertisements that name its BGPPeer.
func (res *resolution) addToAdvertisements(peer, session string) {
	for i := range res.advertisements {
		ad := &res.advertisements[i]
		if slices.Contains(ad.Peers, peer) {
			ad.Peers = append(slices.Clone(ad.Peers), session)
		}
	}
}

// conflictingPeer returns the name of a BGPPeer that would make the same connection as a session, or "". A router
// accepts only one of the two.
func conflictingPeer(peers []model.Peer, session *model.Peer) string {
	for i := range peers {
		if sameRouter(&peers[i], session) && !distinctSources(&peers[i], session) {
			name, _ := SplitName(peers[i].Name)
			return name
		}
	}
	return ""
}

// sameRouter reports whether a peer connects to the router of a session with a gateway.
func sameRouter(peer, session *model.Peer) bool {
	if peer.Port != session.Port || peer.VRF != session.VRF {
		return false
	}
	unnumberedOnSameLink := peer.Interface != "" && peer.Interface == session.Address.Zone()
	return peer.Address == session.Address || unnumberedOnSameLink
}

// distinctSources reports whether two peers are certain to connect from different addresses. For a peer without a
// source address, the kernel may choose that of the other one.
func distinctSources(a, b *model.Peer) bool {
	return a.SourceAddress.IsValid() && b.SourceAddress.IsValid() && a.SourceAddress != b.SourceAddress
}

// gateways returns the gateways that a peer has sessions with. Known gateways come first, so a new route never
// displaces a session.
//
// A gateway that the BGPPeer still allows is only forgotten once its route is gone, its session is down, and another
// route has replaced it. This way, a failed uplink shows up as a session that is down, instead of silently
// disappearing.
func (r *Resolver) gateways(peer *model.Peer, routes []Gateway, states []SessionState) []Gateway {
	routes = slices.DeleteFunc(slices.Clone(routes), func(g Gateway) bool { return !allowsGateway(peer, g) })
	var out []Gateway
	for _, session := range r.Known {
		name, gateway := SplitName(session)
		g := parseGateway(gateway)
		if name != peer.Name || !allowsGateway(peer, g) {
			continue
		}
		if isDown(states, session) && g.replacedIn(routes) {
			continue
		}
		out = append(out, g)
	}
	for _, g := range routes {
		if len(out) < maxGateways && !slices.ContainsFunc(out, g.sameRouter) {
			out = append(out, g)
		}
	}
	return out
}

// allowsGateway reports whether spec.defaultGateways of a peer allows a gateway. It allows none without an address.
func allowsGateway(peer *model.Peer, g Gateway) bool {
	interfaces := peer.Gateways.Interfaces
	if len(interfaces) > 0 && !slices.Contains(interfaces, g.Interface) {
		return false
	}
	return within(peer.Gateways.Within, g.Address)
}

// isDown reports whether the session of that name has failed, and waits for its next attempt.
func isDown(states []SessionState, session string) bool {
	return slices.ContainsFunc(states, func(s SessionState) bool { return s.Peer == session && s.State == Active })
}

// within reports whether one of the subnets contains an address.
func within(subnets []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(subnets, func(p netip.Prefix) bool { return p.Contains(a) })
}
