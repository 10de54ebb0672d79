// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Result says what becomes of an object with a problem.
type Result string

// The results. The first three mean that the object does not take effect as it is written.
const (
	Rejected Result = "Rejected" // by the API server
	Ignored  Result = "Ignored"  // it is not in Herald's namespace
	Invalid  Result = "Invalid"  // its Valid condition is False
	Warning  Result = "Warning"
	Deleted  Result = "Deleted" // by pruning, or by the controller
)

// ObjectProblem is one problem of an object, or its deletion.
type ObjectProblem struct {
	cluster.ObjectID
	Result Result `json:"result"`
	// Reason is that of the Valid condition. It is empty if the problem is not reported there.
	Reason  reason.Code `json:"reason,omitempty"`
	Message string      `json:"message"`
}

// HasErrors reports whether an object would not take effect as it is written.
func (r *Report) HasErrors() bool {
	isError := func(p ObjectProblem) bool { return p.Result != Warning && p.Result != Deleted }
	return slices.ContainsFunc(r.Objects, isError)
}

// objectProblems returns Report.Objects. namespace is Herald's.
func objectProblems(namespace string, edits []manifest.Edit, before, after *outcome) []ObjectProblem {
	results := map[manifest.Action]Result{manifest.Reject: Rejected, manifest.Ignore: Ignored, manifest.Delete: Deleted}
	problems := []ObjectProblem{}
	edited := sets.New[cluster.ObjectID]()
	for _, edit := range edits {
		if result, found := results[edit.Action]; found {
			problems = append(problems, ObjectProblem{ObjectID: edit.ObjectID, Result: result, Message: edit.Why})
		} else {
			edited.Insert(edit.ObjectID)
		}
	}

	type problemID struct {
		object cluster.ObjectID
		reason reason.Code
	}
	known := sets.New[problemID]()
	for _, p := range before.objectProblems(namespace) {
		known.Insert(problemID{object: p.ObjectID, reason: p.Reason})
	}
	for _, p := range after.objectProblems(namespace) {
		if edited.Has(p.ObjectID) || !known.Has(problemID{object: p.ObjectID, reason: p.Reason}) {
			problems = append(problems, p)
		}
	}
	return append(problems, misspellings(edits, after)...)
}

// misspellings warns about the annotations and labels that have no effect on edited Nodes, and on edited Services that
// Herald serves.
func misspellings(edits []manifest.Edit, after *outcome) (problems []ObjectProblem) {
	served := after.allocations()
	for _, edit := range edits {
		var misspelt []snapshot.Misspelt
		switch obj := edit.Object.(type) {
		case *corev1.Service:
			if _, isServed := served[cluster.KeyOf(obj)]; isServed {
				misspelt = snapshot.MisspeltAnnotations(obj.Annotations)
			}
		case *corev1.Node:
			misspelt = snapshot.MisspeltOnNode(obj)
		}
		for _, m := range misspelt {
			problems = append(problems, ObjectProblem{ObjectID: edit.ObjectID, Result: Warning, Message: m.String()})
		}
	}
	return problems
}

// objectProblems returns what the Valid conditions of configuration objects and reservations report.
func (o *outcome) objectProblems(namespace string) (problems []ObjectProblem) {
	add := func(id cluster.ObjectID, why reason.Reason) {
		p := ObjectProblem{ObjectID: id, Reason: why.Code, Message: why.Text}
		switch {
		case !why.Good():
			p.Result = Invalid
		case ctl.NeedsAttention(why):
			p.Result = Warning
		default:
			return
		}
		problems = append(problems, p)
	}
	for _, p := range o.problems {
		add(cluster.ObjectID{Kind: p.Kind, Namespace: namespace, Name: p.Name}, p.Reason)
	}
	for _, h := range o.plan.Reservations {
		add(cluster.ObjectID{Kind: snapshot.KindReservation, Namespace: h.Key.Namespace, Name: h.Key.Name}, h.Reason)
	}
	return problems
}
