// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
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
	// SinceAtLatest is set if Since is not: it is when the condition heraldlb.io/Allocated became True. The assignment
	// may be older.
	SinceAtLatest string `json:"sinceAtLatest,omitempty"`
	// Nodes announce the IP. With L2 that is one node, or two during a switchover. With BGP it is all that have sent a
	// route.
	Nodes []string `json:"nodes,omitempty"`
	// Routers are the names of the BGPPeers that have a route to the IP.
	Routers    []string `json:"routers,omitempty"`
	Interfaces []string `json:"interfaces,omitempty"`
	SharingKey string   `json:"sharingKey,omitempty"`
	// Reservation is the IPReservation that holds the IP, as namespace/name. It may be meant for other Services, if
	// this one had the IP first.
	Reservation string `json:"reservation,omitempty"`
	// Quota is the namespace's use of the pool in this family, as used/limit. It is empty if there is no limit.
	Quota string `json:"quota,omitempty"`
	// Announced is the reason of the condition heraldlb.io/Announced, as far as it is about this IP.
	Announced string `json:"announced,omitempty"`
	// Separate means that the IP is announced independently of the Service's other IPs.
	Separate bool `json:"separate,omitempty"`
}

// Filter selects IPs. An empty field selects all.
type Filter struct {
	Namespace string
	Pool      string
}

func (f Filter) admits(namespace, pool string) bool {
	return admits(f.Namespace, namespace) && admits(f.Pool, pool)
}

// Addresses lists the assigned and reserved IPs, sorted by IP and Service. It returns an error if the filter names a
// pool that does not exist, and from which no Service has an IP.
func (v *View) Addresses(f Filter) ([]Address, error) {
	out := []Address{}
	l := addressLister{view: v, routings: map[routingKey]routing{}}
	poolKnown := f.Pool == "" || slices.ContainsFunc(v.snap.Pools, func(p model.Pool) bool { return p.Name == f.Pool })
	for i := range v.snap.Services {
		svc := &v.snap.Services[i]
		for j, ip := range svc.Assigned {
			pool := v.poolOf(svc, j)
			poolKnown = poolKnown || pool == f.Pool
			if f.admits(svc.Key.Namespace, pool) {
				out = append(out, l.address(svc, ip, pool, l.routing(svc.Key, ip)))
			}
		}
	}
	if !poolKnown {
		return nil, fmt.Errorf("there is no IPAddressPool %q in namespace %s: %s",
			f.Pool, v.cluster.Namespace, v.poolNames())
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

// addressLister describes IPs for one call of Addresses: who announces them, their reservations and their quotas.
type addressLister struct {
	view     *View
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
func (l *addressLister) routing(key model.ServiceKey, ip netip.Addr) routing {
	paths := l.view.bgpPaths[l.view.announce.PartWith(key, ip)]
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
	slices.Sort(routers)
	l.routings[cacheKey] = routing{nodes: slices.Clip(nodes), routers: slices.Compact(routers)}
	return l.routings[cacheKey]
}

// address describes one IP of a Service.
func (l *addressLister) address(svc *model.Service, ip netip.Addr, pool string, routed routing) Address {
	obj := l.view.objects[svc.Key]
	a := Address{
		Address:    ip,
		Namespace:  svc.Key.Namespace,
		Service:    svc.Key.Name,
		Pool:       pool,
		Since:      timestamp(snapshot.AssignedAt(obj)[ip]),
		Nodes:      routed.nodes,
		Routers:    routed.routers,
		SharingKey: svc.SharingKey,
		Quota:      l.quota(pool, svc.Key.Namespace, model.FamilyOf(ip)),
	}
	if h := l.reservationOf(ip); h != nil {
		a.Reservation = h.Key.String()
	}
	if c := condition(obj, api.ConditionAllocated); a.Since == "" && c != nil && c.Status == metav1.ConditionTrue {
		a.SinceAtLatest = timestamp(c.LastTransitionTime.Time)
	}
	if c := condition(obj, api.ConditionAnnounced); c != nil {
		a.Announced = c.Reason
	}
	id := l.view.announce.PartWith(svc.Key, ip)
	a.Separate = id.IP.IsValid()
	if a.Separate && a.Announced != "" {
		a.Announced = string(cmp.Or(l.view.announcementFailure(id).Code, reason.Announcing))
	}
	// A node reports whole parts. If advertisements cover only one IP of a part, it answers only for that one.
	if g, ok := l.view.announce.Group(id); ok && !g.Has(ip) {
		return a
	}
	for _, o := range l.view.owners(id) {
		if !slices.Contains(a.Nodes, o.node) {
			a.Nodes = append(a.Nodes, o.node)
		}
		a.Interfaces = append(a.Interfaces, o.interfaces...)
	}
	slices.Sort(a.Interfaces)
	a.Interfaces = slices.Compact(a.Interfaces)
	return a
}

// sinceCell returns the text of the column SINCE. A leading "<" means that the assignment may be older.
func (a *Address) sinceCell() string {
	if a.Since == "" && a.SinceAtLatest != "" {
		return "<" + a.SinceAtLatest
	}
	return a.Since
}

// timestamp formats a time in RFC 3339 and UTC, so that the texts sort by time. It returns "" for the zero time.
func timestamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// PrintAddresses writes the list in the given format.
func PrintAddresses(w io.Writer, list []Address, format Format) error {
	return table[Address]{
		titles:     []string{"ADDRESS", "SERVICE", "POOL", "SINCE", "NODE", "RESERVED"},
		wideTitles: []string{"INTERFACES", "SHARING KEY", "ANNOUNCED", "QUOTA"},
		cells: func(a *Address, limit int) []string {
			service := ""
			if a.Service != "" {
				service = a.Namespace + "/" + a.Service
			}
			return []string{
				a.Address.String(), service, a.Pool, a.sinceCell(), abbreviate(a.Nodes, limit), a.Reservation,
				strings.Join(a.Interfaces, ","), a.SharingKey, a.Announced, a.Quota,
			}
		},
	}.print(w, format, list, map[string]any{"addresses": list})
}

// carries reports whether the sessions with a BGPPeer are configured for the family of an IP.
func (l *addressLister) carries(peer string, ip netip.Addr) bool {
	return slices.ContainsFunc(l.view.snap.Peers, func(p model.Peer) bool {
		return p.Name == peer && p.Carries(model.FamilyOf(ip))
	})
}
