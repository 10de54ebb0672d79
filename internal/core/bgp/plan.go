// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/core/table"
)

// bytesPerEndpoint is the bandwidth that one endpoint stands for: 1 Mbit/s, in the unit of the link bandwidth
// community. Only proportions matter, and routers show it as a round number.
const bytesPerEndpoint = 125_000

// Inputs is what Plan needs besides the snapshot of the cluster.
type Inputs struct {
	// Secret returns the password in the Secret of that name, or an error for users.
	Secret func(name string) (Password, error)
	// Previous are the sessions of the previous plan.
	Previous []Session
	// NoBFD disables BFD for all peers.
	NoBFD bool
	// ShuttingDown names the sessions whose routers are asked to prefer other nodes (graceful shutdown, RFC 8326).
	ShuttingDown []string
	// ControlPlane is announced in addition to the Services.
	ControlPlane ControlPlane
}

// ControlPlane holds the control-plane VIPs that this node serves, and the addresses of the routers that get them.
type ControlPlane struct{ Addresses, Routers []netip.Addr }

// Plan returns the desired BGP state of node self: a session for each peer that selects it, with the routes for the
// announcements (announce.Result.BGP). It is empty if the snapshot does not have the node.
func Plan(s *model.Snapshot, self model.NodeName, announcements []announce.Announcement, in Inputs) Desired {
	node := s.Node(self)
	if node == nil {
		return Desired{}
	}
	p := planner{snapshot: s, node: node, announcements: announcements, in: in}
	var desired Desired
	for i := range s.Peers {
		if peer := &s.Peers[i]; peer.Selects(node) {
			desired.Sessions = append(desired.Sessions, p.session(peer))
		}
	}
	desired.Services = p.services(desired.Sessions)
	return desired
}

// planner holds the arguments of one Plan.
type planner struct {
	snapshot      *model.Snapshot
	node          *model.Node
	announcements []announce.Announcement
	in            Inputs
}

// session returns the desired session with a peer.
func (p *planner) session(peer *model.Peer) Session {
	out := Session{
		Peer:     peer.Name,
		Key:      p.key(peer),
		Timers:   Timers{Hold: peer.HoldTime, Keepalive: peer.KeepaliveTime, Connect: peer.ConnectTime},
		MultiHop: peer.EBGPMultiHop,
		Problem:  peer.Problem,
		Notice:   peer.Notice,
		NextHop4: firstOf(p.node.Addresses, model.IPv4),
		NextHop6: firstOf(p.node.Addresses, model.IPv6),
		Outdated: p.snapshot.Outdated,
	}
	if peer.PasswordSecret != "" {
		p.useSecret(&out, peer.PasswordSecret)
	}
	if peer.PasswordRejected {
		// The password comes from a spec that is invalid, possibly in an unrelated field. Only a new session uses it.
		p.keepConnection(&out)
	}
	if out.Key.GracefulRestart {
		out.Timers.Restart = cmp.Or(peer.RestartTime, DefaultRestart)
	}
	if peer.BFDProfile != "" && !p.in.NoBFD {
		p.useBFD(&out, peer.BFDProfile)
	}
	out.Routes = p.routesFor(&out)
	return out
}

// useSecret gives a session the password from the Secret of that name. While the Secret is unusable, an existing
// session continues unchanged, and a new one gets a Problem, which keeps it from connecting.
func (p *planner) useSecret(out *Session, name string) {
	password, err := p.in.Secret(name)
	if err == nil {
		out.Key.Password = password
		return
	}
	if kept := p.keepConnection(out); !kept {
		out.Problem = err.Error()
		return
	}
	out.Notice = err.Error() + "; the session continues with its previous settings"
}

// keepConnection gives a session its previous Key, so that it is not reset. It reports false if the previous plan did
// not connect to the peer.
func (p *planner) keepConnection(out *Session) bool {
	i := slices.IndexFunc(p.in.Previous, func(s Session) bool { return s.Peer == out.Peer && s.Problem == "" })
	if i >= 0 {
		out.Key = p.in.Previous[i].Key
	}
	return i >= 0
}

