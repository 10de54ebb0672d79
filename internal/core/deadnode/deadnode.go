// SPDX-License-Identifier: Apache-2.0

// Package deadnode decides which Pods of a dead node are marked not ready, so that kube-proxy stops sending
// connections to them. Kubernetes does the same about 50 seconds later.
//
// A wrong decision takes capacity away from a Service, so a node counts as dead only if all of this is true:
//
//   - Four speakers, or all if there are fewer, report the node's speaker as unreachable. No more reports are needed.
//   - The controller's own probe of the node fails. If only the speaker is down, the probe succeeds. An answer of the
//     kernel is enough, unless two of the reporters say that the node hangs: then its kubelet must respond.
//   - All of its probes have failed for requiredSilence. Marking a Pod can do lasting harm: a stalled rollout
//     replaces Pods that are not ready.
//   - The controller reaches at least two of the nodes that report it. Otherwise it is probably the controller that
//     is isolated.
//
// And even then:
//
//   - A Service keeps its last ready Pods.
//   - The node may only have paused. So a Pod stays ready if marking it would break its established connections
//     (Endpoint.NeedsReadiness).
//   - If more than a third of the nodes are dead, or were within a minute, nothing happens. Such a mass failure points
//     to a broken network. It may recover node by node, so the last nodes get a grace period too.
//   - The kubelet has the last word. Each Pod is marked once for each failure of its node. If the Pod is ready again
//     after that, the kubelet is alive.
//
// The package is pure. Plan first returns the nodes that the controller must probe (Result.Probe), and decides when it
// is called again with the results (Snapshot.Reached).
package deadnode

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

const (
	// minReporters is how many speakers must report a node as unreachable, unless there are fewer. It is the number
	// of speakers that exchange heartbeats with each node (package liveness).
	minReporters = 4
	// minConfirmations is the number of nodes that must agree, so that a single one cannot mislead the controller. The
	// controller must reach this many of a node's reporters. It also takes this many reports to treat a node as hung,
	// or to disregard a speaker's own reports.
	minConfirmations = 2
	// maxProbedReporters bounds how many reporters of one node the controller probes.
	maxProbedReporters = 5
	// maxPodsPerNamespace limits how many Pods one plan marks per namespace and node; later plans handle the rest. A
	// real node runs fewer, but a tenant who can write EndpointSlices can invent any number.
	maxPodsPerNamespace = 256
	// minSilence is the lower bound of requiredSilence.
	minSilence = time.Second
	// MaxSilence is the longest time for which a node must fail its probes before its Pods are marked.
	MaxSilence = 3 * time.Second
	// Window is how long a failure still counts towards the limit of a third of the nodes.
	Window = time.Minute
	// massFailureGrace is how long a node's Pods are left alone after the node was part of a mass failure.
	massFailureGrace = 10 * time.Second
)

// requiredSilence returns how long a node must fail the controller's probes before its Pods are marked. The probes
// begin after the dead interval, the time that the speakers take to declare a silent node failed. So with the default
// of 2 s, a VM can pause for 5 s. An administrator who shortens the dead interval prefers a quick reaction, so the wait
// shrinks with it.
func requiredSilence(s *announce.Speaker) time.Duration {
	if s == nil || s.DeadInterval == 0 {
		return MaxSilence
	}
	return min(max(s.DeadInterval*3/2, minSilence), MaxSilence)
}

// Pod identifies one Pod. The UID distinguishes it from a later Pod with the same name.
type Pod struct {
	Namespace, Name, UID string
}

func comparePods(a, b Pod) int {
	return cmp.Or(
		strings.Compare(a.Namespace, b.Namespace),
		strings.Compare(a.Name, b.Name),
		strings.Compare(a.UID, b.UID),
	)
}

// Endpoint is a ready endpoint of a Service.
type Endpoint struct {
	Service model.ServiceKey
	Node    model.NodeName
	// Pod is zero if the endpoint is not a Pod.
	Pod Pod
	// NeedsReadiness means that established connections break when the endpoint is no longer ready. kube-proxy deletes
	// the conntrack entries of its UDP flows. With externalTrafficPolicy Local, its node loses the VIP or the route.
	NeedsReadiness bool
}

// Snapshot is the input of Plan.
type Snapshot struct {
	Now time.Time
	// Speakers holds the last report of each node's speaker.
	Speakers map[model.NodeName]*announce.Speaker
	// Endpoints are the ready endpoints of all Services, in any order.
	Endpoints []Endpoint
	// Served are the Services that Herald serves. Only their Pods may be marked.
	Served map[model.ServiceKey]bool
	// Reached holds the result of the controller's latest probe of a node. Nodes that were not probed have no entry.
	Reached map[model.NodeName]bool
	// History is what this controller has done so far.
	History History
}

// Result is the output of Plan.
type Result struct {
	// Probe are the nodes that the controller must probe. While there are any, Changes is empty.
	Probe []model.NodeName
	// NeedsKubelet has the nodes whose probes succeed only if the kubelet itself responds, or the kernel refuses the
	// connection. For all others it is enough that the kernel accepts it.
	NeedsKubelet map[model.NodeName]bool
	// Silent are the nodes with Pods to mark that have failed their probes, by name. Pass it to History.RecordSilent.
	Silent []model.NodeName
	// Changes lists the dead nodes with ready Pods, by name, and then the nodes that have recovered.
	Changes []Change
	// Recheck means that the result can change without a new event, so the caller must plan again soon.
	Recheck bool
}

// Change is what happens to the Pods of one node.
type Change struct {
	Node model.NodeName
	// Alive means that the node has recovered, and that Pods become ready again. Marked Pods that are not listed are
	// left to the kubelet.
	Alive bool
	// Pods are the Pods to patch, sorted.
	Pods []Pod
	// Why explains the change. For a dead node without Pods to patch, it says why they stay ready.
	Why reason.Reason
	// MassFailure means that more than a third of the nodes are dead.
	MassFailure bool
}

// PodIndex locates one Pod in a Result: Changes[Change].Pods[Pod].
type PodIndex struct{ Change, Pod int }

// WriteOrder returns all Pods of the changes in the order in which to patch them. That is round-robin by namespace, so
// that no namespace waits for the many Pods of another one.
func (r *Result) WriteOrder() []PodIndex {
	var passes [][]PodIndex // passes[n] has the n-th Pod of each namespace
	seen := map[string]int{}
	for i, change := range r.Changes {
		for j, pod := range change.Pods {
			n := seen[pod.Namespace]
			seen[pod.Namespace]++
			if n == len(passes) {
				passes = append(passes, nil)
			}
			passes[n] = append(passes[n], PodIndex{Change: i, Pod: j})
		}
	}
	return slices.Concat(passes...)
}
