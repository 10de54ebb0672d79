// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
)

// wayBack is how a Service that an edit has renumbered can return to its former IPs.
type wayBack struct {
	// ips are the IPs to request.
	ips []netip.Addr
	// sharer, if set, uses one of them, and the two Services need the same sharing key first.
	sharer *model.Service
}

// FormerIPHints returns a hint for each Service that an edit has renumbered, and that could have its former IPs
// back. The hint ends with the command that requests them.
func (v *View) FormerIPHints() map[model.ServiceKey]string {
	ways := map[model.ServiceKey]wayBack{}
	for _, former := range v.Snapshot.Remembered {
		svc, exists := v.Service(former.Key)
		// A Service that requests IPs has chosen them.
		if !exists || !former.Displaced || len(svc.Request.Addresses) > 0 {
			continue
		}
		former.Addresses = former.Lost()
		if way := v.wayBack(svc, former); !slices.Equal(way.ips, svc.Assigned) {
			ways[svc.Key] = way
		}
	}
	if len(ways) == 0 {
		return nil
	}
	// A refused request can cost a Service its current IP, so ask the allocator first.
	plan := dynamic.Plan(v.snapshotAfter(ways)).Result
	hints := map[model.ServiceKey]string{}
	for key, way := range ways {
		if slices.Equal(plan.DecisionOf(key).Addresses, way.ips) {
			hints[key] = way.hint(key)
		}
	}
	return hints
}

// wayBack replaces the IP of a Service in each family with the first former IP of that family.
func (v *View) wayBack(svc *model.Service, former model.Remembered) wayBack {
	way := wayBack{ips: slices.Clone(svc.Assigned)}
	hasOtherKey := func(user *model.Service) bool { return svc.SharingKey == "" || user.SharingKey != svc.SharingKey }
	for _, family := range svc.Families {
		inFamily := func(ip netip.Addr) bool { return model.FamilyOf(ip) == family }
		first := slices.IndexFunc(former.Addresses, inFamily)
		if first < 0 || slices.Contains(svc.Assigned, former.Addresses[first]) {
			continue
		}
		ip := former.Addresses[first]
		if users := v.Announce.ServicesAt(ip); slices.ContainsFunc(users, hasOtherKey) {
			way.sharer = users[0]
		}
		if current := slices.IndexFunc(way.ips, inFamily); current >= 0 {
			way.ips[current] = ip
		} else if way.sharer != nil { // otherwise the controller assigns it by itself
			way.ips = append(way.ips, ip)
		}
	}
	return way
}

// snapshotAfter returns the snapshot as it would be if users followed all hints.
func (v *View) snapshotAfter(ways map[model.ServiceKey]wayBack) model.Snapshot {
	sharingKeys := map[model.ServiceKey]string{}
	for key, way := range ways {
		if way.sharer != nil {
			sharingKeys[key] = cmp.Or(way.sharer.SharingKey, way.sharer.Key.String())
			sharingKeys[way.sharer.Key] = sharingKeys[key]
		}
	}
	trial := v.Snapshot
	trial.Services = slices.Clone(trial.Services)
	for i := range trial.Services {
		svc := &trial.Services[i]
		svc.SharingKey = cmp.Or(sharingKeys[svc.Key], svc.SharingKey)
		if way, returns := ways[svc.Key]; returns {
			svc.Request.Addresses = way.ips
		}
	}
	return trial
}

// hint tells the owner of a Service what to do. It never reveals a sharing key.
func (w wayBack) hint(key model.ServiceKey) string {
	ips := strings.Join(prose.Strings(w.ips), ",")
	share := ""
	if w.sharer != nil {
		share = fmt.Sprintf("give it and Service %s the same %s annotation, and then ",
			w.sharer.Key, api.AnnotationAllowSharedIP)
	}
	return fmt.Sprintf("an edit changed the Service's IP. To return to %s, %srun: "+
		"kubectl annotate service %s -n %s %s=%s",
		ips, share, key.Name, key.Namespace, api.AnnotationLoadBalancerIPs, ips)
}

// FormerIPs returns the IPs that an edit has taken from a Service, for as long as the controller remembers them.
func (v *View) FormerIPs(svc *model.Service) (ips []netip.Addr) {
	for _, former := range v.Snapshot.Remembered {
		if former.Key == svc.Key && former.Displaced {
			ips = slices.Clone(former.Lost())
		}
	}
	return slices.DeleteFunc(ips, func(ip netip.Addr) bool { return slices.Contains(svc.Assigned, ip) })
}
