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

// FormerIPHints returns a hint for each Service that a pool edit has renumbered, and that could have its former IPs
// back. The hint ends with the command that requests them.
func (v *View) FormerIPHints() map[model.ServiceKey]string {
	requests := map[model.ServiceKey][]netip.Addr{}
	for _, former := range v.Snapshot.Remembered {
		svc, exists := v.Service(former.Key)
		if !exists || len(svc.Request.Addresses) > 0 { // a Service that requests IPs has chosen them
			continue
		}
		if ips := v.withFormerIPs(svc.Assigned, former.Addresses); !slices.Equal(ips, svc.Assigned) {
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
			hints[key] = fmt.Sprintf("a pool edit changed the Service's IP. To return to %[1]s, run: "+
				"kubectl annotate service %[2]s -n %[3]s %[4]s=%[1]s",
				strings.Join(prose.Strings(ips), ","), key.Name, key.Namespace, api.AnnotationLoadBalancerIPs)
		}
	}
	return hints
}

// withFormerIPs replaces each of the current IPs with the first former IP of its family, unless that is in use.
func (v *View) withFormerIPs(current, former []netip.Addr) []netip.Addr {
	ips := slices.Clone(current)
	for i, ip := range current {
		first := slices.IndexFunc(former, func(old netip.Addr) bool { return old.Is4() == ip.Is4() })
		if first >= 0 && len(v.Announce.ServicesAt(former[first])) == 0 {
			ips[i] = former[first]
		}
	}
	return ips
}
