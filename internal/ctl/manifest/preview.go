// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// concurrency is the number of objects that Preview works on at a time.
const concurrency = 8

// Edit is the result of applying one object.
type Edit struct {
	Kind, Namespace, Name string
	// Object is what the API server would store, except for its status. It is nil if the edit is Rejected.
	Object snapshot.Object
	// Creates means that the object does not exist yet.
	Creates bool
	// Rejected is why the API server would not store the object, or empty.
	Rejected string
}

// Options configure Preview.
type Options struct {
	// Client reads the stored objects, and sends dry runs. It is nil if the State is from a dump.
	Client client.Client
	// Namespace is the one that the user has named. As in kubectl, an object must not name another. It may be empty.
	Namespace string
	// DefaultNamespace is that of objects that name none.
	DefaultNamespace string
}

// Preview returns an Edit for each object that can affect IPs or announcements, in order, and notes on what it had to
// assume. It takes ownership of the objects.
func Preview(
	ctx context.Context, c *cluster.State, objects []*unstructured.Unstructured, opt Options,
) (edits []Edit, notes []string, err error) {
	p := &previewer{Options: opt, state: c, scheme: kube.NewScheme(), families: clusterFamilies(&c.Objects)}
	if p.kinds, err = relevantKinds(&c.Objects, p.scheme); err != nil {
		return nil, nil, err
	}
	objects = slices.DeleteFunc(objects, p.isIrrelevant)
	if len(objects) == 0 {
		return nil, []string{"None of the objects is of a kind that affects IPs or announcements."}, nil
	}
	if err := p.setNamespaces(objects); err != nil {
		return nil, nil, err
	}
	if p.Client == nil {
		notes = append(notes, dumpNote)
		notes = append(notes, p.aliasSharingKeys(objects)...)
	}
	if edits, err = p.previewAll(ctx, objects); err != nil {
		return nil, nil, err
	}
	if p.denied.Load() {
		notes = append(notes, "You are not allowed to apply some objects, so the API server has not validated them.")
	}
	return edits, notes, nil
}

// previewer is the state of one call of Preview.
type previewer struct {
	Options
	state  *cluster.State
	scheme *runtime.Scheme
	kinds  map[schema.GroupVersionKind]*kind
	// families are the IP families of the cluster, the primary one first.
	families []corev1.IPFamily
	// denied means that the user lacks the permission for a dry run.
	denied atomic.Bool
}

// isIrrelevant reports whether an object cannot affect Herald. A mistyped kind in the core API group or in one of
// Herald's is relevant, and so is a mistyped group. Without its group, an apiVersion names the core group.
func (p *previewer) isIrrelevant(obj *unstructured.Unstructured) bool {
	gvk := obj.GroupVersionKind()
	groups := []string{corev1.GroupName, api.GroupMetalLB, api.GroupHerald}
	isMistyped := slices.Contains(groups, gvk.Group) && !p.scheme.Recognizes(gvk)
	return p.kinds[gvk] == nil && !isMistyped && p.meantGroup(gvk) == ""
}

// meantGroup returns the API group of one of Herald's kinds if gvk has a mistake for it, and otherwise "". Other
// projects have kinds of the same names, such as Calico's BGPPeer.
func (p *previewer) meantGroup(gvk schema.GroupVersionKind) string {
	for known := range p.kinds {
		if known.Kind == gvk.Kind && known.Group != gvk.Group && snapshot.ResemblesOwnDomain(gvk.Group) {
			return known.Group
		}
	}
	return ""
}

func (p *previewer) setNamespaces(objects []*unstructured.Unstructured) error {
	for _, obj := range objects {
		k := p.kinds[obj.GroupVersionKind()]
		namespace := cmp.Or(obj.GetNamespace(), p.DefaultNamespace)
		switch {
		case k != nil && !k.isNamespaced():
			namespace = ""
		case p.Namespace != "" && namespace != p.Namespace:
			return fmt.Errorf("the namespace of %s %s/%s does not match -n %s: specify only one",
				obj.GetKind(), namespace, obj.GetName(), p.Namespace)
		}
		obj.SetNamespace(namespace)
	}
	return nil
}

func (p *previewer) previewAll(ctx context.Context, objects []*unstructured.Unstructured) ([]Edit, error) {
	existing := sets.New("", p.state.Namespace)
	for _, namespace := range p.state.Namespaces {
		existing.Insert(namespace.Name)
	}
	created := sets.New[string]()
	edits := make([]Edit, len(objects))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for i, obj := range objects {
		edit := &edits[i]
		*edit = Edit{Kind: obj.GetKind(), Namespace: obj.GetNamespace(), Name: obj.GetName()}
		if edit.Kind == kindNamespace {
			created.Insert(edit.Name)
		}
		if !existing.Has(edit.Namespace) && !created.Has(edit.Namespace) {
			edit.Rejected = fmt.Sprintf("namespace %q does not exist: create it first", edit.Namespace)
			continue
		}
		group.Go(func() error {
			err := p.preview(ctx, edit, obj, existing.Has(edit.Namespace))
			if rejected, ok := errors.AsType[rejection](err); ok {
				edit.Object, edit.Rejected = nil, rejected.Error()
			} else if err != nil {
				return fmt.Errorf("check %s %s: %w", edit.Kind, edit.Name, err)
			}
			return nil
		})
	}
	return edits, group.Wait()
}

// rejection is an error with which the API server would refuse an object.
type rejection struct{ error }

// preview completes an Edit. It first does the API server's work itself, and then prefers the result of a dry run. That
// is impossible in a namespace that does not exist yet.
func (p *previewer) preview(ctx context.Context, edit *Edit, obj *unstructured.Unstructured, hasNamespace bool) error {
	if group := p.meantGroup(obj.GroupVersionKind()); group != "" {
		return rejection{fmt.Errorf("%s has no kind %s: use the API group %s", obj.GetAPIVersion(), edit.Kind, group)}
	}
	k := p.kinds[obj.GroupVersionKind()]
	if k == nil {
		return rejection{fmt.Errorf("%s has no kind %s", obj.GetAPIVersion(), obj.GetKind())}
	}
	if obj.GetName() == "" {
		return rejection{errors.New("metadata.name is missing, or is not a string")}
	}
	stored, err := p.stored(ctx, k, obj)
	if err != nil {
		return err
	}
	edit.Creates = stored == nil
	r, err := newRequest(k, obj, stored)
	if err != nil {
		return rejection{err}
	}
	if edit.Object, err = r.emulate(); err != nil {
		return rejection{err}
	}
	if p.Client != nil && hasNamespace {
		result, err := r.dryRun(ctx, p.Client)
		if !errors.Is(err, errDenied) {
			edit.Object = result
			return err
		}
		p.denied.Store(true)
	}
	return p.setBuiltInDefaults(edit.Object, k.known[keyOf(obj)])
}

// stored returns the object that a manifest would update, or nil.
func (p *previewer) stored(
	ctx context.Context, k *kind, obj *unstructured.Unstructured,
) (*unstructured.Unstructured, error) {
	if p.Client == nil {
		return storedInDump(k, obj)
	}
	stored := &unstructured.Unstructured{}
	stored.SetGroupVersionKind(obj.GroupVersionKind())
	if err := p.Client.Get(ctx, client.ObjectKeyFromObject(obj), stored); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return stored, nil
}
