// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
)

// FormerIPHints returns a hint for each Service that an edit has renumbered, and that could have its former IPs
// back. The hint ends with the command that requests them.
func (v *View) FormerIPHints() map[model.ServiceKey]string {
	requests := map[model.ServiceKey][]netip.Addr{}
	for _, former := range v.Snapshot.Remembered {
		svc, exists := v.Service(former.Key)
		if !exists || len(svc.Request.Addresses) > 0 { // a Service that requests IPs has chosen them
			continue
		}
		if ips := v.withFormerIPs(svc, former.Addresses); !slices.Equal(ips, svc.Assigned) {
			requests[svc.Key] = ips
		}
	}
	if len(requests) == 0 {
		return nil
	}
	// A refused request can cost a Service its current IP, so ask the allocator first.
	trial := v.Snapshot
	trial.Services = slices.Clone(trial.Services)
	for i := range trial.Services {
		if svc := &trial.Services[i]; requests[svc.Key] != nil {
			svc.Request.Addresses = requests[svc.Key]
		}
	}
	plan := dynamic.Plan(trial).Result
	hints := map[model.ServiceKey]string{}
	for key, ips := range requests {
		if slices.Equal(plan.DecisionOf(key).Addresses, ips) {
			hints[key] = fmt.Sprintf("an edit changed the Service's IP. To return to %[1]s, run: "+
				"kubectl annotate service %[2]s -n %[3]s %[4]s=%[1]s",
				strings.Join(prose.Strings(ips), ","), key.Name, key.Namespace, api.AnnotationLoadBalancerIPs)
		}
	}
	return hints
}

// withFormerIPs replaces each IP of a Service with the first former IP of its family, unless that is in use by a
// Service with another sharing key.
func (v *View) withFormerIPs(svc *model.Service, former []netip.Addr) []netip.Addr {
	excludes := func(user *model.Service) bool { return svc.SharingKey == "" || user.SharingKey != svc.SharingKey }
	ips := slices.Clone(svc.Assigned)
	for i, ip := range svc.Assigned {
		first := slices.IndexFunc(former, func(old netip.Addr) bool { return old.Is4() == ip.Is4() })
		if first >= 0 && !slices.ContainsFunc(v.Announce.ServicesAt(former[first]), excludes) {
			ips[i] = former[first]
		}
	}
	return ips
}

// FormerIPs returns the IPs that an edit has taken from a Service, for as long as the controller remembers them.
func (v *View) FormerIPs(svc *model.Service) (ips []netip.Addr) {
	for _, former := range v.Snapshot.Remembered {
		if former.Key == svc.Key && former.Displaced {
			ips = slices.Clone(former.Addresses)
		}
	}
	return slices.DeleteFunc(ips, func(ip netip.Addr) bool { return slices.Contains(svc.Assigned, ip) })
}
