// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// maxGateways limits the sessions of a node for one BGPPeer. Forged router advertisements can add any number of default routes.
const maxGateways = 8

// Gateway is the next hop of a default route.
type Gateway struct {
	Address   netip.Addr // without a zone
	Interface string
}

// String returns ADDRESS%INTERFACE.
func (g Gateway) String() string { return g.Address.String() + "%" + g.Interface }

// router returns the address to connect to.
func (g Gateway) router() netip.Addr {
	if g.Address.IsLinkLocalUnicast() {
		return g.Address.WithZone(g.Interface) // IPv4 has no zones
	}
	return g.Address
}

// SessionName is the name of the session of a BGPPeer with a default gateway. Without a gateway, it is the name of the BGPPeer.
func SessionName(peer, gateway string) string { return strings.TrimSuffix(peer+"/"+gateway, "/") }

// SplitName is the reverse of SessionName.
func SplitName(session string) (peer, gateway string) {
	peer, gateway, _ = strings.Cut(session, "/")
	return peer, gateway
}

// Resolver fills in what BGPPeers leave to a node: its default gateways, and values of its labels and annotations. It remembers
// both, so that no session ends because a route or a label is gone, or is wrong. The limits of the BGPPeer also apply to its memory.
type Resolver struct {
	Node model.NodeName
	// Known are the names of the sessions with default gateways. The caller may set those of an earlier Resolver.
	Known []string

	good map[[2]string]string // the last good value, by BGPPeer and field
}

// Resolve returns a snapshot in which the peers of the node are plain ones. It calls routes only if a peer needs the default gateways.
// The states say what has become of the last result.
func (r *Resolver) Resolve(s *model.Snapshot, routes func() []Gateway, states []SessionState) *model.Snapshot {
	at, ok := slices.BinarySearchFunc(s.Nodes, r.Node, func(n model.Node, want model.NodeName) int { return cmp.Compare(n.Name, want) })
	if !ok {
		return s
	}
	out, known, good := *s, []string{}, map[[2]string]string{}
	out.Peers, out.BGPAdvertisements = nil, slices.Clone(s.BGPAdvertisements)
	var fresh []model.Peer // sessions with gateways that are not known yet
	for i := range s.Peers {
		if !s.Peers[i].Selects(&s.Nodes[at]) {
			continue
		}
		peer := r.fill(s.Peers[i], &s.Nodes[at], good)
		if len(peer.Gateways.Within) == 0 {
			out.Peers = append(out.Peers, peer)
			continue
		}
		gateways := r.gateways(&peer, routes(), states)
		for _, g := range gateways {
			one := peer
			one.Name, one.Address = SessionName(peer.Name, g.String()), g.router()
			if !slices.Contains(routes(), g) {
				one.Notice = fmt.Sprintf("the default route through %s is gone; the session goes on", g)
			}
			if slices.Contains(r.Known, one.Name) {
				out.Peers, known = append(out.Peers, one), append(known, one.Name)
			} else {
				fresh = append(fresh, one)
			}
			include(out.BGPAdvertisements, peer.Name, one.Name)
		}
		if len(gateways) == 0 { // a session that says what is wrong
			peer.Problem = fmt.Sprintf("this node has no default gateway that spec.defaultGateways allows, it has %v: correct within or interfaces, or add a default route",
				routes()[:min(len(routes()), maxGateways)])
			out.Peers = append(out.Peers, peer)
		}
	}
	slices.SortStableFunc(fresh, func(a, b model.Peer) int { return a.Created.Compare(b.Created) }) // a new Pod knows none
	for _, one := range fresh {
		if other := rival(out.Peers, &one); other != "" {
			one.Problem = fmt.Sprintf("BGPPeer %q has the session of this node with %s: delete that one when you are ready", other, one.Address)
		} else {
			known = append(known, one.Name)
		}
		out.Peers = append(out.Peers, one)
	}
	slices.SortFunc(out.Peers, func(a, b model.Peer) int { return strings.Compare(a.Name, b.Name) })
	r.Known, r.good = known, good
	return &out
}

