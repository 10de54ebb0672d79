// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// fullPlanInterval is how long the announcementReconciler may go on planning only what has changed. It is shorter than
// the period of the resync, which therefore plans everything.
const fullPlanInterval = 5 * time.Minute

// scope is the set of Services that one reconcile plans, including deleted ones.
type scope struct {
	all      bool
	services sets.Set[model.ServiceKey]
}

// without deletes the entries of the Services in a scope, and returns the remaining ones.
func without[V any](entries map[model.ServiceKey]V, s scope) map[model.ServiceKey]V {
	if s.all {
		return map[model.ServiceKey]V{}
	}
	for key := range s.services { // in any order
		delete(entries, key)
	}
	return entries
}

func reportedService(s *v1beta1.ServiceL2Status) model.ServiceKey {
	return snapshot.ReportedPart(s).Service
}

// changeTracker finds the Services whose conditions may be out of date
// (docs/development/design.md#planning-only-what-changed). What is announced for a Service depends only on its own
// objects, on the Services that share its IPs, and on the clusterState. The zero value is ready to use.
type changeTracker struct {
	services       versions[*corev1.Service]
	endpointSlices versions[*discoveryv1.EndpointSlice]
	l2Statuses     versions[*v1beta1.ServiceL2Status]
	// users are the Services that have each IP.
	users   multimap[netip.Addr, *corev1.Service]
	cluster clusterState
	// unsettled are the Services that the next reconcile must plan even if their objects stay the same.
	unsettled []model.ServiceKey
	// fullPlanDue is when the scope is next widened to all Services.
	fullPlanDue time.Time
}

// clusterState is the input that concerns all Services: the nodes, the configuration, and what the speakers report
// about their nodes.
type clusterState struct {
	snapshot model.Snapshot
	reports  announce.Reports
}

// next returns the scope of a reconcile. It must be followed by settle.
func (t *changeTracker) next(objs snapshot.Objects, opts snapshot.Options, now time.Time) scope {
	cluster, reported := clusterStateOf(objs, opts)
	changed := sets.New(slices.Concat(t.unsettled, reported)...)
	t.unsettled = reported // a Service changes again when the report about it ends

	formerIPs := t.updateServices(objs.Services, changed)
	t.endpointSlices.update(objs.EndpointSlices, snapshot.ServiceOf, changed)
	t.l2Statuses.update(objs.L2Statuses, reportedService, changed)

	hasFault := len(cluster.reports.Dead()) > 0 || len(cluster.reports.Faults()) > 0
	if hasFault || !now.Before(t.fullPlanDue) || !reflect.DeepEqual(cluster, t.cluster) {
		t.cluster = cluster
		t.fullPlanDue = now.Add(fullPlanInterval)
		return scope{all: true}
	}
	t.addSharers(changed, formerIPs)
	return scope{services: changed}
}

// updateServices is versions.update for the Services. It returns the IPs of the versions that have disappeared.
func (t *changeTracker) updateServices(objs []*corev1.Service, changed sets.Set[model.ServiceKey]) (ips []netip.Addr) {
	added, removed := t.services.update(objs, keyOf, changed)
	for _, svc := range removed {
		for _, ip := range snapshot.Assigned(svc) {
			t.users.remove(ip, svc)
			ips = append(ips, ip)
		}
	}
	for _, svc := range added {
		for _, ip := range snapshot.Assigned(svc) {
			t.users.add(ip, svc)
		}
	}
	return ips
}

// addSharers adds the Services to changed that have one of the given IPs, or share an IP with a changed Service,
// directly or through others.
func (t *changeTracker) addSharers(changed sets.Set[model.ServiceKey], ips []netip.Addr) {
	for _, svc := range t.services.of(changed) {
		ips = append(ips, snapshot.Assigned(svc)...)
	}
	visited := sets.New[netip.Addr]()
	for next := 0; next < len(ips); next++ { // ips is also the queue
		if visited.Has(ips[next]) {
			continue
		}
		visited.Insert(ips[next])
		for _, svc := range t.users[ips[next]] {
			changed.Insert(keyOf(svc))
			ips = append(ips, snapshot.Assigned(svc)...)
		}
	}
}

