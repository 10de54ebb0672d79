// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// CheckTakeover predicts what would break if Herald took over a cluster that MetalLB serves. It returns an error for
// each object that Herald considers invalid, and for each IP that a Service would lose. v.IPAM has what Herald's
// allocator would decide, whereas Service.Assigned has the IPs that MetalLB assigned.
func CheckTakeover(v *ctl.View) error {
	var errs []error
	for _, p := range v.Problems {
		if !p.Reason.Good() {
			errs = append(errs, fmt.Errorf("invalid %s %s: %s", p.Kind, p.Name, p.Reason.Text))
		}
	}
	for i := range v.Snapshot.Services {
		key := v.Snapshot.Services[i].Key
		decision := v.IPAM.DecisionOf(key)
		for _, c := range decision.Cleared {
			if !slices.Contains(decision.Addresses, c.Address) {
				errs = append(errs, fmt.Errorf("the %s Service would lose %s: %s", key, c.Address, c.Why))
			}
		}
	}
	return errors.Join(errs...)
}

// TakeoverWarnings names the Services that would gain an IP if Herald took over from MetalLB, and says what a rollback
// would do to each.
func TakeoverWarnings(v *ctl.View) (warnings []string) {
	for i := range v.Snapshot.Services {
		svc := &v.Snapshot.Services[i]
		d := v.IPAM.DecisionOf(svc.Key)
		gainsIP := len(svc.Assigned) > 0 && len(d.Addresses) > len(svc.Assigned)
		switch {
		case gainsIP:
			warnings = append(warnings, fmt.Sprintf("Service %s will get %s in addition to %s. %s",
				svc.Key, render.Enumerate(d.Added, 3), render.Enumerate(svc.Assigned, 2), describeRollback(svc, d)))
		case len(svc.Assigned) == 0 && model.SeveralOfOneFamily(d.Addresses):
			warnings = append(warnings, fmt.Sprintf("Service %s will get %s. %s",
				svc.Key, render.Enumerate(d.Addresses, 3), describeRollback(svc, d)))
		}
	}
	return warnings
}

// keepsBoth is what describeRollback returns if a rollback is harmless.
const keepsBoth = "It would keep both after a rollback"

// describeRollback says what MetalLB would do to a Service that has the IPs of a decision.
func describeRollback(svc *model.Service, d *ipam.Decision) string {
	switch {
	case model.SeveralOfOneFamily(d.Addresses):
		return "After a rollback, MetalLB would clear all of its IPs, because it supports only one per family. " +
			"To prevent that, first request a single IP in the " + api.AnnotationLoadBalancerIPs +
			" annotation, and remove spec.externalIPs"
	case len(d.Pools) > 1 || len(svc.Request.Addresses) == 1:
		return "After a rollback, MetalLB may reassign its IPs, because it expects both to be from one pool, " +
			"and both or neither to be requested. To prevent that, first make the Service single-stack"
	}
	return keepsBoth
}
