// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Changes are what applying some manifests would do to the objects of a cluster.
type Changes struct {
	// Edits are those of the manifests, in order, followed by the deletions of pruning.
	Edits []Edit
	// Release is nil unless the manifests include Herald's controller or speakers. It takes effect after the Edits.
	Release *Release
	// Notes say what was assumed.
	Notes []string
	// NewPasswords names the Secrets whose password changes.
	NewPasswords []string
	// Hidden has a message for each kind of value that the manifests set, and that the State hides. The changes assume
	// what Options.HiddenValuesChange says. The messages apply only if other values would harm a Service.
	Hidden []string
	// Unchecked has a message for each change that can harm Services, and whose effect cannot be predicted.
	Unchecked []string
}

// All returns the edits of the manifests, and then those of the release.
func (c *Changes) All() []Edit {
	if c.Release == nil {
		return c.Edits
	}
	return slices.Concat(c.Edits, c.Release.Edits)
}

// Edit is the result of applying or deleting one object.
type Edit struct {
	cluster.ObjectID
	Action Action
	// Object is what the API server would store, without a status, and stripped like the objects of a State. It is nil
	// if the Action is Delete, Reject or Ignore.
	Object snapshot.Object
	// Why explains an Action that has no Object.
	Why string
	// Target says whether an edit of a LoadBalancer Service changes where its traffic goes.
	Target TargetChange
}

// TargetChange is what happens to a cluster.ServiceTarget.
type TargetChange int

// The changes of a target.
const (
	SameTarget TargetChange = iota
	NewTarget
	UnknownTarget // the dump does not have the current one
)

// Action is what happens to an object.
type Action int

// The actions.
const (
	Create Action = iota
	Update
	Keep // nothing changes that Herald reads
	Delete
	Reject // the API server or the controller would refuse the object
	Ignore // the object is not in Herald's namespace
)

// Options configure Preview.
type Options struct {
	// Namespace is the one that the user has named. As in kubectl, an object must not name another. It may be empty.
	Namespace string
	// DefaultNamespace is that of objects that name none.
	DefaultNamespace string
	// Selector, unless it is nil, limits the manifests to those with matching labels.
	Selector labels.Selector
	// Prune deletes the applied objects that match the Selector, and that are not among the manifests.
	Prune bool
	// FromDump means that the State was loaded from a dump.
	FromDump bool
	// HiddenValuesChange assumes that the manifests change the values that the State hides, instead of keeping them.
	HiddenValuesChange bool
}

// Previewer previews manifests. It keeps the schemas that it has compiled.
type Previewer struct{ kinds kinds }

// NewPreviewer returns a Previewer for the CustomResourceDefinitions in the chart.
func NewPreviewer() *Previewer { return &Previewer{kinds: newKinds()} }

// Preview returns what applying the objects would change. The State must have been read with ForEdits, and is not
// modified. Preview takes ownership of the objects.
func (previewer *Previewer) Preview(
	ctx context.Context, c *cluster.State, objects []*unstructured.Unstructured, opt Options,
) (*Changes, error) {
	p := newPreview(c, previewer.kinds, opt)
	objects, err := p.selectObjects(objects)
	if err != nil {
		return nil, err
	}
	if err := p.setNamespaces(objects); err != nil {
		return nil, err
	}
	if err := p.checkUnrendered(objects); err != nil {
		return nil, err
	}
	if opt.FromDump {
		p.aliasSharingKeys(objects)
	}
	for _, obj := range objects {
		p.add(ctx, obj)
	}
	if opt.Prune {
		p.prune(objects)
	}
	if err := p.addRelease(ctx, objects); err != nil {
		return nil, err
	}
	if opt.Prune {
		p.pruneInstallation(objects)
	}
	if len(p.changes.Edits) == 0 && p.changes.Release == nil && !p.hasRelevantObject {
		p.note("None of the objects is of a kind that affects IPs or announcements.")
	}
	return &p.changes, nil
}

// preview does the API server's work for one call of Preview.
type preview struct {
	Options
	state *cluster.State
	kinds kinds
	// families are the IP families of the cluster, the primary one first.
	families []corev1.IPFamily
	managers map[cluster.ObjectID][]cluster.Manager
	targets  map[cluster.ObjectID]cluster.ServiceTarget

	// objects are the stored objects, after the edits so far.
	objects map[cluster.ObjectID]snapshot.Object
	quotas  quotas
	changes Changes
	// hasRelevantObject means that a Secret or a ConfigMap among the manifests affects the speakers.
	hasRelevantObject bool
}

