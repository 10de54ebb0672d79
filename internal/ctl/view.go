// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// View is a snapshot of a cluster together with the results of the planners: the code with which the controller assigns
// IPs (IPAM) and the speakers determine which nodes may announce them (Announce). heraldctl runs that code itself.
// Callers must not modify the fields of a View. It is safe for concurrent use.
type View struct {
	Cluster  *cluster.State
	Snapshot model.Snapshot
	Problems []snapshot.Problem // objects that are invalid, or that have a warning
	IPAM     ipam.Result
	Announce announce.Result

	// What the speakers report.
	BGPPaths map[model.Part][]announce.Path // the nodes that may announce each part with BGP
	Speakers map[model.NodeName]*announce.Speaker
	// Dead is the set of nodes that other speakers report as unreachable. Their last reports still exist.
	Dead map[model.NodeName]bool
	// Proxies maps a node whose speaker is down to the node that answers ARP and NDP on its behalf.
	Proxies map[model.NodeName]model.NodeName
	// Faults maps each node that fails a health check to that failure.
	Faults map[model.NodeName]announce.Fault
	// unconfirmed is the set of nodes that may be dead too, with nobody left to report that.
	unconfirmed map[model.NodeName]bool
	// KubeletLost is the set of nodes that Kubernetes has lost contact with.
	KubeletLost map[model.NodeName]bool

	// mu guards outcomes and servers, which cache their results. The web UI reads a View concurrently.
	mu sync.Mutex
	// outcomes is what the controller derives from the reports.
	outcomes *announce.Outcomes
	// servers caches the results of Servers.
	servers serverCache

	// Indexes of the cluster's objects.
	Objects  map[model.ServiceKey]*corev1.Service
	services map[model.ServiceKey]*model.Service
	Sessions map[SessionID]*v1alpha1.BGPSession
	Gateways map[model.NodeName][]string                  // the names of the sessions with default gateways
	States   map[string]*v1beta1.ConfigurationStateStatus // by node
	ready    map[placement]bool                           // where there are Pods, and whether one is ready
}

// SessionID identifies a BGP session. Peer is the name of the BGPPeer, or PEER/GATEWAY for a default gateway.
type SessionID struct{ Node, Peer string }

// placement is a component of Herald on one node or, if node is empty, on any node.
type placement struct{ component, node string }

// NewView runs the planners on a cluster. The cluster must not change afterwards.
func NewView(c *cluster.State) *View {
	v := &View{Cluster: c}
	v.buildIndexes()
	v.Snapshot, v.Problems = buildSnapshot(c)
	v.IPAM = dynamic.Plan(v.Snapshot).Result
	v.Announce = announce.Plan(&v.Snapshot, "")
	v.services = make(map[model.ServiceKey]*model.Service, len(v.Snapshot.Services))
	for i := range v.Snapshot.Services {
		v.services[v.Snapshot.Services[i].Key] = &v.Snapshot.Services[i]
	}
	v.addReports(snapshot.Reports(c.Objects))
	v.servers = serverCache{byKey: map[string]*Servers{}}
	return v
}

// buildIndexes fills the maps that find the cluster's objects.
func (v *View) buildIndexes() {
	v.Objects = map[model.ServiceKey]*corev1.Service{}
	for _, s := range v.Cluster.Services {
		v.Objects[cluster.KeyOf(s)] = s
	}

	v.Sessions = map[SessionID]*v1alpha1.BGPSession{}
	v.Gateways = map[model.NodeName][]string{}
	for _, s := range v.Cluster.BGPSessions {
		id := SessionIDOf(s)
		v.Sessions[id] = s
		if s.Status.Gateway != "" {
			node := model.NodeName(id.Node)
			v.Gateways[node] = append(v.Gateways[node], id.Peer)
		}
	}

	v.States = map[string]*v1beta1.ConfigurationStateStatus{}
	for _, s := range v.Cluster.ConfigurationStates {
		v.States[s.Labels[api.LabelNodeName]] = &s.Status
	}

	v.ready = map[placement]bool{}
	for _, p := range v.Cluster.Pods {
		for _, at := range []placement{{component: p.Component, node: p.Node}, {component: p.Component}} {
			v.ready[at] = v.ready[at] || p.Ready || v.AwaitsBGP(p)
		}
	}
}

