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
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// View is a Cluster together with the planners' results for it. It has the facts that the commands share.
type View struct {
	cluster  *cluster.State
	snap     model.Snapshot
	problems []snapshot.Problem // objects that are invalid, or that have a warning
	ipam     ipam.Result
	announce announce.Result

	// What the speakers report.
	bgpPaths map[model.Part][]announce.Path // the nodes that may announce each part with BGP
	speakers map[model.NodeName]*announce.Speaker
	// dead are the nodes that other speakers report as unreachable. Their last reports still exist.
	dead map[model.NodeName]bool
	// proxies maps a node whose speaker is down to the node that answers ARP and NDP on its behalf.
	proxies map[model.NodeName]model.NodeName
	// faults has the nodes that fail a health check.
	faults map[model.NodeName]announce.Fault
	// proxiedOwners has the owner of each part whose owner is a key of proxies.
	proxiedOwners map[model.Part]model.NodeName
	// outcomes returns what the controller derives from the reports. Few commands need it.
	outcomes func() *announce.Outcomes
	// clients is the result of AskSpeakers.
	clients []clientReport

	// segments caches the results of segmentOf, by VIP. The web UI reads a View concurrently.
	segments sync.Map

	// Indexes of the cluster's objects.
	objects        map[model.ServiceKey]*corev1.Service
	reportedOwners map[model.Part][]owner
	sessions       map[sessionID]*v1alpha1.BGPSession
	gateways       map[model.NodeName][]string                  // the names of the sessions with default gateways
	states         map[string]*v1beta1.ConfigurationStateStatus // by node
	ready          map[placement]bool                           // where a Pod is ready
}

// sessionID identifies a BGP session. Its peer is a bgp.SessionName.
type sessionID struct{ node, peer string }

// placement is a component of Herald on one node or, if node is empty, on any node.
type placement struct{ component, node string }

// NewView runs the planners on a cluster. The cluster must not change afterwards.
func NewView(c *cluster.State) *View {
	v := &View{cluster: c, reportedOwners: reportedOwners(c)}
	v.buildIndexes()
	v.snap, v.problems = buildSnapshot(c, v.objects)
	v.ipam = dynamic.Plan(v.snap).Result
	v.announce = announce.Plan(&v.snap, "")
	v.addReports(snapshot.Reports(objectsOf(c)))
	v.outcomes = sync.OnceValue(func() *announce.Outcomes {
		reports := snapshot.Reports(objectsOf(c))
		reports.Forget(v.dead)
		return v.announce.Outcomes(&reports)
	})
	return v
}

// buildIndexes fills the maps that find the cluster's objects.
func (v *View) buildIndexes() {
	v.objects = map[model.ServiceKey]*corev1.Service{}
	for _, s := range v.cluster.Services {
		v.objects[keyOf(s)] = s
	}

	v.sessions = map[sessionID]*v1alpha1.BGPSession{}
	v.gateways = map[model.NodeName][]string{}
	for _, s := range v.cluster.Sessions {
		id := sessionIDOf(s)
		v.sessions[id] = s
		if s.Status.Gateway != "" {
			node := model.NodeName(id.node)
			v.gateways[node] = append(v.gateways[node], id.peer)
		}
	}

	v.states = map[string]*v1beta1.ConfigurationStateStatus{}
	for _, s := range v.cluster.States {
		v.states[s.Labels[api.LabelNodeName]] = &s.Status
	}

	v.ready = map[placement]bool{}
	for _, p := range v.cluster.Pods {
		if p.Ready {
			v.ready[placement{component: p.Component, node: p.Node}] = true
			v.ready[placement{component: p.Component}] = true
		}
	}
}

// addReports combines the announcement plan with what the speakers report.
func (v *View) addReports(reports announce.Reports) {
	v.speakers = reports.Speakers
	v.dead = reports.Dead()
	v.faults = v.currentFaults(&reports)
	live := announce.Reports{Speakers: maps.Clone(reports.Speakers)}
	live.Forget(v.dead)
	v.proxies = live.Proxies()

	v.proxiedOwners = map[model.Part]model.NodeName{}
	for i := range v.snap.Services {
		for _, p := range v.parts(v.snap.Services[i].Key) {
			if v.proxies[p.Owner] != "" && v.announce.Verdict(announce.ProtocolL2, p.id).Code == "" {
				v.proxiedOwners[p.id] = p.Owner
			}
		}
	}

	maps.DeleteFunc(reports.Sessions, func(node model.NodeName, _ announce.Sessions) bool {
		return v.whyStale(node) != ""
	})
	v.bgpPaths = v.announce.Paths(&reports)
}

