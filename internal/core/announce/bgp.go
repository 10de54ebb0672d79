// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Announcement is a VIP that Result.Self announces with BGP, for one Service and one advertisement. A VIP that several
// advertisements cover, or that several Services share, has several.
type Announcement struct {
	Service model.ServiceKey
	Address netip.Addr
	// Advertisement is an index in the snapshot's BGPAdvertisements.
	Advertisement int
	// Endpoints is the number of serving endpoints on the node, of the Service that determines the IP's nodes. It is 0
	// unless externalTrafficPolicy is Local, because only then the node's capacity depends on them.
	Endpoints int
	// HealthPort is the Service's healthCheckNodePort, where kube-proxy reports whether it serves these endpoints. It
	// is 0 if the Service has none.
	HealthPort uint16
	// Missing is not 0 if the node cannot serve some of the Services that share the IP. Routers should prefer others.
	Missing Missing `json:",omitempty"`
	// Ranked means that Missing may differ between the nodes that advertise the IP.
	Ranked bool `json:",omitempty"`
	// RivalBits is the length of the longest aggregate that draws traffic for the IP to a node that cannot serve it. It
	// is 0 if there is none.
	RivalBits int `json:",omitempty"`
}

// planBGP fills in r.BGP and r.TerminatingBGP. Unlike with ARP, any number of nodes may announce a VIP, so no node
// depends on another.
func (r *Result) planBGP(services []*model.Service) {
	ads := r.BGPAdvertisementsOn(r.Self)
	if len(ads) == 0 {
		return
	}
	r.BGP = make([]Announcement, 0, len(services))
	for _, svc := range services {
		if servesOn(svc, r.Self) {
			r.BGP = r.appendAnnouncements(r.BGP, svc, r.Self, ads)
		} else if svc.HealthPort != 0 {
			r.addTerminating(svc, ads)
		}
	}
}

// BGPAdvertisementsOn returns the indexes of the BGPAdvertisements that select a node. It returns none if the node may
// not announce VIPs at all.
func (r *Result) BGPAdvertisementsOn(name model.NodeName) []int {
	node, _ := r.eligibleNode(name)
	if node == nil {
		return nil
	}
	return r.selecting(r.allBGPAds, node)
}

// Announcements returns what Result.BGP would be for any node, but only for the given Services of the snapshot. ads are
// some or all of BGPAdvertisementsOn(node).
func (r *Result) Announcements(node model.NodeName, ads []int, services []*model.Service) (out []Announcement) {
	for _, svc := range services {
		if servesOn(svc, node) {
			out = r.appendAnnouncements(out, svc, node, ads)
		}
	}
	return out
}

// FollowsEndpoints reports whether the Announcements of a Service depend on where Pods run: it has
// externalTrafficPolicy Local, or shares an IP with a Service that does. Otherwise they depend only on the
// advertisements.
func (r *Result) FollowsEndpoints(svc *model.Service) bool {
	return svc.Local || slices.ContainsFunc(svc.Assigned, func(ip netip.Addr) bool {
		shared := r.shared[ip]
		return shared != nil && (shared.placement.local() != nil || shared.placement.isRanked())
	})
}

// appendAnnouncements appends what a node announces for a Service that it can serve. ads select the node.
func (r *Result) appendAnnouncements(
	out []Announcement, svc *model.Service, node model.NodeName, ads []int,
) []Announcement {
	for _, ip := range svc.Assigned {
		if !r.sharersServe(ip, node) {
			continue
		}
		endpoints := 0
		if placing := r.placingAt(ip); placing != nil {
			endpoints = placing.EndpointsOn(node)
		}
		for _, ad := range r.covering(ads, ip) {
			out = append(out, Announcement{
				Service:       svc.Key,
				Address:       ip,
				Advertisement: ad,
				Endpoints:     endpoints,
				HealthPort:    svc.HealthPort,
				Missing:       r.missingAt(ip, node),
				Ranked:        r.isRanked(ip),
				RivalBits:     r.rivalBits[ip],
			})
		}
	}
	return out
}

