// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// announcementInputs follows all that the conditions of Services depend on, and tells which Services a change concerns
// (docs/development/design.md#planning-only-what-changed). The zero value has seen nothing, so its first update
// concerns all.
type announcementInputs struct {
	config   snapshot.ConfigFollower
	services snapshot.ServiceFollower
	reports  reportFollower

	objects snapshot.Table[*corev1.Service]
	units   announce.Units
	// outcomes combines the configuration with reports.live.
	outcomes *announce.Outcomes
	// unreachable has Herald's Services whose conditions say that clients do not reach them.
	unreachable table.Map[model.ServiceKey, telemetry.Unreachable]
}

// update takes the content of the cache, and returns the Services whose inputs have changed.
func (in *announcementInputs) update(
	objs snapshot.Objects, tables snapshot.Tables, opts snapshot.Options, debounce *debouncer,
) (changed serviceSet) {
	changed = serviceSet{}
	for c := range tables.Services.Since(in.objects) {
		changed[c.Key] = true
		in.unreachable = in.unreachable.With(c.Key, unreachableSeries(c.After, opts))
	}
	in.objects = tables.Services

	before := in.units
	objectsChanged := in.config.Update(withoutCounters(objs), opts)
	in.units = *before.Update(in.config.Config, in.services.Update(tables, nil, opts))
	for c := range in.units.ByService.Since(before.ByService) {
		changed[c.Key] = true
	}

	live := in.reports.live
	in.reports.updateL2(tables.L2Statuses, changed)
	reported := serviceSet{}
	if concernsAll := in.reports.updateNodes(objs, objectsChanged, debounce, reported); concernsAll {
		for key := range in.units.Services.Keys() {
			changed[key] = true
		}
	} else {
		in.addSharers(changed, reported)
	}
	maps.Copy(changed, reported)
	if in.reports.live != live || in.units.Config != before.Config {
		in.outcomes = in.units.Outcomes(in.reports.live)
	}
	return changed
}

// addSharers adds to changed the Services that share an IP with one of the given ones. The routes of each decide where
// the traffic of the others goes.
func (in *announcementInputs) addSharers(changed, services serviceSet) {
	ips := sets.New[netip.Addr]()
	for key := range services { // in any order
		if svc := in.units.Services.Get(key); svc != nil {
			ips.Insert(svc.Assigned...)
		}
	}
	for ip := range ips { // in any order
		for _, sharer := range in.units.ServicesAt(ip) {
			changed[sharer.Key] = true
		}
	}
}

// withoutCounters leaves out what changes with each new Service, and has no effect on the configuration: the counters
// of the pools, and the BGPSessions, which count prefixes.
func withoutCounters(objs snapshot.Objects) snapshot.Objects {
	objs.BGPSessions = nil
	objs.Pools = slices.Clone(objs.Pools)
	for i, pool := range objs.Pools {
		objs.Pools[i] = new(*pool)
		snapshot.ClearCounters(objs.Pools[i])
	}
	return objs
}

// unreachableSeries returns the labels of a Service in the metric. They are zero if the Service is nil, is not
// Herald's, or is not known to be unreachable.
func unreachableSeries(svc *corev1.Service, opts snapshot.Options) telemetry.Unreachable {
	if svc == nil || !opts.Serves(svc) || status.Unreachable(svc) == "" {
		return telemetry.Unreachable{}
	}
	return telemetry.Unreachable{Service: snapshot.NameOf(svc).String(), Reason: status.Unreachable(svc)}
}

// differences names what is not the same in two inputs that have seen the same objects last.
func (in *announcementInputs) differences(other *announcementInputs) []string {
	return slices.Concat(
		in.units.Differences(&other.units),
		in.reports.differences(&other.reports),
		prose.Strings(in.unreachable.Differing(other.unreachable)))
}

// oldestFirst sorts Services by age. Those that Herald does not serve come last.
func (in *announcementInputs) oldestFirst(keys serviceSet) []model.ServiceKey {
	var served []*model.Service
	var others []model.ServiceKey
	for key := range keys { // sorted below
		if svc := in.units.Services.Get(key); svc != nil {
			served = append(served, svc)
		} else {
			others = append(others, key)
		}
	}
	slices.SortFunc(served, (*model.Service).CompareAge)
	slices.SortFunc(others, model.ServiceKey.Compare)
	ordered := make([]model.ServiceKey, 0, len(keys))
	for _, svc := range served {
		ordered = append(ordered, svc.Key)
	}
	return append(ordered, others...)
}

// serviceInputs is what is known about one Service.
type serviceInputs struct {
	// superseded is the result of supersededReports.
	superseded []*v1beta1.ServiceL2Status

	// Service is nil if it does not exist, or if Herald does not serve it. The other fields are then zero too.
	*model.Service
	object *corev1.Service
	// outcomes must be asked only about this Service.
	outcomes   *announce.Outcomes
	unanswered announce.Unanswered
	// conflictingIPs is the result of partialConflicts.
	conflictingIPs []netip.Addr
}

// service returns the inputs of one Service.
func (in *announcementInputs) service(key model.ServiceKey) *serviceInputs {
	statuses := in.reports.l2Of(key)
	l2 := snapshot.L2Reports(statuses)
	svc := &serviceInputs{
		superseded: supersededReports(statuses, l2, in.reports.nodes.Speakers),
		Service:    in.units.Services.Get(key),
	}
	if svc.Service != nil {
		svc.object = in.objects.Get(key)
		svc.outcomes = in.outcomes.For(in.units.Of(key), l2)
		svc.unanswered = svc.outcomes.Unanswered(key)
		svc.conflictingIPs = partialConflicts(statuses)
	}
	return svc
}

// partialConflicts returns the IPs of a partly announced Service that are withheld because another host uses them. An
// example is a dual-stack Service whose IPv4 address has a conflict while its IPv6 address works.
func partialConflicts(statuses []*v1beta1.ServiceL2Status) (ips []netip.Addr) {
	for _, s := range statuses {
		if len(s.Status.Interfaces) == 0 {
			continue // the node answers for none of the IPs
		}
		for _, c := range s.Status.Conflicts {
			if ip, err := netip.ParseAddr(c.Address); err == nil {
				ips = append(ips, ip)
			}
		}
	}
	return ips
}
