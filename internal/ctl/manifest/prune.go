// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/chartobject"
)

// prune deletes the applied objects that match the selector, and that are not among the manifests. Like kubectl, it
// looks only in the namespaces of the manifests. It adds Herald's, so that removing the last file for that is noticed.
func (p *preview) prune(manifests []*unstructured.Unstructured) {
	listed := sets.New[cluster.ObjectID]()
	for _, edit := range p.changes.Edits {
		listed.Insert(edit.ObjectID)
	}
	visited := p.visitedNamespaces(manifests)
	ids := slices.SortedFunc(maps.Keys(p.objects), cluster.ObjectID.Compare)
	skipped := sets.New[string]()
	prunedNamespaces := sets.New[string]()
	for _, id := range ids {
		switch {
		case listed.Has(id) || !p.isPrunable(id):
		case !visited.Has(id.Namespace):
			skipped.Insert(id.Namespace)
		default:
			p.changes.Edits = append(p.changes.Edits, p.delete(id, "it is not in the files"))
			if id.Kind == cluster.KindNamespace {
				prunedNamespaces.Insert(id.Name)
			}
		}
	}
	for _, id := range ids {
		if prunedNamespaces.Has(id.Namespace) && p.objects[id] != nil {
			p.changes.Edits = append(p.changes.Edits, p.delete(id, "its namespace is not in the files"))
		}
	}
	if skipped = skipped.Difference(prunedNamespaces); len(skipped) > 0 {
		const maxNamed = 5
		p.note("Like kubectl, diff does not prune in namespaces for which the files have no objects: %s.",
			prose.List(sets.List(skipped), maxNamed))
	}
}

// visitedNamespaces returns the namespaces to prune. The empty one stands for cluster-scoped objects.
func (p *preview) visitedNamespaces(manifests []*unstructured.Unstructured) sets.Set[string] {
	visited := sets.New("", p.state.Namespace)
	for _, obj := range manifests {
		visited.Insert(obj.GetNamespace())
		if obj.GetKind() == cluster.KindNamespace {
			visited.Insert(obj.GetName())
		}
	}
	return visited
}

// isPrunable reports whether a stored object matches the selector, and was applied from a manifest.
func (p *preview) isPrunable(id cluster.ObjectID) bool {
	obj := p.objects[id]
	return p.wasApplied(id) && chartobject.CreatedFor(obj) == "" && p.Selector.Matches(labels.Set(obj.GetLabels()))
}

func (p *preview) wasApplied(id cluster.ObjectID) bool {
	managers, isKnown := p.managers[id]
	return !isKnown || slices.ContainsFunc(managers, isApplier)
}

// pruneInstallation is prune for Herald's own workloads and CRDs. It must follow addRelease.
func (p *preview) pruneInstallation(manifests []*unstructured.Unstructured) {
	if p.state.Installation == nil {
		p.cannotTell("whether Herald's workloads or CRDs are pruned: %s", oldDumpAdvice)
		return
	}
	listed := sets.New[cluster.ObjectID]()
	for _, obj := range manifests {
		id := cluster.IDOf(obj.GetKind(), obj)
		if id.Kind == cluster.KindCRD {
			id.Namespace = "" // setNamespaces does not know that it is cluster-scoped
		}
		listed.Insert(id)
	}
	hasController := slices.ContainsFunc(manifests, isControllerDeployment)
	_, hasOneDaemonSet := p.state.SpeakerDaemonSet()
	for _, obj := range p.state.Installation.Objects {
		if listed.Has(obj.ObjectID) || !p.wasApplied(obj.ObjectID) || !p.Selector.Matches(labels.Set(obj.Labels)) {
			continue
		}
		p.changes.Edits = append(p.changes.Edits, p.delete(obj.ObjectID, "it is not in the files"))
		switch {
		case obj.Kind == cluster.KindDeployment && hasController: // it is renamed
		case obj.Kind == cluster.KindDaemonSet && hasOneDaemonSet:
			p.removeSpeakers()
		default:
			p.cannotTell("what happens to Services without Herald's %s", obj.Kind)
		}
	}
}

// removeSpeakers records that their DaemonSet is deleted. That has no effect if the manifests have another one.
func (p *preview) removeSpeakers() {
	if p.changes.Release == nil {
		p.changes.Release = p.unchangedRelease()
	}
	if release := p.changes.Release; release.Speaker == nil {
		release.NoSpeakers = true
	}
}

func (p *preview) delete(id cluster.ObjectID, why string) Edit {
	delete(p.objects, id)
	return Edit{ObjectID: id, Action: Delete, Why: why}
}
