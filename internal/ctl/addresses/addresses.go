// SPDX-License-Identifier: Apache-2.0

// Package addresses implements heraldctl addresses, which lists the assigned and reserved LoadBalancer IPs.
package addresses

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Address is a LoadBalancer IP that is assigned to a Service, or reserved. A shared IP has one Address for each of its
// Services.
type Address struct {
	Address   netip.Addr `json:"address"`
	Namespace string     `json:"namespace"`
	// Service is empty for a reserved IP that is not in use.
	Service string `json:"service,omitempty"`
	// Pool is empty if the pool is not known.
	Pool string `json:"pool,omitempty"`
	// Since is when the controller assigned the IP to the Service, in RFC 3339. It is empty if that was not recorded.
	Since string `json:"since,omitempty"`
	// SinceAtLatest is set if Since is not: it is when the heraldlb.io/Allocated condition became True. The assignment
	// may be older.
	SinceAtLatest string `json:"sinceAtLatest,omitempty"`
	// Nodes announce the IP. With L2 that is one node, or two during a switchover. With BGP it is all that have sent a
	// route.
	Nodes []string `json:"nodes,omitempty"`
	// Routers are the names of the BGPPeers to which the IP is advertised.
	Routers    []string `json:"routers,omitempty"`
	Interfaces []string `json:"interfaces,omitempty"`
	SharingKey string   `json:"sharingKey,omitempty"`
	// Reservation is the IPReservation that holds the IP, as namespace/name. It may be meant for other Services, if
	// this one had the IP first.
	Reservation string `json:"reservation,omitempty"`
	// Quota is the namespace's use of the pool in this family, as used/limit. It is empty if there is no limit.
	Quota string `json:"quota,omitempty"`
	// Announced is the reason of the heraldlb.io/Announced condition, as far as it is about this IP.
	Announced string `json:"announced,omitempty"`
	// Separate means that the IP is announced independently of the Service's other IPs, as when the Service has several
	// IPs of one family.
	Separate bool `json:"separate,omitempty"`
}

// Filter selects IPs. An empty field selects all.
type Filter struct {
	Namespace string
	Pool      string
}

func (f Filter) admits(namespace, pool string) bool {
	return ctl.Matches(f.Namespace, namespace) && ctl.Matches(f.Pool, pool)
}

