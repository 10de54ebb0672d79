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
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Address is an address that a Service has, or that is reserved. One that is
// shared is listed once for each of its Services.
type Address struct {
	Address   netip.Addr `json:"address"`
	Namespace string     `json:"namespace"`
	// Service is empty for a reserved address that nobody uses.
	Service string `json:"service,omitempty"`
	// Pool is empty if the pool is not known.
	Pool string `json:"pool,omitempty"`
	// Since is when the controller gave the Service this address, as it wrote
	// down then (annotation heraldlb.io/assigned-at).
	Since string `json:"since,omitempty"`
	// SinceAtLatest stands in for it if the Service had the address before
	// anybody wrote that down: when the condition heraldlb.io/Allocated became
	// True. The address may be older.
	SinceAtLatest string `json:"sinceAtLatest,omitempty"`
	// Nodes answer for the address: one, or for a moment two, while one takes
	// over. Where routers have it, by BGP, they are all that announce it.
	Nodes []string `json:"nodes,omitempty"`
	// Routers have the address by BGP. They are named as their BGPPeers.
	Routers    []string `json:"routers,omitempty"`
	Interfaces []string `json:"interfaces,omitempty"`
	SharingKey string   `json:"sharingKey,omitempty"`
	// Reservation is the IPReservation that holds the address, as
	// namespace/name. It may be for other Services, if this one had it before.
	Reservation string `json:"reservation,omitempty"`
	// Quota is what the namespace holds of the pool and family, and may hold,
	// as used/limit; empty if it is not limited.
	Quota string `json:"quota,omitempty"`
	// Announced is the reason of the condition heraldlb.io/Announced.
	Announced string `json:"announced,omitempty"`
}

// Filter chooses addresses; empty fields choose all.
type Filter struct {
	Namespace string
	Pool      string
}

// Addresses lists who has what, by address, then Service. It is an error to ask
// for a pool that neither exists nor has given an address.
func (v *View) Addresses(f Filter) ([]Address, error) {
	out, ways := []Address{}, map[way]routing{}
	known := f.Pool == "" || slices.ContainsFunc(v.snap.Pools, func(p model.Pool) bool { return p.Name == f.Pool })
	for i := range v.snap.Services {
		svc := &v.snap.Services[i]
		for j := range svc.Assigned {
			pool := v.poolOf(svc, j)
			known = known || pool == f.Pool
			if (f.Namespace == "" || svc.Key.Namespace == f.Namespace) && (f.Pool == "" || pool == f.Pool) {
				out = append(out, v.address(svc, j, pool, v.routing(ways, svc.Key, svc.Assigned[j])))
			}
		}
	}
	for _, a := range v.unused() {
		if (f.Namespace == "" || a.Namespace == f.Namespace) && (f.Pool == "" || a.Pool == f.Pool) {
			out = append(out, a)
		}
	}
	if !known {
		return nil, fmt.Errorf("there is no IPAddressPool %q in namespace %s: %s", f.Pool, v.cluster.Namespace, v.poolNames())
	}
	slices.SortFunc(out, func(a, b Address) int {
		return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Service, b.Service))
	})
	return out, nil
}

// routing is who has an address by BGP.
type routing struct{ nodes, routers []string }

// way identifies a list of paths and a family. Thousands of Services may have the same one, with a thousand nodes.
type way struct {
	paths  *announce.Path
	family model.Family
}

// routing finds who has an address of a Service by BGP, unless it is known. The lists are shared.
func (v *View) routing(known map[way]routing, key model.ServiceKey, ip netip.Addr) routing {
	paths := v.routed[key]
	if len(paths) == 0 {
		return routing{}
	}
	w := way{&paths[0], model.FamilyOf(ip)}
	r, ok := known[w]
	for i := 0; !ok && i < len(paths); i++ {
		routers := slices.DeleteFunc(slices.Clone(paths[i].Up), func(peer string) bool { return !v.carries(peer, ip) })
		if len(routers) > 0 && !paths[i].Waiting {
			r.nodes, r.routers = append(r.nodes, string(paths[i].Node)), append(r.routers, routers...)
		}
	}
	slices.Sort(r.routers)
	known[w] = routing{slices.Clip(r.nodes), slices.Compact(r.routers)}
	return known[w]
}

func (v *View) address(svc *model.Service, i int, pool string, routed routing) Address {
	a := Address{
		Address:    svc.Assigned[i],
		Namespace:  svc.Key.Namespace,
		Service:    svc.Key.Name,
		Pool:       pool,
		SharingKey: svc.SharingKey,
		Quota:      v.quota(pool, svc.Key.Namespace, model.FamilyOf(svc.Assigned[i])),
	}
	if h := v.holding(a.Address); h != nil {
		a.Reservation = h.Key.String()
	}
	obj := v.objects[svc.Key]
	a.Since = stamp(metav1.NewTime(snapshot.AssignedAt(obj)[a.Address]))
	if c := condition(obj, api.ConditionAllocated); a.Since == "" && c != nil && c.Status == metav1.ConditionTrue {
		a.SinceAtLatest = stamp(c.LastTransitionTime)
	}
	if c := condition(obj, api.ConditionAnnounced); c != nil {
		a.Announced = c.Reason
	}
	a.Nodes, a.Routers = routed.nodes, routed.routers
	// A node reports Services. Of a Service that an advertisement covers only
	// in part, it answers for the covered addresses.
	if g, ok := v.announce.Group(svc.Key); ok && !g.Has(a.Address) {
		return a
	}
	for _, o := range v.owners(svc.Key) {
		if !slices.Contains(a.Nodes, o.node) {
			a.Nodes = append(a.Nodes, o.node)
		}
		a.Interfaces = append(a.Interfaces, o.interfaces...)
	}
	slices.Sort(a.Interfaces)
	a.Interfaces = slices.Compact(a.Interfaces)
	return a
}

// since is a column. "<" is: the address may be older.
func (a *Address) since() string {
	if a.Since == "" && a.SinceAtLatest != "" {
		return "<" + a.SinceAtLatest
	}
	return a.Since
}

// stamp writes a time so that it sorts, in UTC.
func stamp(t metav1.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// PrintAddresses writes the list as table, wide, json or yaml.
func PrintAddresses(w io.Writer, list []Address, format string) error {
	return table[Address]{
		titles: []string{"ADDRESS", "SERVICE", "POOL", "SINCE", "NODE", "RESERVED", "INTERFACES", "SHARING KEY", "ANNOUNCED", "QUOTA"}, wide: 4,
		cells: func(a *Address, most int) []string {
			service := ""
			if a.Service != "" {
				service = a.Namespace + "/" + a.Service
			}
			return []string{
				a.Address.String(), service, a.Pool, a.since(), short(a.Nodes, most), a.Reservation,
				strings.Join(a.Interfaces, ","), a.SharingKey, a.Announced, a.Quota,
			}
		},
	}.print(w, format, list, map[string]any{"addresses": list})
}
