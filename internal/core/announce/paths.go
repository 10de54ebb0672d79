// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// Sessions is what a node's speaker reports about its BGP sessions. It does not list the Services that the node
// announces, because a thousand nodes would all write that for each new Service. The node announces what the plan
// says, with the exceptions that are listed here.
type Sessions struct {
	// Up are the BGPPeers with which the node has an established session.
	Up []string
	// Unsent lists for each model.Family those of Up to which the node cannot send routes of that family.
	Unsent [2][]string
	// Waiting are the Services whose routes the node holds back until kube-proxy serves them.
	Waiting []model.ServiceKey
	// RestartTimes has the restart time of each of Up that has negotiated graceful restart (RFC 4724).
	RestartTimes map[string]time.Duration
}

// Path describes how one node advertises the routes of one Service to its routers.
type Path struct {
	Node model.NodeName
	// Peers are the BGPPeers that should get a route, sorted.
	Peers []string
	// Up are those of Peers with an established session that can carry a route, sorted.
	Up []string
	// Carried says for each model.Family whether one of Peers should get a route of that family.
	Carried [2]bool
	// Reached says for each model.Family whether a session that carries that family is up.
	Reached [2]bool
	// Waiting means that the node holds the routes back until kube-proxy serves the Service.
	Waiting bool
	// RestartTime says for each model.Family how long some router keeps the route while the speaker restarts.
	RestartTime [2]time.Duration
}

// Announces reports whether the node has sent a route to a router.
func (p *Path) Announces() bool { return len(p.Up) > 0 && !p.Waiting }

// addPeer adds a peer that should get a route of a family.
func (p *Path) addPeer(name string, family model.Family, sessions Sessions) {
	p.Peers = append(p.Peers, name)
	p.Carried[family] = true
	if slices.Contains(sessions.Up, name) && !slices.Contains(sessions.Unsent[family], name) {
		p.Up = append(p.Up, name)
		p.Reached[family] = true
		p.RestartTime[family] = max(p.RestartTime[family], sessions.RestartTimes[name])
	}
}

// shortestRestartTime returns how long all of the IPs stay reachable while the node's speaker restarts. ips must not be
// empty.
func (p *Path) shortestRestartTime(ips []netip.Addr) time.Duration {
	shortest := p.RestartTime[model.FamilyOf(ips[0])]
	for _, ip := range ips[1:] {
		shortest = min(shortest, p.RestartTime[model.FamilyOf(ip)])
	}
	return shortest
}

// PathOf finds the path of a node in one of the lists that Paths returns. It returns nil if there is none.
func PathOf(paths []Path, node model.NodeName) *Path {
	i, ok := slices.BinarySearchFunc(paths, node, func(p Path, n model.NodeName) int { return cmp.Compare(p.Node, n) })
	if !ok {
		return nil
	}
	return &paths[i]
}

// Paths returns for each part (a Service, or one of its IPs if they are announced separately) the nodes that may
// announce it with BGP, sorted by name, with the state of their sessions. Services that are announced alike share a
// list, so the work grows with nodes plus Services. Callers must not change the lists.
func (r *Result) Paths(reports *Reports) map[model.Part][]Path {
	out := map[model.Part][]Path{}
	if len(r.snapshot.BGPAdvertisements) == 0 {
		return out
	}
	finder := r.newPathFinder(reports)
	for i := range r.parts {
		out[r.parts[i].id()] = finder.currentPaths(r.parts[i].Service)
	}
	return out
}

// withWaiting returns paths in which those of the given nodes are Waiting. It does not change its argument.
func withWaiting(paths []Path, nodes []model.NodeName) []Path {
	if len(nodes) == 0 {
		return paths
	}
	paths = slices.Clone(paths)
	for _, node := range nodes {
		if p := PathOf(paths, node); p != nil {
			p.Waiting = true
		}
	}
	return paths
}

// pathFinder finds the paths of Services, and caches what they have in common. Only the field Result depends on the
// Services, so the finders of all units share the other fields.
type pathFinder struct {
	*Result
	reports *Reports
	// waiting has the nodes that hold back the routes of each Service.
	waiting map[model.ServiceKey][]model.NodeName
	// firstAlike maps the index of each BGPAdvertisement to that of the first one with the same node selectors and
	// peers. Such advertisements give the same paths.
	firstAlike []int
	// peers caches the BGPPeers that select each node.
	peers map[*model.Node][]*model.Peer
	// paths caches the paths by cacheKey.
	paths map[string][]Path
}