// List lists the assigned and reserved IPs, sorted by IP and Service. It returns an error if the filter names a
// pool that does not exist, and from which no Service has an IP.
func List(v *ctl.View, f Filter) ([]Address, error) {
	out := []Address{}
	l := lister{view: v, routings: map[routingKey]routing{}}
	poolKnown := f.Pool == "" ||
		slices.ContainsFunc(v.Snapshot.Pools, func(p model.Pool) bool { return p.Name == f.Pool })
	for i := range v.Snapshot.Services {
		svc := &v.Snapshot.Services[i]
		for j, ip := range svc.Assigned {
			pool := v.PoolOf(svc, j)
			poolKnown = poolKnown || pool == f.Pool
			if f.admits(svc.Key.Namespace, pool) {
				out = append(out, l.address(svc, ip, pool, l.routing(svc.Key, ip)))
			}
		}
	}
	if !poolKnown {
		return nil, fmt.Errorf("there is no IPAddressPool %q in namespace %s: %s",
			f.Pool, v.Cluster.Namespace, poolNames(v))
	}
	for _, a := range l.unusedReservedIPs() {
		if f.admits(a.Namespace, a.Pool) {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, func(a, b Address) int {
		return cmp.Or(
			a.Address.Compare(b.Address),
			cmp.Compare(a.Namespace, b.Namespace),
			cmp.Compare(a.Service, b.Service),
		)
	})
	return out, nil
}

// lister describes IPs for one call of List: who announces them, their reservations and their quotas.
type lister struct {
	view     *ctl.View
	routings map[routingKey]routing // a cache
}

// routing lists the nodes that announce an IP with BGP, and the routers that have their routes.
type routing struct{ nodes, routers []string }

// routingKey is the key under which a routing is cached. Thousands of Services may share one slice of paths, with a
// thousand nodes in it.
type routingKey struct {
	paths  *announce.Path // the first element, which identifies the slice
	family model.Family
}

// routing returns the routing of one IP of a Service, from the cache if possible. Its slices are shared.
func (l *lister) routing(key model.ServiceKey, ip netip.Addr) routing {
	paths := l.view.BGPPaths[l.view.Announce.PartWith(key, ip)]
	if len(paths) == 0 {
		return routing{}
	}
	cacheKey := routingKey{paths: &paths[0], family: model.FamilyOf(ip)}
	if r, ok := l.routings[cacheKey]; ok {
		return r
	}
	var nodes, routers []string
	for i := range paths {
		p := &paths[i]
		carrying := slices.DeleteFunc(slices.Clone(p.Up), func(peer string) bool { return !l.carries(peer, ip) })
		if len(carrying) > 0 && p.Announces() {
			nodes = append(nodes, string(p.Node))
			routers = append(routers, carrying...)
		}
	}
	l.routings[cacheKey] = routing{nodes: slices.Clip(nodes), routers: sorted.Set(routers)}
	return l.routings[cacheKey]
}

// address describes one IP of a Service.
func (l *lister) address(svc *model.Service, ip netip.Addr, pool string, routed routing) Address {
	obj := l.view.Objects[svc.Key]
	a := Address{
		Address:    ip,
		Namespace:  svc.Key.Namespace,
		Service:    svc.Key.Name,
		Pool:       pool,
		Since:      render.Timestamp(snapshot.AssignedAt(obj)[ip]),
		Nodes:      routed.nodes,
		Routers:    routed.routers,
		SharingKey: svc.SharingKey,
		Quota:      l.quota(pool, svc.Key.Namespace, model.FamilyOf(ip)),
	}
	if h := l.reservationOf(ip); h != nil {
		a.Reservation = h.Key.String()
	}
	if c := ctl.Condition(obj, api.ConditionAllocated); a.Since == "" && c != nil && c.Status == metav1.ConditionTrue {
		a.SinceAtLatest = render.Timestamp(c.LastTransitionTime.Time)
	}
	if c := ctl.Condition(obj, api.ConditionAnnounced); c != nil {
		a.Announced = c.Reason
	}
	id := l.view.Announce.PartWith(svc.Key, ip)
	a.Separate = id.IP.IsValid()
	if a.Separate && a.Announced != "" {
		a.Announced = string(cmp.Or(l.view.AnnouncementFailure(id).Code, reason.Announcing))
	}
	if node := l.view.RestartingNode(id); node != "" && len(a.Nodes) == 0 {
		a.Nodes = []string{string(node)}
	}
	// An L2 owner is reported for a whole part: the IPs of a Service that are announced together. If L2Advertisements
	// cover only one IP of a dual-stack Service, the owner does not answer for the other.
	if g, ok := l.view.Announce.Group(id); ok && !g.Has(ip) {
		return a
	}
	for _, o := range l.view.Owners(id) {
		if !slices.Contains(a.Nodes, o.Node) {
			a.Nodes = append(a.Nodes, o.Node)
		}
		a.Interfaces = append(a.Interfaces, o.Interfaces...)
	}
	a.Interfaces = sorted.Set(a.Interfaces)
	return a
}

// sinceCell returns the text of the SINCE column. A leading "<" means that the assignment may be older.
func (a *Address) sinceCell() string {
	if a.Since == "" && a.SinceAtLatest != "" {
		return "<" + a.SinceAtLatest
	}
	return a.Since
}

// Print writes the list in the given format.
func Print(w io.Writer, list []Address, format render.Format) error {
	return render.Table[Address]{
		Titles:     []string{"ADDRESS", "SERVICE", "POOL", "SINCE", "NODE", "RESERVED"},
		WideTitles: []string{"INTERFACES", "SHARING KEY", "ANNOUNCED", "QUOTA"},
		Cells: func(a *Address, limit int) []string {
			service := ""
			if a.Service != "" {
				service = a.Namespace + "/" + a.Service
			}
			return []string{
				a.Address.String(), service, a.Pool, a.sinceCell(), render.Abbreviate(a.Nodes, limit), a.Reservation,
				strings.Join(a.Interfaces, ","), a.SharingKey, a.Announced, a.Quota,
			}
		},
	}.Print(w, format, list, map[string]any{"addresses": list})
}

// carries reports whether the sessions with a BGPPeer are configured for the family of an IP.
func (l *lister) carries(peer string, ip netip.Addr) bool {
	return slices.ContainsFunc(l.view.Snapshot.Peers, func(p model.Peer) bool {
		return p.Name == peer && p.Carries(model.FamilyOf(ip))
	})
}

// poolNames lists the pools as part of an error message.
func poolNames(v *ctl.View) string {
	if len(v.Snapshot.Pools) == 0 {
		return "no pools exist"
	}
	if len(v.Snapshot.Pools) == 1 {
		return "the only pool is " + v.Snapshot.Pools[0].Name
	}
	names := make([]string, len(v.Snapshot.Pools))
	for i := range v.Snapshot.Pools {
		names[i] = v.Snapshot.Pools[i].Name
	}
	return fmt.Sprintf("the pools are %s", render.Enumerate(names, 10))
}