// AwaitsBGP reports whether a Pod is a starting speaker that is not ready because it waits for BGP. Such a speaker
// already announces VIPs and reports its state, so it is not Down.
func (v *View) AwaitsBGP(p cluster.ComponentPod) bool {
	if p.Component != api.ComponentSpeaker || !p.Starting {
		return false
	}
	return slices.ContainsFunc(v.Cluster.BGPSessions, func(s *v1alpha1.BGPSession) bool {
		return SessionIDOf(s).Node == p.Node
	})
}

// addReports combines the announcement plan with what the speakers report, as the controller does.
func (v *View) addReports(reports announce.Reports) {
	v.Speakers = maps.Clone(reports.Speakers)
	v.judgeSpeakers(&reports)
	v.Faults = v.currentFaults(&reports)
	if len(reports.Speakers) == 0 {
		v.assumeSpeakers(&reports)
	}
	reports.Forget(v.Dead)
	reports.Forget(v.unconfirmed)
	// The controller does not watch the speakers' Pods, so it takes longer to notice that these sessions have ended.
	maps.DeleteFunc(reports.Sessions, func(node model.NodeName, _ announce.Sessions) bool {
		return v.Down(api.ComponentSpeaker, string(node))
	})
	v.Proxies = reports.Proxies()
	v.outcomes = v.Announce.Outcomes(&reports)
	v.BGPPaths = v.Announce.Paths(&reports)
}

// judgeSpeakers finds out which speakers run. The other speakers know that better than Kubernetes, which marks all Pods
// of a node as not ready if only its kubelet stops.
func (v *View) judgeSpeakers(reports *announce.Reports) {
	v.Dead = reports.Dead()
	v.unconfirmed = reports.Unconfirmed(func(node model.NodeName) bool {
		return v.Down(api.ComponentSpeaker, string(node))
	})
	v.KubeletLost = map[model.NodeName]bool{}
	for node, up := range reports.NodesUp { // iteration order does not affect the result
		v.KubeletLost[node] = !up
		if v.OnlyKubeletLost(node) && !v.LacksSpeaker(node) {
			v.ready[placement{component: api.ComponentSpeaker, node: string(node)}] = true
		}
	}
}

// OnlyKubeletLost reports whether Kubernetes has lost contact with a node whose speaker the other speakers still reach.
func (v *View) OnlyKubeletLost(node model.NodeName) bool {
	return v.KubeletLost[node] && v.Speakers[node] != nil && !v.Dead[node] && !v.unconfirmed[node]
}

// assumeSpeakers adds a speaker for each node that may have one. It is for users who may not list ConfigurationStates,
// without which no other report would count.
func (v *View) assumeSpeakers(reports *announce.Reports) {
	for i := range v.Snapshot.Nodes {
		if node := v.Snapshot.Nodes[i].Name; v.speakerRuns(node) {
			reports.Speakers[node] = &announce.Speaker{Node: node}
		}
	}
}

// Down reports whether it is known that no Pod of the component is ready on the node or, if node is empty, on any node.
func (v *View) Down(component, node string) bool {
	return len(v.Cluster.Pods) > 0 && !v.ready[placement{component: component, node: node}]
}

// LacksSpeaker reports whether it is known that no speaker is scheduled on a node, for example because of a taint.
func (v *View) LacksSpeaker(node model.NodeName) bool {
	_, scheduled := v.ready[placement{component: api.ComponentSpeaker, node: string(node)}]
	return len(v.Cluster.Pods) > 0 && !scheduled
}

// WhyStale says why the reports of a node's speaker are out of date. It returns "" if they are current.
func (v *View) WhyStale(node model.NodeName) string {
	switch {
	case v.KubeletLost[node] && !v.OnlyKubeletLost(node):
		return "Kubernetes has lost contact with the node"
	case v.Down(api.ComponentSpeaker, string(node)):
		return "no speaker Pod is ready on the node"
	case v.Dead[node]:
		return "other speakers cannot reach its speaker"
	}
	return ""
}

// SpeakerState returns the status that a node's speaker has published, or an empty one.
func (v *View) SpeakerState(node string) *v1beta1.ConfigurationStateStatus {
	return cmp.Or(v.States[node], &v1beta1.ConfigurationStateStatus{})
}

// StatusLimit returns the limit for ServiceBGPStatus objects, if a speaker reports that the cluster exceeds it.
func (v *View) StatusLimit() (limit int32, exceeded bool) {
	for _, s := range v.Cluster.ConfigurationStates {
		if s.Status.BGPStatusLimit != nil {
			return *s.Status.BGPStatusLimit, true
		}
	}
	return 0, false
}

// Owner is a node that answers ARP and NDP for a Service.
type Owner struct {
	Node       string
	Interfaces []string // sorted
}