// narrow returns the objects of the last call to next, without those of the Services outside the scope.
func (t *changeTracker) narrow(objs snapshot.Objects, s scope) snapshot.Objects {
	if !s.all {
		objs.Services = t.services.of(s.services)
		objs.EndpointSlices = t.endpointSlices.of(s.services)
		objs.L2Statuses = t.l2Statuses.of(s.services)
	}
	return objs
}

// settle records what a reconcile has left unfinished: its writes, which may fail, and the states that it debounces.
func (t *changeTracker) settle(writes []status.Write, observations map[subject]observation) {
	for id := range observations { // in any order
		t.unsettled = append(t.unsettled, id.service)
	}
	for _, w := range writes {
		switch obj := w.Object.(type) {
		case *corev1.Service:
			t.unsettled = append(t.unsettled, keyOf(obj))
		case *v1beta1.ServiceL2Status:
			t.unsettled = append(t.unsettled, reportedService(obj))
		}
	}
}

// clusterStateOf returns the clusterState, and the Services that the speakers name in the reports about their nodes.
// Routes that wait for kube-proxy are routine, and are not part of the state.
func clusterStateOf(objs snapshot.Objects, opts snapshot.Options) (state clusterState, reported []model.ServiceKey) {
	objs.Services = nil
	objs.EndpointSlices = nil
	objs.L2Statuses = nil
	state.snapshot, _ = snapshot.Build(objs, opts)
	state.reports = snapshot.Reports(objs)
	for node, sessions := range state.reports.Sessions { // in any order
		reported = append(reported, sessions.Waiting...)
		sessions.Waiting = nil
		state.reports.Sessions[node] = sessions
	}
	for _, speaker := range state.reports.Speakers {
		for _, port := range speaker.Health.Unanswered {
			reported = append(reported, port.Service)
		}
	}
	return state, reported
}

// versions are the cached objects of one kind. A cache replaces an object and never modifies it, so a pointer
// identifies a version. Comparing them needs no events, and so cannot miss one.
type versions[T comparable] struct {
	byService multimap[model.ServiceKey, T]
	// listedIn has the last round in which each object was listed.
	listedIn map[T]uint64
	round    uint64
}

// update takes the current objects. It returns those that have appeared and disappeared since the last call, and adds
// their Services to changed.
func (v *versions[T]) update(
	objs []T, serviceOf func(T) model.ServiceKey, changed sets.Set[model.ServiceKey],
) (added, removed []T) {
	if v.listedIn == nil {
		v.listedIn = map[T]uint64{}
	}
	v.round++
	for _, obj := range objs {
		if v.listedIn[obj] == 0 {
			added = append(added, obj)
			v.byService.add(serviceOf(obj), obj)
			changed.Insert(serviceOf(obj))
		}
		v.listedIn[obj] = v.round
	}
	for obj, round := range v.listedIn { // in any order
		if round != v.round {
			removed = append(removed, obj)
			delete(v.listedIn, obj)
			v.byService.remove(serviceOf(obj), obj)
			changed.Insert(serviceOf(obj))
		}
	}
	return added, removed
}

// of returns the objects of some Services, in any order.
func (v *versions[T]) of(services sets.Set[model.ServiceKey]) (objs []T) {
	for key := range services {
		objs = append(objs, v.byService[key]...)
	}
	return objs
}

// multimap maps a key to several values. The zero value is ready to use.
type multimap[K, V comparable] map[K][]V

func (m *multimap[K, V]) add(key K, value V) {
	if *m == nil {
		*m = multimap[K, V]{}
	}
	(*m)[key] = append((*m)[key], value)
}

func (m *multimap[K, V]) remove(key K, value V) {
	(*m)[key] = slices.DeleteFunc((*m)[key], func(v V) bool { return v == value })
	if len((*m)[key]) == 0 {
		delete(*m, key)
	}
}
