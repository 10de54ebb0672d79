// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// kind is a kind that can affect IPs or announcements.
type kind struct {
	// List is empty.
	snapshot.List
	// gvk has the version that Herald reads.
	gvk schema.GroupVersionKind
	// strip removes the fields that the objects of a State lack.
	strip toolscache.TransformFunc
	// versions returns the versions of a custom resource. It is nil for a built-in kind.
	versions func() (map[string]lazySchema, error)
}

func (k *kind) isNamespaced() bool {
	return k.Kind != cluster.KindNamespace && k.Kind != cluster.KindNode
}

// kinds has the kinds that can affect IPs or announcements.
type kinds struct {
	byName map[string]*kind
	scheme *runtime.Scheme
}

func newKinds() kinds {
	all := kinds{byName: map[string]*kind{}, scheme: kube.NewScheme()}
	for _, list := range new(snapshot.Objects).Lists() {
		if !cluster.IsEditable(list.Kind) {
			continue
		}
		k := &kind{List: list, gvk: kube.KindOf(list.New(), all.scheme)}
		if k.gvk.Group != corev1.GroupName {
			k.versions = sync.OnceValues(func() (map[string]lazySchema, error) { return readVersions(k.gvk) })
		}
		all.byName[list.Kind] = k
	}
	for obj, selection := range kube.ViewSelection() {
		if k := all.byName[kube.KindOf(obj, all.scheme).Kind]; k != nil {
			k.strip = selection.Transform
		}
	}
	return all
}

// lookup returns nil for a kind that cannot affect Herald. It returns an error for a mistyped kind in the core API
// group or in one of Herald's, and for a mistyped group. Without its group, an apiVersion names the core group.
func (all kinds) lookup(gvk schema.GroupVersionKind) (*kind, error) {
	k := all.byName[gvk.Kind]
	// Other projects have kinds of the same names, such as Calico's BGPPeer.
	if k != nil && k.gvk.Group != gvk.Group && snapshot.ResemblesOwnDomain(gvk.Group) {
		return nil, fmt.Errorf("%s has no kind %s: use the API group %s", gvk.GroupVersion(), gvk.Kind, k.gvk.Group)
	}
	if k != nil && k.gvk.Group == gvk.Group {
		if isServed, err := k.isServedAs(gvk.Version); isServed || err != nil {
			return k, err
		}
	}
	groups := []string{corev1.GroupName, api.GroupMetalLB, api.GroupHerald}
	if slices.Contains(groups, gvk.Group) && !all.scheme.Recognizes(gvk) {
		return nil, fmt.Errorf("%s has no kind %s", gvk.GroupVersion(), gvk.Kind)
	}
	return nil, nil
}

func (k *kind) isServedAs(version string) (bool, error) {
	if k.versions == nil {
		return version == k.gvk.Version, nil
	}
	versions, err := k.versions()
	return versions[version] != nil, err
}
