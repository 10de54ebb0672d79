// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"maps"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// ConfigFollower converts the objects that are not in Tables to the configuration for announce.Units. A new
// configuration makes every stage start again, so it leaves out what no announcement depends on. The zero value is
// ready to use. It is not safe for concurrent use.
type ConfigFollower struct {
	seen Versions
	// Config has no Services. It is replaced only if its content changes.
	Config   *model.Snapshot
	Problems []Problem
}

// Update takes the current objects, and reports whether any has changed. opt must be the same in each call.
func (f *ConfigFollower) Update(o Objects, opt Options) (objectsChanged bool) {
	if !f.seen.Update(o) {
		return false
	}
	var config model.Snapshot
	config, f.Problems = Build(o, opt)
	config.Services = nil
	config.Namespaces = nil
	config.Reservations = nil
	config.Occupied = nil
	used := config.UsedNodeLabels()
	for i := range config.Nodes {
		config.Nodes[i].Labels = only(config.Nodes[i].Labels, used)
	}
	if !reflect.DeepEqual(&config, f.Config) {
		f.Config = &config
	}
	return true
}

// only returns the labels with the given keys, or nil if there are none.
func only(labels map[string]string, keys map[string]bool) (kept map[string]string) {
	for key, value := range labels { // in any order
		if !keys[key] {
			continue
		}
		if kept == nil {
			kept = map[string]string{}
		}
		kept[key] = value
	}
	return kept
}

// ServiceFollower converts the Services whose objects have changed. The zero value is ready to use. It is not safe for
// concurrent use.
type ServiceFollower struct {
	objects   Table[*corev1.Service]
	endpoints Index[*discoveryv1.EndpointSlice]
	nodePods  Versions
	// egress has the Services that depend on the node's Pods.
	egress   map[model.ServiceKey]bool
	services model.Services
}

// Update returns the Services that Herald serves. An entry is replaced only if its content changes. opt must be the
// same in each call.
//
// Of the endpoints of a Service that is not Local, it keeps only whether there are any. A plan needs no more, and so
// the rollouts of most Services end here.
func (f *ServiceFollower) Update(t Tables, nodePods []*corev1.Pod, opt Options) model.Services {
	changed := map[model.ServiceKey]*model.Service{}
	for key := range f.changedServices(t, nodePods) { // in any order
		var svc *model.Service
		if obj := t.Services.Get(key); obj != nil {
			svc = convert(obj, f.endpoints.Of(key), nodePods, opt)
		}
		delete(f.egress, key)
		if svc != nil && svc.Egress != nil {
			f.egress[key] = true
		}
		if svc != nil && !svc.Local && len(svc.Endpoints) > 0 {
			svc.Endpoints = []model.NodeEndpoints{{Count: 1}}
		}
		if !reflect.DeepEqual(svc, f.services.Get(key)) {
			changed[key] = svc
		}
	}
	f.services = f.services.WithAll(changed)
	return f.services
}

// changedServices returns the Services that have a changed object since the last call.
func (f *ServiceFollower) changedServices(t Tables, nodePods []*corev1.Pod) map[model.ServiceKey]bool {
	if f.egress == nil {
		f.egress = map[model.ServiceKey]bool{}
	}
	changed := map[model.ServiceKey]bool{}
	for c := range t.Services.Since(f.objects) {
		changed[c.Key] = true
	}
	f.objects = t.Services
	f.endpoints.Update(t.EndpointSlices, ServiceOf, changed)
	if f.nodePods.Update(Objects{NodePods: nodePods}) {
		maps.Copy(changed, f.egress)
	}
	return changed
}