// rival returns the name of another BGPPeer with the router of a session, if there is one. A router takes only one of the two.
// For a peer without a source address, the kernel may choose that of the other one.
func rival(peers []model.Peer, session *model.Peer) string {
	for i := range peers {
		p := &peers[i]
		twoSources := p.SourceAddress.IsValid() && session.SourceAddress.IsValid() && p.SourceAddress != session.SourceAddress
		same := p.Address == session.Address || p.Interface != "" && p.Interface == session.Address.Zone()
		if same && p.Port == session.Port && p.VRF == session.VRF && !twoSources {
			name, _ := SplitName(p.Name)
			return name
		}
	}
	return ""
}

// include adds a session to the advertisements that name its BGPPeer.
func include(ads []model.BGPAdvertisement, peer, session string) {
	for i := range ads {
		if slices.Contains(ads[i].Peers, peer) {
			ads[i].Peers = append(slices.Clone(ads[i].Peers), session)
		}
	}
}

// gateways returns those that a peer has sessions with. The known ones come first, so a new route never displaces a session.
//
// A gateway is forgotten when all of this is true: its route is gone, its session is down, and another route has taken its place.
// Until then, the session of a broken uplink shows that it is broken.
func (r *Resolver) gateways(peer *model.Peer, routes []Gateway, states []SessionState) (out []Gateway) {
	forbidden := func(g Gateway) bool {
		return !within(peer.Gateways.Within, g.Address) || len(peer.Gateways.Interfaces) > 0 && !slices.Contains(peer.Gateways.Interfaces, g.Interface)
	}
	routes = slices.DeleteFunc(slices.Clone(routes), forbidden)
	for _, session := range r.Known {
		name, gateway := SplitName(session)
		address, link, _ := strings.Cut(gateway, "%")
		ip, _ := netip.ParseAddr(address) // an invalid one is forbidden
		g := Gateway{ip, link}
		down := slices.ContainsFunc(states, func(s SessionState) bool { return s.Peer == session && s.State == Active })
		replaced := !slices.Contains(routes, g) && slices.ContainsFunc(routes, func(o Gateway) bool { return o.Interface == link || o.router() == g.router() })
		if name == peer.Name && !forbidden(g) && !(down && replaced) {
			out = append(out, g)
		}
	}
	for _, g := range routes {
		if len(out) < maxGateways && !slices.ContainsFunc(out, func(o Gateway) bool { return o.router() == g.router() }) {
			out = append(out, g)
		}
	}
	return out
}

// fill returns the peer with the values that the node gives. It notes in good those that it has used.
func (r *Resolver) fill(peer model.Peer, node *model.Node, good map[[2]string]string) model.Peer {
	take := func(field string, v model.NodeValue, limits string, use func(string) bool) {
		text, key := cmp.Or(node.Annotations[v.Key], node.Labels[v.Key]), [2]string{peer.Name, field}
		wrong := fmt.Sprintf("%s of this node is %.64q, but spec.fromNode.%s allows only %s: correct one of the two", v.Key, text, field, limits)
		if text == "" {
			wrong = fmt.Sprintf("this node has no label %s for spec.fromNode.%s: set it (an annotation must begin with heraldlb.io/)", v.Key, field)
		}
		switch {
		case use(text):
			good[key] = text
		case use(r.good[key]):
			good[key], peer.Notice = r.good[key], wrong+"; the session goes on with "+r.good[key]
		default:
			peer.Problem = cmp.Or(peer.Problem, wrong)
		}
	}
	address := func(field string, v model.NodeValue, to *netip.Addr) {
		if v.Key != "" {
			take(field, v, fmt.Sprint("addresses in ", v.Within), func(text string) bool {
				a, _ := netip.ParseAddr(text)
				return within(v.Within, a) && set(to, a)
			})
		}
	}
	number := func(field string, v model.NodeValue, to *uint32) {
		if v.Key != "" {
			take(field, v, fmt.Sprintf("%d to %d", v.Min, v.Max), func(text string) bool {
				n, err := strconv.ParseUint(text, 10, 32)
				return err == nil && v.Min <= uint32(n) && uint32(n) <= v.Max && set(to, uint32(n))
			})
		}
	}
	address("peerAddress", peer.FromNode.Address, &peer.Address)
	address("sourceAddress", peer.FromNode.SourceAddress, &peer.SourceAddress)
	number("myASN", peer.FromNode.MyASN, &peer.MyASN)
	number("peerASN", peer.FromNode.PeerASN, &peer.PeerASN)
	return peer
}

func set[T any](to *T, value T) bool {
	*to = value
	return true
}

func within(networks []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(a) })
}