func newPreview(c *cluster.State, kinds kinds, opt Options) *preview {
	p := &preview{
		Options:  opt,
		state:    c,
		kinds:    kinds,
		families: clusterFamilies(&c.Objects),
		managers: map[cluster.ObjectID][]cluster.Manager{},
		targets:  map[cluster.ObjectID]cluster.ServiceTarget{},
		objects:  map[cluster.ObjectID]snapshot.Object{},
		quotas:   quotas{},
	}
	for _, managed := range c.ManagedObjects {
		p.managers[managed.ObjectID] = managed.Managers
	}
	for _, target := range c.Targets {
		p.targets[target.ObjectID] = target
	}
	for _, list := range c.Lists() {
		if kinds.byName[list.Kind] == nil {
			continue
		}
		for _, obj := range list.Items() {
			p.store(cluster.IDOf(list.Kind, obj), obj)
		}
	}
	for _, svc := range c.OtherServices {
		p.store(cluster.IDOf(cluster.KindService, svc), svc)
	}
	return p
}

func (p *preview) store(id cluster.ObjectID, obj snapshot.Object) {
	p.quotas.record(p.objects[id], obj)
	p.objects[id] = obj
}

// note adds a note, unless it was added before.
func (p *preview) note(format string, args ...any) {
	p.changes.Notes = appendOnce(p.changes.Notes, fmt.Sprintf(format, args...))
}

// hide adds a message to Changes.Hidden.
func (p *preview) hide(message string) { p.changes.Hidden = appendOnce(p.changes.Hidden, message) }

// cannotTell adds a message to Changes.Unchecked. The format continues the words "diff cannot tell".
func (p *preview) cannotTell(format string, args ...any) {
	p.changes.Unchecked = appendOnce(p.changes.Unchecked, "diff cannot tell "+fmt.Sprintf(format, args...))
}

// oldDumpAdvice is for a dump without State.Installation.
const oldDumpAdvice = "the dump is from an earlier version, so create a new one"

func appendOnce(texts []string, text string) []string {
	if slices.Contains(texts, text) {
		return texts
	}
	return append(texts, text)
}

// selectObjects returns the objects that match the selector.
func (p *preview) selectObjects(objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	if p.Selector == nil {
		return objects, nil
	}
	all := len(objects)
	objects = slices.DeleteFunc(objects, func(obj *unstructured.Unstructured) bool {
		return !p.Selector.Matches(labels.Set(obj.GetLabels()))
	})
	if len(objects) == 0 {
		return nil, fmt.Errorf("no object in the files has labels that match %s", p.Selector)
	}
	if skipped := all - len(objects); skipped > 0 {
		p.note("Like kubectl, diff skips the objects that do not match %s: %d of %d.", p.Selector, skipped, all)
	}
	return objects, nil
}

func (p *preview) setNamespaces(objects []*unstructured.Unstructured) error {
	for _, obj := range objects {
		k, err := p.kinds.lookup(obj.GroupVersionKind())
		isRelevant := k != nil || err != nil || isControllerDeployment(obj)
		namespace := cmp.Or(obj.GetNamespace(), p.DefaultNamespace)
		switch {
		case k != nil && !k.isNamespaced():
			namespace = ""
		case isRelevant && p.Namespace != "" && namespace != p.Namespace:
			return fmt.Errorf("the namespace of %s %s/%s does not match -n %s: specify only one",
				obj.GetKind(), namespace, obj.GetName(), p.Namespace)
		case !isRelevant && !isSpeakerInput(obj) && obj.GetNamespace() == "" && p.Namespace == "":
			continue // it may be cluster-scoped
		}
		obj.SetNamespace(namespace)
	}
	return nil
}

// isSpeakerInput reports whether an object is of a namespaced kind that can define or configure the speakers.
func isSpeakerInput(obj *unstructured.Unstructured) bool {
	kinds := []string{"Secret", "ConfigMap", cluster.KindDaemonSet}
	return slices.Contains(kinds, obj.GetKind()) || secretFrom(obj) != ""
}

// add applies a manifest, if it is of a kind that can affect Herald.
func (p *preview) add(ctx context.Context, manifest *unstructured.Unstructured) {
	id := cluster.IDOf(manifest.GetKind(), manifest)
	switch k, err := p.kinds.lookup(manifest.GroupVersionKind()); {
	case err != nil:
		p.changes.Edits = append(p.changes.Edits, Edit{ObjectID: id, Action: Reject, Why: err.Error()})
	case k != nil:
		p.changes.Edits = append(p.changes.Edits, p.edit(ctx, k, manifest, isApplier))
	default:
		p.checkSecret(manifest)
		p.checkSecretSource(manifest)
		p.checkExclusions(manifest)
	}
}