// useBFD gives a session the BFD profile of that name. If the profile is missing, BFD uses values that work with most
// routers. Deleting a profile must not end the session: the user may be about to create it again.
func (p *planner) useBFD(out *Session, profile string) {
	i := slices.IndexFunc(p.snapshot.BFDProfiles, func(b model.BFDProfile) bool { return b.Name == profile })
	if i >= 0 {
		out.BFD = &p.snapshot.BFDProfiles[i]
		return
	}
	const interval = 300 * time.Millisecond
	out.BFD = &model.BFDProfile{
		Name:             profile,
		ReceiveInterval:  interval,
		TransmitInterval: interval,
		DetectMultiplier: 10,
		MinimumTTL:       1,
	}
	out.Notice = fmt.Sprintf("the BFDProfile %q does not exist: create it; until then, BFD uses 10 x 300 ms", profile)
}

// key returns the Key of the session with a peer, without a password from a Secret. A change of the Key resets the
// session.
func (p *planner) key(peer *model.Peer) Key {
	k := Key{
		Endpoint: Endpoint{
			Address:   peer.Address,
			Interface: peer.Interface,
			Port:      peer.Port,
			Source:    peer.SourceAddress,
			Device:    peer.VRF,
			Password:  Password(peer.Password),
		},
		LocalAS:         peer.MyASN,
		PeerAS:          peer.PeerASN,
		Dynamic:         peer.DynamicASN,
		RouterID:        peer.RouterID,
		V4:              peer.Carries(model.IPv4),
		V6:              peer.Carries(model.IPv6),
		GracefulRestart: peer.GracefulRestart,
	}
	if peer.LocalASN != 0 {
		k.LocalAS = peer.LocalASN
	}
	if !k.RouterID.IsValid() {
		k.RouterID = p.routerID()
	}
	return k
}

// routerID returns the default router ID: the node's first IPv4 address, or else a hash of its name (RFC 6286: it need
// not be an address).
func (p *planner) routerID() netip.Addr {
	if a := firstOf(p.node.Addresses, model.IPv4); a.IsValid() {
		return a
	}
	sum := sha256.Sum256([]byte(p.node.Name))
	sum[0] = 1 + sum[0]%126 // some routers accept only IDs that look like unicast addresses
	return netip.AddrFrom4([4]byte(sum[:4]))
}

// firstOf returns the first valid address of a family, or the invalid address.
func firstOf(list []netip.Addr, f model.Family) netip.Addr {
	for _, a := range list {
		if a.IsValid() && model.FamilyOf(a) == f {
			return a
		}
	}
	return netip.Addr{}
}

// advertisement returns the BGPAdvertisement that an announcement comes from.
func (p *planner) advertisement(a announce.Announcement) *model.BGPAdvertisement {
	return &p.snapshot.BGPAdvertisements[a.Advertisement]
}

// advertises reports whether a session gets a route for an announcement.
func (p *planner) advertises(s *Session, a announce.Announcement) bool {
	return p.advertisement(a).SelectsPeer(s.Peer) && s.Key.carries(a.Address)
}

// carries reports whether the session is configured for the family of an IP.
func (k *Key) carries(ip netip.Addr) bool {
	if ip.Is4() {
		return k.V4
	}
	return ip.Is6() && k.V6
}

// routesFor returns the routes of a session, sorted by prefix.
func (p *planner) routesFor(s *Session) []Route {
	sources := make(map[netip.Prefix][]announce.Announcement, len(p.announcements))
	for _, a := range p.announcements {
		if p.advertises(s, a) {
			prefix := p.advertisement(a).Aggregate(a.Address)
			sources[prefix] = append(sources[prefix], a)
		}
	}
	for _, prefix := range p.controlPlanePrefixes(s) {
		if _, ok := sources[prefix]; !ok {
			sources[prefix] = nil // no advertisement, so default attributes
		}
	}
	shuttingDown := slices.Contains(p.in.ShuttingDown, s.Peer)
	routes := make([]Route, 0, len(sources))
	for _, prefix := range slices.SortedFunc(maps.Keys(sources), netip.Prefix.Compare) {
		route := Route{Prefix: prefix, Attributes: p.attributes(sources[prefix], shuttingDown)}
		if prefix.IsSingleIP() && len(sources[prefix]) > 0 { // one IP must not steer the others of an aggregate
			route.depreference(slices.MinFunc(sources[prefix], compareMissing).Missing)
		}
		routes = append(routes, route)
	}
	return routes
}