// addTerminating appends to r.TerminatingBGP the routes of a Service if Self has only terminating endpoints of it. It
// may keep these routes until another node has taken over, but does not begin to advertise them. ads select Self.
func (r *Result) addTerminating(svc *model.Service, ads []int) {
	i := slices.IndexFunc(svc.Endpoints, func(e model.NodeEndpoints) bool { return e.Node == r.Self })
	if i < 0 {
		return
	}
	for _, ip := range svc.Assigned {
		if placing := r.placingAt(ip); placing == nil || placing.Key != svc.Key {
			continue
		}
		for _, ad := range r.covering(ads, ip) {
			r.TerminatingBGP = append(r.TerminatingBGP, Announcement{
				Service:       svc.Key,
				Address:       ip,
				Advertisement: ad,
				Endpoints:     svc.Endpoints[i].Terminating,
				HealthPort:    svc.HealthPort,
				Missing:       r.missingAt(ip, r.Self) &^ MissingOldest, // its terminating Pods still serve
				Ranked:        r.isRanked(ip),
				RivalBits:     r.rivalBits[ip],
			})
		}
	}
}

// maxSuccessors limits the nodes whose healthCheckNodePort a speaker polls, to learn that one of them is ready before
// it withdraws its own route.
const maxSuccessors = 3

// Successors returns up to maxSuccessors nodes other than Self that can advertise the VIP of a Service with
// externalTrafficPolicy Local.
func (r *Result) Successors(vip netip.Addr) (nodes []*model.Node) {
	svc := r.placingAt(vip)
	if svc == nil {
		return nil
	}
	for _, e := range svc.Endpoints {
		if e.Node == r.Self || e.Count == 0 {
			continue
		}
		if node, _ := r.eligibleNode(e.Node); node != nil && r.hasPeer(r.bgpAdsFor(vip, node), node) {
			nodes = append(nodes, node)
		}
		if len(nodes) == maxSuccessors {
			break
		}
	}
	return nodes
}

// sharersServe reports whether the node can serve a Service that determines the nodes of an IP. Routers send the
// traffic of all Services that share it to the same nodes.
func (r *Result) sharersServe(ip netip.Addr, node model.NodeName) bool {
	if shared := r.shared[ip]; shared != nil && shared.allAdvertise {
		return shared.placement.firstServed(node) != nil
	}
	svc := r.placingAt(ip)
	return svc == nil || servesOn(svc, node)
}

// placingAt returns the Service whose endpoints determine the best nodes for an IP, or nil if the IP is not tied to
// particular nodes.
func (r *Result) placingAt(ip netip.Addr) *model.Service {
	if shared := r.shared[ip]; shared != nil {
		return shared.placement.local()
	}
	return r.place(r.users[ip]).local()
}

// bgpAdsFor returns the indexes of the BGPAdvertisements that cover an IP and select the node. If node is nil, node
// selectors are ignored.
func (r *Result) bgpAdsFor(ip netip.Addr, node *model.Node) []int {
	ads := r.covering(r.allBGPAds, ip)
	if node == nil {
		return ads
	}
	return r.selecting(ads, node)
}

// covering returns those of the BGPAdvertisements that cover an IP. For a shared IP, they are matched against the first
// Service in r.users, normally the oldest.
func (r *Result) covering(ads []int, ip netip.Addr) (out []int) {
	svc := r.parts[r.users[ip][0]].Service
	pools := r.selection.poolsOf(ip, svc)
	for _, i := range ads {
		if covers(&r.snapshot.BGPAdvertisements[i].Scope, svc, pools) {
			out = append(out, i)
		}
	}
	return out
}

// selecting returns those of the BGPAdvertisements that select a node.
func (r *Result) selecting(ads []int, node *model.Node) (out []int) {
	for _, i := range ads {
		if r.snapshot.BGPAdvertisements[i].SelectsNode(node.Labels) {
			out = append(out, i)
		}
	}
	return out
}

