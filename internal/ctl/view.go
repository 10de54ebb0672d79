// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// View is a cluster with what the planners make of it.
type View struct {
	cluster  *Cluster
	snap     model.Snapshot
	problems []snapshot.Problem
	ipam     ipam.Result
	announce announce.Result
	routed   map[model.ServiceKey][]announce.Path
	speakers map[model.NodeName]*announce.Speaker
	dead     map[model.NodeName]bool             // their last reports are still there
	standIns map[model.NodeName]model.NodeName   // see announce.Reports
	kept     map[model.ServiceKey]model.NodeName // owners for which other nodes stand in

	// These find objects of the cluster quickly.
	objects  map[model.ServiceKey]*corev1.Service
	reported map[model.ServiceKey][]owner
	sessions map[[2]string]*v1alpha1.BGPSession           // by node and peer
	gateways map[model.NodeName][]string                  // the names of the sessions with default gateways
	states   map[string]*v1beta1.ConfigurationStateStatus // by node
	ready    map[[2]string]bool                           // by component and node, and by component alone
}

// NewView runs the planners. The cluster must not change afterwards.
func NewView(c *Cluster) *View {
	v := &View{
		cluster: c, reported: c.owners(), kept: map[model.ServiceKey]model.NodeName{}, gateways: map[model.NodeName][]string{},
		objects: map[model.ServiceKey]*corev1.Service{}, sessions: map[[2]string]*v1alpha1.BGPSession{}, ready: map[[2]string]bool{},
	}
	for _, s := range c.Services {
		v.objects[model.ServiceKey{Namespace: s.Namespace, Name: s.Name}] = s
	}
	for _, s := range c.Sessions {
		node, peer := sessionNames(s)
		v.sessions[[2]string{node, peer}] = s
		if s.Status.Gateway != "" {
			v.gateways[model.NodeName(node)] = append(v.gateways[model.NodeName(node)], peer)
		}
	}
	v.states = map[string]*v1beta1.ConfigurationStateStatus{}
	for _, s := range c.States {
		v.states[s.Labels[api.LabelNodeName]] = &s.Status
	}
	for _, p := range c.Pods {
		if p.Ready {
			v.ready[[2]string{p.Component, p.Node}], v.ready[[2]string{p.Component}] = true, true
		}
	}
	v.snap, v.problems = c.snapshot(v.objects)
	v.ipam = dynamic.Plan(v.snap).Result
	v.announce = announce.Plan(&v.snap, "")
	reports := snapshot.Reports(c.objects())
	v.speakers, v.dead, v.standIns = reports.Speakers, reports.Dead(), reports.Proxies()
	for i := range v.snap.Services {
		if svc := &v.snap.Services[i]; v.standIns[svc.Owner] != "" && v.announce.Verdict(announce.ProtocolL2, svc.Key).Code == "" {
			v.kept[svc.Key] = svc.Owner
		}
	}
	maps.DeleteFunc(reports.Sessions, func(node model.NodeName, _ announce.Sessions) bool { return v.silent(node) != "" })
	v.routed = v.announce.Paths(&reports)
	return v
}

// down reports whether it is known that no Pod of the component is ready: on
// that node or, if node is empty, on any.
func (v *View) down(component, node string) bool {
	return len(v.cluster.Pods) > 0 && !v.ready[[2]string{component, node}]
}

// says returns what the speaker of a node says of itself, which may be nothing.
func (v *View) says(node string) *v1beta1.ConfigurationStateStatus {
	return cmp.Or(v.states[node], &v1beta1.ConfigurationStateStatus{})
}

// statusLimit returns the limit for ServiceBGPStatus objects, if a speaker says that the cluster has passed it.
func (v *View) statusLimit() (limit int32, passed bool) {
	for _, s := range v.cluster.States {
		if s.Status.BGPStatusLimit != nil {
			return *s.Status.BGPStatusLimit, true
		}
	}
	return 0, false
}

// owners returns the nodes that report that they answer for a Service. While a living
// node takes over from a dead one, both do: then the dead one does not count.
func (v *View) owners(key model.ServiceKey) []owner {
	all := v.reported[key]
	if node := v.kept[key]; len(all) == 0 && node != "" {
		return []owner{{node: string(node)}}
	}
	all = slices.Clone(all)
	alive := slices.DeleteFunc(slices.Clone(all), func(o owner) bool { return v.dead[model.NodeName(o.node)] })
	if len(alive) == 0 {
		return all
	}
	return alive
}

// service finds a Service that is Herald's to serve.
func (v *View) service(key model.ServiceKey) (*model.Service, bool) {
	i := slices.IndexFunc(v.snap.Services, func(s model.Service) bool { return s.Key == key })
	if i < 0 {
		return nil, false
	}
	return &v.snap.Services[i], true
}

func (v *View) hasNode(name string) bool {
	return slices.ContainsFunc(v.snap.Nodes, func(n model.Node) bool { return string(n.Name) == name })
}

// decision finds what a plan says about a Service. Nil: nothing.
func decision(plan *ipam.Result, key model.ServiceKey) *ipam.Decision {
	i, ok := slices.BinarySearchFunc(plan.Services, key, func(d ipam.Decision, k model.ServiceKey) int { return d.Key.Compare(k) })
	if !ok {
		return nil
	}
	return &plan.Services[i]
}

// poolOf names the pool that the i-th address of a Service is from: what the
// controller wrote down, or if that says too little, the pool that has the
// address. Empty: unknown.
func (v *View) poolOf(svc *model.Service, i int) string {
	if len(svc.AssignedPools) == 1 {
		return svc.AssignedPools[0]
	}
	if len(svc.AssignedPools) == len(svc.Assigned) {
		return svc.AssignedPools[i]
	}
	for p := range v.snap.Pools {
		if v.snap.Pools[p].Contains(svc.Assigned[i]) {
			return v.snap.Pools[p].Name
		}
	}
	return ""
}

// poolNames lists the pools in words for an error.
func (v *View) poolNames() string {
	if len(v.snap.Pools) == 0 {
		return "there is none at all"
	}
	if len(v.snap.Pools) == 1 {
		return "the only pool is " + v.snap.Pools[0].Name
	}
	names := make([]string, len(v.snap.Pools))
	for i := range v.snap.Pools {
		names[i] = v.snap.Pools[i].Name
	}
	return fmt.Sprintf("the pools are %s", enumerate(names, 10))
}
