// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/addresses"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// service is a row in the table of Services. It describes a part (see ctl.Part), so a Service whose IPs are announced
// separately has a row for each.
type service struct {
	row
	// Name is NAMESPACE/NAME.
	Name string       `json:"name"`
	IPs  []netip.Addr `json:"ips,omitempty"`
	// Owners are the nodes that answer ARP and NDP.
	Owners []string `json:"owners,omitempty"`
	// BGP says which nodes advertise the IPs to which routers, such as "3 nodes to tor1".
	BGP string `json:"bgp,omitempty"`
	// Pods counts the serving endpoints, and PodPlaces says where they are: "2 Pods", "on node1 and node2".
	Pods      string `json:"pods"`
	PodPlaces string `json:"podPlaces,omitempty"`
	// Problem is empty if the IPs are announced. Otherwise it is the reason's code, or a few words.
	Problem string `json:"problem,omitempty"`

	part ctl.Part
	// announcers are the nodes that announce the IPs with either protocol.
	announcers *nodeSet
	routers    []string
	pools      []string
	podNodes   []string // the nodes with serving endpoints
}

// problemPodsDown is the Problem of a Service whose Pods are all on dead nodes. Kubernetes takes 40 s or more to mark
// them as not ready, and the Service is announced until then.
const problemPodsDown = "Pods on dead nodes"

// listServices returns the rows of all Services: the unreachable ones first, and otherwise by IP.
func listServices(v *ctl.View, ips []addresses.Address) []*service {
	ipsOf := map[model.Part][]*addresses.Address{}
	for i, a := range ips {
		if a.Service != "" {
			id := v.Announce.PartWith(model.ServiceKey{Namespace: a.Namespace, Name: a.Service}, a.Address)
			ipsOf[id] = append(ipsOf[id], &ips[i])
		}
	}
	var rows []*service
	sets := nodeSets{}
	for i := range v.Snapshot.Services {
		for _, part := range v.Parts(v.Snapshot.Services[i].Key) {
			s := &service{Name: part.Key.String(), part: part}
			s.Key = keyWithIP(s.Name, part.ID.IP)
			s.addIPs(v, ipsOf[part.ID], sets)
			s.addPods()
			s.Problem = s.diagnose(v)
			rows = append(rows, s)
		}
	}
	slices.SortStableFunc(rows, func(a, b *service) int {
		return cmp.Or(
			sorted.CompareBools(a.Problem == "", b.Problem == ""),
			slices.CompareFunc(a.IPs, b.IPs, netip.Addr.Compare),
		)
	})
	return rows
}

// addIPs fills in the IPs, and who announces them.
func (s *service) addIPs(v *ctl.View, ips []*addresses.Address, sets nodeSets) {
	var nodes []string
	for _, a := range ips {
		s.IPs = append(s.IPs, a.Address)
		s.pools = append(s.pools, a.Pool)
		s.routers = append(s.routers, a.Routers...)
		if len(a.Nodes) > len(nodes) {
			nodes = a.Nodes
		}
	}
	s.announcers = sets.intern(nodes)
	for _, o := range v.Owners(s.part.ID) {
		s.Owners = append(s.Owners, o.Node)
	}
	s.routers = sorted.Set(s.routers)
	if len(s.routers) > 0 {
		s.BGP = namesOrCount(s.advertisers(v), "node") + " to " + namesOrCount(s.routers, "router")
	}
}

// advertisers returns the nodes that announce the IPs with BGP.
func (s *service) advertisers(v *ctl.View) []string {
	nodes := s.announcers.names
	for _, owner := range s.Owners {
		if path := announce.PathOf(v.BGPPaths[s.part.ID], model.NodeName(owner)); path == nil || !path.Announces() {
			nodes = filter(nodes, func(name string) bool { return name != owner })
		}
	}
	return nodes
}

// addPods fills in the serving endpoints.
func (s *service) addPods() {
	total := 0
	var places []string
	for _, e := range s.part.Endpoints {
		total += e.Count
		if e.Count > 0 && e.Node == "" {
			places = append(places, "outside the cluster")
		} else if e.Count > 0 {
			s.podNodes = append(s.podNodes, string(e.Node))
		}
	}
	if len(s.podNodes) > 0 {
		places = slices.Insert(places, 0, "on "+namesOrCount(s.podNodes, "node"))
	}
	s.Pods = count(total, "Pod")
	s.PodPlaces = strings.Join(places, ", and ")
}

// diagnose returns the value of Problem.
func (s *service) diagnose(v *ctl.View) string {
	if why, unreachable := v.WhyUnreachable(s.part); unreachable {
		return cmp.Or(string(why.Code), "Not announced")
	}
	mayServe := func(e model.NodeEndpoints) bool { return e.Count > 0 && !v.NodeDown(e.Node) }
	if len(s.podNodes) > 0 && !s.part.Everywhere && !slices.ContainsFunc(s.part.Endpoints, mayServe) {
		return problemPodsDown
	}
	return ""
}

func (s *service) matches(q *search) bool {
	key := s.part.Key
	return q.matches(s.Name, key.Namespace, key.Name, s.Problem) || q.matchesIP(s.IPs) ||
		q.matches(s.pools...) || q.matches(s.routers...) || q.matches(s.podNodes...) || q.matchesNodes(s.announcers)
}

// namesOrCount returns "a and b" or, for more items, "3 things".
func namesOrCount(names []string, thing string) string {
	if len(names) > 2 {
		return count(len(names), thing)
	}
	return render.Enumerate(names, 2)
}

// nodeSet is a list of node names that Services share. With BGP, thousands of Services may have the same thousand
// nodes, so searching and counting visit each set only once.
type nodeSet struct{ names []string }

// nodeSets holds the distinct sets, by their first name.
type nodeSets map[string][]*nodeSet

// intern returns the one nodeSet that has these names.
func (sets nodeSets) intern(names []string) *nodeSet {
	first := ""
	if len(names) > 0 {
		first = names[0]
	}
	for _, set := range sets[first] {
		if slices.Equal(set.names, names) {
			return set
		}
	}
	set := &nodeSet{names: names}
	sets[first] = append(sets[first], set)
	return set
}
