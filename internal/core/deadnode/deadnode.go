// SPDX-License-Identifier: Apache-2.0

// Package deadnode decides which Pods of a dead node are marked not ready, so that kube-proxy stops sending connections
// to them. Kubernetes does the same about 50 seconds later.
//
// A wrong decision takes capacity away from a Service, so a node counts as dead only if all of this is true:
//
//   - Four speakers, or all if there are fewer, say that they do not hear the speaker of the node. Nobody waits for the others.
//   - The controller cannot reach the node either. If only the speaker is missing, it can.
//   - The controller reaches at least two of the nodes whose speakers say so. If not, it is probably the controller that
//     is cut off.
//
// And even then:
//
//   - A Service keeps its last ready Pods.
//   - If more than a third of the nodes are dead, or were within a minute, nothing happens: that is no dead node, but a
//     broken network. It may come back node by node, so the last ones get some time, too.
//   - The kubelet has the last word. Each Pod is marked once for each death of its node. If the Pod is ready again after
//     that, the kubelet lives.
//
// The package is pure: Plan first says which nodes the controller must try to reach (Ask), and decides when it is called
// again with the answers.
package deadnode

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

const (
	// enough is how many nodes must say that a node is dead, and be reached by the controller.
	enough = 2
	// mostAsked bounds how many of them the controller tries to reach.
	mostAsked = 5
	// mostMarked bounds the Pods of one namespace and node in one plan. A node has fewer, but whoever may write EndpointSlices
	// can make up any number. The next plans have the rest.
	mostMarked = 256
	// Window is for how long a death counts after the node is back: for the limit of a third of the nodes, and because
	// a node that dies again and again is left to the kubelet.
	Window = time.Minute
	// healTime is how long a node is spared after it was one of too many dead ones.
	healTime = 10 * time.Second
)

// Pod names one Pod, and no later one of the same name.
type Pod struct {
	Namespace, Name, UID string
}

// Endpoint is a ready endpoint of a Service.
type Endpoint struct {
	Service model.ServiceKey
	Node    model.NodeName
	Pod     Pod // the zero Pod: the endpoint is something else
}

// Snapshot is all that a plan is made from.
type Snapshot struct {
	Now time.Time
	// Speakers is what the speakers of all nodes say.
	Speakers map[model.NodeName]*announce.Speaker
	// Endpoints of all Services that are ready, in any order.
	Endpoints []Endpoint
	// Served are the Services whose Pods may be marked.
	Served map[model.ServiceKey]bool
	// Reached says whether a node answered when the controller tried to reach it just now. A node that it did not try is
	// not in it.
	Reached map[model.NodeName]bool
	// History is what this controller has done.
	History History
}

// Result is what is to be done.
type Result struct {
	// Probe are the nodes that the controller must try to reach. While there are any, nothing else is decided.
	Probe []model.NodeName
	// Changes are the dead nodes with ready Pods, by name, then the nodes that live again.
	Changes []Change
	// Recheck is set while time alone can lead to another result.
	Recheck bool
}

// Change is what happens to the Pods of a node.
type Change struct {
	Node model.NodeName
	// Alive is set if the node lives again. Its marked Pods become ready, if they are in Pods. If not, it is for the kubelet
	// to say whether they are.
	Alive bool
	// Pods to mark, sorted. If there are none of a dead node, Why says what speaks against it.
	Pods []Pod
	Why  reason.Reason
	// MassFailure means that more than a third of the nodes are dead.
	MassFailure bool
}

// PodIndex names one Pod of a Result: Changes[Change].Pods[Pod].
type PodIndex struct{ Change, Pod int }

// WriteOrder returns all Pods of the changes in the order in which to write them. Namespaces take turns, so none waits for the many Pods
// of another one.
func (r *Result) WriteOrder() []PodIndex {
	var rounds [][]PodIndex
	had := map[string]int{}
	for i, c := range r.Changes {
		for j, pod := range c.Pods {
			n := had[pod.Namespace]
			if had[pod.Namespace]++; n == len(rounds) {
				rounds = append(rounds, nil)
			}
			rounds[n] = append(rounds[n], PodIndex{i, j})
		}
	}
	return slices.Concat(rounds...)
}