// bgpAdsOf is bgpAdsFor for all IPs of a Service. The result may have duplicates.
func (r *Result) bgpAdsOf(svc *model.Service, node *model.Node) []int {
	var ads []int
	for _, ip := range svc.Assigned {
		ads = append(ads, r.bgpAdsFor(ip, node)...)
	}
	return ads
}

// eligibleNode returns the named node if it may announce VIPs at all, and otherwise nil and the reason.
func (r *Result) eligibleNode(name model.NodeName) (*model.Node, reason.Reason) {
	node := r.snapshot.Node(name)
	if node == nil {
		return nil, reason.New(reason.NodeNotSelected, "node %q does not exist", name)
	}
	switch {
	case node.NetworkUnavailable:
		return nil, reason.New(reason.NodeNetworkUnavailable, "node %q: its NetworkUnavailable condition is True", name)
	case node.Excluded:
		return nil, reason.New(reason.NodeExcluded,
			"node %q has the node.kubernetes.io/exclude-from-external-load-balancers label", name)
	case node.Drained:
		return nil, reason.New(reason.NodeDrained, "node %q is drained (annotation heraldlb.io/drain)", name)
	}
	return node, reason.Reason{}
}

// servesOn reports whether traffic for the Service may be sent to the node.
func servesOn(svc *model.Service, node model.NodeName) bool {
	if svc.Local {
		return svc.EndpointsOn(node) > 0
	}
	return serves(svc)
}

// CoveredByBGP reports whether a BGPAdvertisement covers an IP of the Service, whichever nodes it selects.
func (r *Result) CoveredByBGP(key model.ServiceKey) bool {
	return r.HasService(key) && r.coveredByBGP(r.service(key))
}

// PartCoveredByBGP is CoveredByBGP for the IPs of one part.
func (r *Result) PartCoveredByBGP(id model.Part) bool {
	p := r.part(id)
	return p != nil && r.coveredByBGP(p.Service)
}

func (r *Result) coveredByBGP(svc *model.Service) bool {
	return len(r.snapshot.BGPAdvertisements) > 0 && len(r.bgpAdsOf(svc, nil)) > 0
}

// BGPVIPs returns all IPs that a BGPAdvertisement covers, whichever nodes it selects, sorted.
func (r *Result) BGPVIPs() (vips []netip.Addr) {
	if len(r.snapshot.BGPAdvertisements) == 0 {
		return nil
	}
	for ip := range r.users { // sorted below
		if r.IsBGPVIP(ip) {
			vips = append(vips, ip)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return vips
}

// IsBGPVIP reports whether an IP is among BGPVIPs.
func (r *Result) IsBGPVIP(ip netip.Addr) bool {
	return len(r.snapshot.BGPAdvertisements) > 0 && r.users[ip] != nil && len(r.bgpAdsFor(ip, nil)) > 0
}

// UsedPeers returns the names of the BGPPeers that any announcement of Self is sent to, whichever nodes they select.
// It visits all VIPs.
func (u *Units) UsedPeers() (names []string) {
	var ads []int
	for vip := range u.VIPs.Values() {
		for _, a := range vip.BGP {
			ads = append(ads, a.Advertisement)
		}
	}
	for i := range u.Config.Peers {
		if peer := &u.Config.Peers[i]; u.base.advertisedTo(ads, peer) {
			names = append(names, peer.Name)
		}
	}
	return names
}

// hasPeer reports whether the node has a BGPPeer that one of the advertisements is sent to.
func (r *Result) hasPeer(ads []int, node *model.Node) bool {
	for i := range r.snapshot.Peers {
		if peer := &r.snapshot.Peers[i]; peer.Selects(node) && r.advertisedTo(ads, peer) {
			return true
		}
	}
	return false
}

// advertisedTo reports whether one of the advertisements is sent to a peer.
func (r *Result) advertisedTo(ads []int, peer *model.Peer) bool {
	return slices.ContainsFunc(ads, func(ad int) bool {
		return r.snapshot.BGPAdvertisements[ad].SelectsPeer(peer.Name)
	})
}
