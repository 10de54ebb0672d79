// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/diff"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// wire is what the network sees of the speakers in TestDiffPredictsController. It comes from the full plan of each
// node, which heraldctl diff cannot afford.
type wire struct {
	owners   map[netip.Addr]model.NodeName
	sessions map[sessionName]bgp.Session
}

type sessionName struct {
	node model.NodeName
	peer string
}

// observeWire plans as each speaker does. An owner keeps its VIPs unless another node has a higher score.
func (c *editedCluster) observeWire() wire {
	snap, _ := snapshot.Build(c.objs, snapshot.Options{Namespace: ns})
	w := wire{owners: map[netip.Addr]model.NodeName{}, sessions: map[sessionName]bgp.Session{}}
	for _, node := range snap.Nodes {
		plan := announce.Plan(&snap, node.Name)
		for _, session := range bgp.Plan(&snap, node.Name, plan.BGP, bgp.Inputs{}).Sessions {
			w.sessions[sessionName{node.Name, session.Peer}] = session
		}
	}
	for _, g := range announce.Plan(&snap, "").Groups {
		if len(g.Candidates) == 0 {
			continue
		}
		best := slices.MaxFunc(g.Candidates, func(a, b announce.Candidate) int { return cmp.Compare(a.Score, b.Score) })
		for _, ip := range g.Addresses {
			if owner, ok := g.Candidate(c.owners[ip]); ok && owner.Score == best.Score {
				w.owners[ip] = owner.Node
			} else {
				w.owners[ip] = best.Node
			}
		}
	}
	// The VIPs of a group have one owner.
	c.owners = maps.Clone(w.owners)
	for _, g := range announce.Plan(&snap, "").Groups {
		for _, ip := range g.Addresses {
			c.owners[ip] = w.owners[g.Addresses[0]]
		}
	}
	return w
}

// l2Statuses returns what the owners report.
func (c *editedCluster) l2Statuses() (statuses []*v1beta1.ServiceL2Status) {
	snap, _ := snapshot.Build(c.objs, snapshot.Options{Namespace: ns})
	for _, g := range announce.Plan(&snap, "").Groups {
		for _, part := range g.Parts {
			s := &v1beta1.ServiceL2Status{}
			s.Status.Node = string(c.owners[g.Addresses[0]])
			s.Status.ServiceNamespace, s.Status.ServiceName = part.Service.Namespace, part.Service.Name
			if part.IP.IsValid() {
				s.Status.Address = part.IP.String()
			}
			statuses = append(statuses, s)
		}
	}
	return statuses
}

// carriers returns the sessions with a route for an IP.
func (w wire) carriers(ip netip.Addr) (names []sessionName) {
	for name, session := range w.sessions {
		if session.Routes.Get(netip.PrefixFrom(ip, ip.BitLen())) != nil {
			names = append(names, name)
		}
	}
	return names
}

// nextHops returns the nodes that advertise an IP to a router, or to any router if that is invalid.
func (w wire) nextHops(ip, router netip.Addr) sets.Set[model.NodeName] {
	nodes := sets.New[model.NodeName]()
	for _, name := range w.carriers(ip) {
		if !router.IsValid() || w.sessions[name].Key.Address == router {
			nodes.Insert(name.node)
		}
	}
	return nodes
}

// silent returns the IPs that have neither an owner nor a route.
func (w wire) silent(ips []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool {
		return w.owners[ip] != "" || len(w.carriers(ip)) > 0
	})
}

// disturbs reports whether the traffic for an IP takes another way, or none for a while.
func (w wire) disturbs(next wire, ip netip.Addr) bool {
	var anyRouter netip.Addr
	owner := w.owners[ip]
	if owner != "" && next.owners[ip] != owner {
		return true
	}
	for _, name := range w.carriers(ip) {
		key := w.sessions[name].Key
		if next.sessions[name].Key != key || !w.nextHops(ip, key.Address).Equal(next.nextHops(ip, key.Address)) {
			return true
		}
	}
	before, after := w.nextHops(ip, anyRouter), next.nextHops(ip, anyRouter)
	if len(before) == 0 && owner != "" {
		before.Insert(owner)
	}
	return len(before) > 0 && len(after) > 0 && !before.Equal(after)
}

func (w wire) sessionEvents(next wire) (events []string) {
	for name := range sets.KeySet(w.sessions).Union(sets.KeySet(next.sessions)) {
		before, existed := w.sessions[name]
		after, exists := next.sessions[name]
		switch {
		case !existed:
			events = append(events, fmt.Sprint(name, diff.Opens))
		case !exists:
			events = append(events, fmt.Sprint(name, diff.Closes))
		case before.Key != after.Key:
			events = append(events, fmt.Sprint(name, diff.Resets))
		}
	}
	return events
}