// Owners returns the nodes that answer ARP and NDP for a part, sorted by name. Usually there is at most one.
func (v *View) Owners(id model.Part) (owners []Owner) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, report := range v.outcomes.Owners(id, v.recordedAnnouncer(id)) {
		owners = append(owners, Owner{Node: string(report.Node), Interfaces: report.Interfaces})
	}
	return owners
}

// recordedAnnouncer returns who announces a part according to the status of its Service.
func (v *View) recordedAnnouncer(id model.Part) announce.Announcer {
	return snapshot.RecordOf(v.Objects[id.Service]).AnnouncerOf(id.IP)
}

// GroupOwners returns the nodes that answer for any part of a VIP group, and the interfaces that they use, both sorted.
func (v *View) GroupOwners(g *announce.Group) (nodes, interfaces []string) {
	for _, id := range g.Parts {
		for _, o := range v.Owners(id) {
			nodes = append(nodes, o.Node)
			interfaces = append(interfaces, o.Interfaces...)
		}
	}
	return sorted.Set(nodes), sorted.Set(interfaces)
}

// Service returns the Service with that key, if Herald serves it.
func (v *View) Service(key model.ServiceKey) (*model.Service, bool) {
	svc, ok := v.services[key]
	return svc, ok
}

// Part is a Service restricted to a set of IPs that are announced together. Most Services have a single part. A Service
// with several IPs of one family has one part per IP.
type Part struct {
	*model.Service
	ID model.Part
}

// Parts returns the parts of a Service that Herald serves. Most Services have one.
func (v *View) Parts(key model.ServiceKey) []Part {
	var out []Part
	for _, id := range v.Announce.Parts(key) {
		svc, _ := v.Announce.Service(id)
		out = append(out, Part{Service: svc, ID: id})
	}
	return out
}

// AnnouncementFailure returns why a part is unreachable according to the heraldlb.io/Announced condition, or the zero
// Reason. The condition covers the whole Service, so if that has several parts, the speakers' reports determine which
// ones are affected.
func (v *View) AnnouncementFailure(id model.Part) reason.Reason {
	failure := failureOf(Condition(v.Objects[id.Service], api.ConditionAnnounced))
	if failure.Code == "" || !id.IP.IsValid() {
		return failure
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	why := v.outcomes.Outcome(id, v.recordedAnnouncer(id)).Reason
	if why.Good() {
		return reason.Reason{}
	}
	return why
}

// HasNode reports whether the cluster has a node with that name.
func (v *View) HasNode(name string) bool { return v.Snapshot.Node(model.NodeName(name)) != nil }

// PoolOf names the pool of a Service's i-th IP: the one that the controller has recorded or, if that is ambiguous, the
// one that contains the IP. It returns "" if the pool is unknown.
func (v *View) PoolOf(svc *model.Service, i int) string {
	if len(svc.AssignedPools) == 1 {
		return svc.AssignedPools[0]
	}
	if len(svc.AssignedPools) == len(svc.Assigned) {
		return svc.AssignedPools[i]
	}
	for p := range v.Snapshot.Pools {
		if v.Snapshot.Pools[p].Contains(svc.Assigned[i]) {
			return v.Snapshot.Pools[p].Name
		}
	}
	return ""
}

// Matches reports whether a value passes a filter. An empty filter admits every value.
func Matches(filter, value string) bool {
	return filter == "" || filter == value
}

// NotFoundError returns the error for a Service that does not exist. It names Services of that name in other
// namespaces.
func (v *View) NotFoundError(key model.ServiceKey) error {
	var sameName []model.ServiceKey
	for _, s := range v.Cluster.Services {
		if s.Name == key.Name {
			sameName = append(sameName, cluster.KeyOf(s))
		}
	}
	if len(sameName) > 0 {
		return fmt.Errorf("there is no Service %s; did you mean %s?", key, render.Enumerate(sameName, 5))
	}
	return fmt.Errorf("there is no Service %s; "+
		"see kubectl get services -A (a dump has only those with an external IP or of type LoadBalancer)", key)
}

// NotServedError returns the error for a Service that does not exist, or that Herald does not serve.
func (v *View) NotServedError(key model.ServiceKey) error {
	if v.Objects[key] == nil {
		return fmt.Errorf("there is no Service %s of type LoadBalancer", key)
	}
	//nolint:staticcheck // a name has a capital letter
	return fmt.Errorf("Herald does not serve Service %s: see heraldctl explain service %[1]s", key)
}