// compareMissing orders the announcements of one IP. They differ while a route for terminating Pods is kept.
func compareMissing(a, b announce.Announcement) int { return cmp.Compare(a.Missing, b.Missing) }

// depreference makes routers prefer the nodes that serve more of the Services on a shared IP. The MED gives the exact
// order, but is compared only within one AS (RFC 4271, section 9.1.2.2). The AS path works between them too, and is
// longer the older the first missing Service is.
func (a *Attributes) depreference(missing announce.Missing) {
	a.Prepend += uint8(bits.Len8(uint8(missing)))
	a.MED += min(uint32(missing), math.MaxUint32-a.MED)
}

// controlPlanePrefixes returns the host routes to the control-plane VIPs that a session gets.
func (p *planner) controlPlanePrefixes(s *Session) []netip.Prefix {
	if !slices.Contains(p.in.ControlPlane.Routers, s.Key.Address) {
		return nil
	}
	var prefixes []netip.Prefix
	for _, vip := range p.in.ControlPlane.Addresses {
		if s.Key.carries(vip) {
			prefixes = append(prefixes, netip.PrefixFrom(vip, vip.BitLen()))
		}
	}
	return prefixes
}

// attributes merges the path attributes of all announcements for one prefix.
func (p *planner) attributes(sources []announce.Announcement, shuttingDown bool) Attributes {
	var out Attributes
	merged := map[int]bool{} // by index of the advertisement
	endpoints := map[netip.Addr]int{}
	for _, a := range sources {
		ad := p.advertisement(a)
		if !merged[a.Advertisement] {
			merged[a.Advertisement] = true
			out.LocalPref = max(out.LocalPref, ad.LocalPref)
			out.Prepend = max(out.Prepend, ad.Prepend)
			out.MED = max(out.MED, ad.MED)
			out.Communities = append(out.Communities, ad.Communities...)
			out.Large = append(out.Large, ad.LargeCommunities...)
		}
		if ad.WeightByEndpoints && a.Endpoints > endpoints[a.Address] {
			// Services that share an IP have the same number, so count each IP only once.
			out.Bandwidth += float32(a.Endpoints-endpoints[a.Address]) * bytesPerEndpoint
			endpoints[a.Address] = a.Endpoints
		}
	}
	if shuttingDown {
		out.LocalPref = 0
		out.Communities = append(out.Communities, GracefulShutdown)
	}
	out.Communities = limitCommunities(out.Communities)
	slices.SortFunc(out.Large, model.LargeCommunity.Compare)
	out.Large = slices.Compact(out.Large)
	out.Large = out.Large[:min(len(out.Large), maxLarge)]
	return out
}

// services returns which of the sessions get routes for which Service.
func (p *planner) services(sessions []Session) Services {
	out := map[model.ServiceKey]*ServicePeers{}
	for _, a := range p.announcements {
		if out[a.Service] == nil {
			out[a.Service] = &ServicePeers{Service: a.Service}
		}
		p.addAnnouncement(out[a.Service], a, sessions)
	}
	for _, sp := range out { // in any order
		sp.normalize()
	}
	return table.Of(out)
}

// addAnnouncement adds the IP of an announcement to its Service, with the sessions that get a route for it.
func (p *planner) addAnnouncement(sp *ServicePeers, a announce.Announcement, sessions []Session) {
	carried := false
	for i := range sessions {
		if p.advertises(&sessions[i], a) {
			sp.Peers = append(sp.Peers, sessions[i].Peer)
			carried = true
		}
	}
	if carried {
		sp.Addresses = append(sp.Addresses, a.Address)
	} else {
		sp.Uncarried = append(sp.Uncarried, a.Address)
	}
}

// normalize sorts the lists and removes duplicates. An IP is not Uncarried if any advertisement has a session for it.
func (sp *ServicePeers) normalize() {
	sp.Addresses = sorted.SetFunc(sp.Addresses, netip.Addr.Compare)
	sp.Uncarried = sorted.SetFunc(sp.Uncarried, netip.Addr.Compare)
	sp.Uncarried = slices.DeleteFunc(sp.Uncarried, func(ip netip.Addr) bool {
		return slices.Contains(sp.Addresses, ip)
	})
	sp.Peers = sorted.Set(sp.Peers)
}
