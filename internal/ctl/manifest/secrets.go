// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// A State has a placeholder for each BGP password, and a dump has aliases for the sharing keys. The functions in this
// file give the manifests the same form, so that an unchanged value compares as equal.

// redactPassword replaces the password in the manifest of a BGPPeer with the placeholder, unless it is a new one.
func (p *preview) redactPassword(manifest *unstructured.Unstructured, stored *v1beta2.BGPPeer) {
	password, _, _ := unstructured.NestedString(manifest.Object, "spec", "password")
	if password == "" || stored.Spec.Password == "" {
		return
	}
	digest, isKnown := p.state.Passwords[stored.Name]
	if !isKnown {
		p.note("A dump hides BGP passwords, so diff assumes that existing BGPPeers keep theirs.")
		p.changes.HasHiddenValues = true
	}
	if (!isKnown && !p.HiddenValuesChange) || digest == cluster.DigestOf(password) {
		manifest.Object["spec"].(map[string]any)["password"] = cluster.RedactedPassword
	}
}

// noteSecret adds a note if an object is a Secret with the password of a BGPPeer.
func (p *preview) noteSecret(obj *unstructured.Unstructured) {
	if obj.GetKind() != "Secret" || obj.GetNamespace() != p.state.Namespace {
		return
	}
	for _, peer := range p.state.Peers {
		if peer.Spec.PasswordSecret.Name == obj.GetName() {
			p.note("diff does not read Secrets. If the password in %s changes, the sessions of BGPPeer %s reset.",
				obj.GetName(), peer.Name)
		}
	}
}

// aliasSharingKeys replaces the sharing keys in the manifests with their aliases in a dump. It learns those from the
// Services that are in both. Two keys never get the same alias.
func (p *preview) aliasSharingKeys(objects []*unstructured.Unstructured) {
	services := corev1.SchemeGroupVersion.WithKind(cluster.KindService)
	sharingKey := func(obj metav1.Object) (key, annotation string) {
		return snapshot.SharingKey(&corev1.Service{Annotations: obj.GetAnnotations()})
	}
	var sharing []*unstructured.Unstructured
	aliases := map[string]string{}
	unavailable := sets.New[string]()
	if p.HiddenValuesChange { // a new key matters to the Services that keep the old one
		unavailable = p.aliasesOutside(objects)
	}
	for _, obj := range objects {
		key, _ := sharingKey(obj)
		if key == "" || obj.GroupVersionKind() != services {
			continue
		}
		sharing = append(sharing, obj)
		dumped := p.objects[cluster.IDOf(cluster.KindService, obj)]
		if dumped == nil || aliases[key] != "" {
			continue
		}
		if alias, _ := sharingKey(dumped); !unavailable.Has(alias) {
			aliases[key] = alias
			unavailable.Insert(alias)
		}
	}
	for _, obj := range sharing {
		p.note("A dump hides sharing keys, so diff assumes that existing Services keep theirs.")
		p.changes.HasHiddenValues = true
		if key, annotation := sharingKey(obj); aliases[key] != "" {
			annotations := obj.GetAnnotations()
			annotations[annotation] = aliases[key]
			obj.SetAnnotations(annotations)
		}
	}
}

// aliasesOutside returns the aliases of the dumped Services that are not among the manifests.
func (p *preview) aliasesOutside(manifests []*unstructured.Unstructured) sets.Set[string] {
	listed := sets.New[cluster.ObjectID]()
	for _, obj := range manifests {
		listed.Insert(cluster.IDOf(obj.GetKind(), obj))
	}
	aliases := sets.New[string]()
	for _, svc := range p.state.Services {
		if alias, _ := snapshot.SharingKey(svc); !listed.Has(cluster.IDOf(cluster.KindService, svc)) {
			aliases.Insert(alias)
		}
	}
	return aliases
}