func keyOf(s *corev1.Service) model.ServiceKey {
	return model.ServiceKey{Namespace: s.Namespace, Name: s.Name}
}

// down reports whether it is known that no Pod of the component is ready on the node or, if node is empty, on any node.
func (v *View) down(component, node string) bool {
	return len(v.cluster.Pods) > 0 && !v.ready[placement{component: component, node: node}]
}

// whyStale says why the reports of a node's speaker are out of date. It returns "" if they are current.
func (v *View) whyStale(node model.NodeName) string {
	switch {
	case v.dead[node]:
		return "other speakers cannot reach the node"
	case v.down(api.ComponentSpeaker, string(node)):
		return "no speaker Pod is ready on the node"
	}
	return ""
}

// speakerState returns the status that a node's speaker has published, or an empty one.
func (v *View) speakerState(node string) *v1beta1.ConfigurationStateStatus {
	return cmp.Or(v.states[node], &v1beta1.ConfigurationStateStatus{})
}

// statusLimit returns the limit for ServiceBGPStatus objects, if a speaker reports that the cluster exceeds it.
func (v *View) statusLimit() (limit int32, exceeded bool) {
	for _, s := range v.cluster.States {
		if s.Status.BGPStatusLimit != nil {
			return *s.Status.BGPStatusLimit, true
		}
	}
	return 0, false
}

// owners returns the nodes that answer ARP and NDP for a part, in a slice that the caller may change. During a
// failover, the dead owner's report still exists beside the new owner's: then the dead owner is left out.
func (v *View) owners(id model.Part) []owner {
	all := v.reportedOwners[id]
	if node := v.proxiedOwners[id]; len(all) == 0 && node != "" {
		return []owner{{node: string(node)}}
	}
	alive := slices.DeleteFunc(slices.Clone(all), func(o owner) bool { return v.dead[model.NodeName(o.node)] })
	if len(alive) == 0 {
		return slices.Clone(all)
	}
	return alive
}

// service returns the Service with that key, if Herald serves it.
func (v *View) service(key model.ServiceKey) (*model.Service, bool) {
	i := slices.IndexFunc(v.snap.Services, func(s model.Service) bool { return s.Key == key })
	if i < 0 {
		return nil, false
	}
	return &v.snap.Services[i], true
}

// part is a Service, limited to the IPs of one model.Part.
type part struct {
	*model.Service
	id model.Part
}

// parts returns the parts of a Service that Herald serves. Most Services have one.
func (v *View) parts(key model.ServiceKey) []part {
	var out []part
	for _, id := range v.announce.Parts(key) {
		svc, _ := v.announce.Service(id)
		out = append(out, part{Service: svc, id: id})
	}
	return out
}

// announcementFailure returns why clients do not reach a part according to the condition heraldlb.io/Announced, or the
// zero Reason. For a Service with several parts, the reports of the speakers tell which of them the condition is about.
func (v *View) announcementFailure(id model.Part) reason.Reason {
	obj := v.objects[id.Service]
	failure := failureOf(condition(obj, api.ConditionAnnounced))
	if failure.Code == "" || !id.IP.IsValid() {
		return failure
	}
	why := v.outcomes().Outcome(id, snapshot.RecordOf(obj).AnnouncerOf(id.IP)).Reason
	if why.Good() {
		return reason.Reason{}
	}
	return why
}

// describePart names a part in a sentence.
func describePart(id model.Part) string {
	if id.IP.IsValid() {
		return fmt.Sprintf("%s of Service %s", id.IP, id.Service)
	}
	return "Service " + id.Service.String()
}

func (v *View) hasNode(name string) bool {
	return slices.ContainsFunc(v.snap.Nodes, func(n model.Node) bool { return string(n.Name) == name })
}

// decision returns the allocator's decision for a Service, or nil if Herald does not serve it.
func (v *View) decision(key model.ServiceKey) *ipam.Decision {
	byKey := func(d ipam.Decision, k model.ServiceKey) int { return d.Key.Compare(k) }
	i, ok := slices.BinarySearchFunc(v.ipam.Services, key, byKey)
	if !ok {
		return nil
	}
	return &v.ipam.Services[i]
}

// poolOf names the pool of a Service's i-th IP: the one that the controller has recorded or, if that is ambiguous, the
// one that contains the IP. It returns "" if the pool is unknown.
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

// poolNames lists the pools as part of an error message.
func (v *View) poolNames() string {
	if len(v.snap.Pools) == 0 {
		return "no pools exist"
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

// admits reports whether a value passes a filter. An empty filter admits every value.
func admits(filter, value string) bool {
	return filter == "" || filter == value
}