func (r *Result) newPathFinder(reports *Reports) pathFinder {
	f := pathFinder{
		Result:  r,
		reports: reports,
		waiting: map[model.ServiceKey][]model.NodeName{},
		peers:   map[*model.Node][]*model.Peer{},
		paths:   map[string][]Path{},
	}
	for node, sessions := range reports.Sessions { // iteration order does not affect the result
		for _, key := range sessions.Waiting {
			f.waiting[key] = append(f.waiting[key], node)
		}
	}
	first := map[string]int{}
	for i := range r.snapshot.BGPAdvertisements {
		ad := &r.snapshot.BGPAdvertisements[i]
		key := fmt.Sprintf("%q %q", ad.NodeSelectors, ad.Peers)
		if _, seen := first[key]; !seen {
			first[key] = i
		}
		f.firstAlike = append(f.firstAlike, first[key])
	}
	return f
}

// advertisedIP is an IP with the BGPAdvertisements that cover it, whichever nodes they select.
type advertisedIP struct {
	ip  netip.Addr
	ads []int
}

// currentPaths returns the paths of one Service, by node.
func (f *pathFinder) currentPaths(svc *model.Service) []Path {
	if len(f.snapshot.BGPAdvertisements) == 0 {
		return nil
	}
	return withWaiting(f.pathsOf(svc), f.waiting[svc.Key])
}

// pathsOf is currentPaths without Path.Waiting.
func (f *pathFinder) pathsOf(svc *model.Service) []Path {
	if len(svc.Assigned) == 0 || !serves(svc) {
		return nil
	}
	ips := make([]advertisedIP, len(svc.Assigned))
	for i, ip := range svc.Assigned {
		ads := f.bgpAdsFor(ip, nil)
		for j, ad := range ads {
			ads[j] = f.firstAlike[ad]
		}
		ips[i] = advertisedIP{ip: ip, ads: sorted.Set(ads)}
	}
	followsSharer := func(ip netip.Addr) bool { return f.placingAt(ip) != nil }
	if svc.Local || slices.ContainsFunc(svc.Assigned, followsSharer) {
		return f.find(svc, ips)
	}
	key := cacheKey(ips)
	if _, cached := f.paths[key]; !cached {
		f.paths[key] = f.find(svc, ips)
	}
	return f.paths[key]
}

// cacheKey returns a key that Services share only if their paths are equal, unless these depend on endpoints.
func cacheKey(ips []advertisedIP) string {
	var key []byte
	for _, a := range ips {
		key = append(key, byte(model.FamilyOf(a.ip)))
		key = appendIndexes(key, a.ads)
	}
	return string(key)
}

// find is pathsOf without the cache.
func (f *pathFinder) find(svc *model.Service, ips []advertisedIP) []Path {
	var paths []Path
	for _, name := range f.possibleNodes(svc) {
		node, _ := f.eligibleNode(name)
		if node == nil || !servesOn(svc, name) {
			continue
		}
		if path, ok := f.path(ips, node); ok {
			paths = append(paths, path)
		}
	}
	return paths
}

// possibleNodes returns the nodes with endpoints of a Service if its externalTrafficPolicy is Local, and otherwise all
// nodes. They are sorted by name.
func (r *Result) possibleNodes(svc *model.Service) []model.NodeName {
	var names []model.NodeName
	if svc.Local {
		for _, e := range svc.Endpoints {
			names = append(names, e.Node)
		}
		return names
	}
	for i := range r.snapshot.Nodes {
		names = append(names, r.snapshot.Nodes[i].Name)
	}
	return names
}

// path returns the path of a Service's IPs from one node. It reports false if the node has no peer that an
// advertisement of these IPs is sent to. A peer counts for that even if it does not carry the IP's family.
func (f *pathFinder) path(ips []advertisedIP, node *model.Node) (Path, bool) {
	path := Path{Node: node.Name}
	hasPeer := false
	for _, a := range ips {
		ads := f.selecting(a.ads, node)
		if len(ads) == 0 || !f.sharersServe(a.ip, node.Name) {
			continue
		}
		family := model.FamilyOf(a.ip)
		for _, peer := range f.peersOf(node) {
			if !f.advertisedTo(ads, peer) {
				continue
			}
			hasPeer = true
			if peer.Carries(family) {
				path.addPeer(peer.Name, family, f.reports.Sessions[node.Name])
			}
		}
	}
	path.Peers = sorted.Set(path.Peers)
	path.Up = sorted.Set(path.Up)
	return path, hasPeer
}

// peersOf returns the BGPPeers that select a node.
func (f *pathFinder) peersOf(node *model.Node) []*model.Peer {
	peers, cached := f.peers[node]
	if cached {
		return peers
	}
	for i := range f.snapshot.Peers {
		if peer := &f.snapshot.Peers[i]; peer.Selects(node) {
			peers = append(peers, peer)
		}
	}
	f.peers[node] = peers
	return peers
}
