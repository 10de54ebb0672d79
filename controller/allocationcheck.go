// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/telemetry"
)

// replanAll replaces the planner and the guard's counters with new ones, which start from nothing. It returns the full
// plan, and names what differs from the plan that the old ones have made from the same input.
func (r *allocationReconciler) replanAll(
	in allocationInput,
	partial *allocationPlan,
) (full *allocationPlan, differences []string) {
	r.planner = r.newPlanner()
	full = r.planner.plan(in)
	differences = full.differences(partial)

	var recounted poolUsers
	recounted.update(in.services, r.opts.Options)
	if !maps.Equal(recounted.counts, r.poolUsers.counts) {
		differences = append(differences, "the pools that Services use")
	}
	r.poolUsers = recounted
	return full, differences
}

// differences names the objects that two plans write differently, and any other results that differ.
func (p *allocationPlan) differences(other *allocationPlan) (names []string) {
	ours, theirs := p.patches(), other.patches()
	both := maps.Clone(ours)
	maps.Copy(both, theirs)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if ours[name] != theirs[name] {
			names = append(names, name)
		}
	}
	if !reflect.DeepEqual(p.result.Pools, other.result.Pools) {
		names = append(names, "the usage of the pools")
	}
	return names
}

// patches returns the patch of each write, by the type and name of its object.
func (p *allocationPlan) patches() map[string]string {
	patches := make(map[string]string, len(p.writes))
	for i := range p.writes {
		w := &p.writes[i]
		patches[fmt.Sprintf("%T %s", w.Object, snapshot.NameOf(w.Object))] = string(w.Patch)
	}
	return patches
}

// view plans all Services for /debug/plan. contested are those that are left to another controller.
func (in *allocationInput) view(opts snapshot.Options, contested map[model.ServiceKey]bool) telemetry.PlanView {
	objs := snapshot.Tables{Services: in.services}.AddTo(in.objs)
	built, problems := snapshot.Build(objs, opts)
	for i := range built.Services {
		built.Services[i].Contested = contested[built.Services[i].Key]
		built.Services[i].Losing = in.losing.Has(built.Services[i].Key)
	}
	config, services := in.withFrozenPools(built).Split()
	snap := in.forAllocator(services).Snapshot(config)
	return telemetry.PlanView{At: in.now, Snapshot: &snap, Plan: dynamic.Plan(snap).Result, Problems: problems}
}
