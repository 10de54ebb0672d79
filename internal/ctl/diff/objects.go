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

// The results. All but Warning mean that the object does not take effect as it is written.
const (
	Rejected Result = "Rejected" // by the API server
	Ignored  Result = "Ignored"  // it is not in Herald's namespace
	Invalid  Result = "Invalid"  // its Valid condition is False
	Warning  Result = "Warning"
)

// ObjectProblem is one problem of an object.
type ObjectProblem struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	Result    Result `json:"result"`
	// Reason is that of the Valid condition. It is empty if the problem is not reported there.
	Reason  reason.Code `json:"reason,omitempty"`
	Message string      `json:"message"`
}

type objectID struct{ kind, namespace, name string }

func (p ObjectProblem) id() objectID {
	return objectID{kind: p.Kind, namespace: p.Namespace, name: p.Name}
}

// HasErrors reports whether an object would not take effect as it is written.
func (r *Report) HasErrors() bool {
	return slices.ContainsFunc(r.Objects, func(p ObjectProblem) bool { return p.Result != Warning })
}

// objectProblems returns Report.Objects. namespace is Herald's.
func objectProblems(namespace string, edits []manifest.Edit, before, after *Outcome) []ObjectProblem {
	configurationKinds := sets.New[string]()
	for _, list := range new(snapshot.Objects).Configuration() {
		configurationKinds.Insert(list.Kind)
	}
	problems := []ObjectProblem{}
	edited := sets.New[objectID]()
	for _, edit := range edits {
		p := ObjectProblem{Kind: edit.Kind, Namespace: edit.Namespace, Name: edit.Name}
		switch {
		case edit.Rejected != "":
			p.Result, p.Message = Rejected, edit.Rejected
		case configurationKinds.Has(edit.Kind) && edit.Namespace != namespace:
			p.Result, p.Message = Ignored, "Herald reads only namespace "+namespace+": set metadata.namespace"
		default:
			edited.Insert(p.id())
			continue
		}
		problems = append(problems, p)
	}

	type problemID struct {
		object objectID
		reason reason.Code
	}
	known := sets.New[problemID]()
	for _, p := range before.objectProblems(namespace) {
		known.Insert(problemID{object: p.id(), reason: p.Reason})
	}
	for _, p := range after.objectProblems(namespace) {
		if edited.Has(p.id()) || !known.Has(problemID{object: p.id(), reason: p.Reason}) {
			problems = append(problems, p)
		}
	}
	return append(problems, misspellings(edits, after)...)
}

// misspellings warns about the annotations and labels that have no effect on edited Nodes, and on edited Services that
// Herald serves.
func misspellings(edits []manifest.Edit, after *Outcome) (problems []ObjectProblem) {
	served := after.Allocations()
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
			problems = append(problems, ObjectProblem{
				Kind: edit.Kind, Namespace: edit.Namespace, Name: edit.Name, Result: Warning, Message: m.String(),
			})
		}
	}
	return problems
}

// objectProblems returns what the Valid conditions of configuration objects and reservations report.
func (o *Outcome) objectProblems(namespace string) (problems []ObjectProblem) {
	add := func(id objectID, why reason.Reason) {
		p := ObjectProblem{Kind: id.kind, Namespace: id.namespace, Name: id.name, Reason: why.Code, Message: why.Text}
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
		add(objectID{kind: p.Kind, namespace: namespace, name: p.Name}, p.Reason)
	}
	for _, h := range o.plan.Reservations {
		add(objectID{kind: "IPReservation", namespace: h.Key.Namespace, name: h.Key.Name}, h.Reason)
	}
	return problems
}
