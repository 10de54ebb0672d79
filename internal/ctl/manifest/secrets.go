// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// A State has a placeholder for each BGP password, and a dump has aliases for the sharing keys. The functions in this
// file give the manifests the same form, so that an unchanged value compares as equal.

const hiddenInDump = "the dump cannot show whether the files change a BGP password or a sharing key, " +
	"which would harm a Service: run diff without --from"

// redactPassword replaces the password in the manifest of a BGPPeer with the placeholder, unless it is a new one.
func (p *preview) redactPassword(manifest *unstructured.Unstructured, stored *v1beta2.BGPPeer) {
	password, _, _ := unstructured.NestedString(manifest.Object, "spec", "password")
	if password == "" || stored.Spec.Password == "" {
		return
	}
	digest, isKnown := p.state.Passwords[stored.Name]
	if !isKnown {
		p.note("A dump hides BGP passwords, so diff assumes that existing BGPPeers keep theirs.")
		p.hide(hiddenInDump)
	}
	if (!isKnown && !p.HiddenValuesChange) || digest == cluster.DigestOf(password) {
		manifest.Object["spec"].(map[string]any)["password"] = cluster.RedactedPassword
	}
}

// SecretNames returns the names of the Secrets among some manifests, for cluster.ReadOptions.
func SecretNames(objects []*unstructured.Unstructured) (names []string) {
	for _, obj := range objects {
		if isSecret(obj) {
			names = appendOnce(names, obj.GetName())
		}
	}
	return names
}

func isSecret(obj *unstructured.Unstructured) bool {
	return obj.GroupVersionKind() == corev1.SchemeGroupVersion.WithKind("Secret")
}

// checkSecret finds out whether a Secret changes the password of a BGPPeer. It skips other objects.
func (p *preview) checkSecret(obj *unstructured.Unstructured) {
	name := obj.GetName()
	if !isSecret(obj) || obj.GetNamespace() != p.state.Namespace || !p.state.IsPasswordSecret(name) {
		return
	}
	p.hasRelevantObject = true
	var secret corev1.Secret
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(obj.Object, &secret)
	isEncrypted := obj.Object["sops"] != nil
	digest, isKnown := p.state.SecretPasswords[name]
	isChanged := p.HiddenValuesChange
	const hidden = "diff cannot tell whether Secret %s has a new password, which would harm a Service: " +
		"%s, or leave it out of the input"
	switch {
	case err != nil || isEncrypted:
		p.hide(fmt.Sprintf(hidden, name, "pass it as a valid, decrypted Secret"))
	case !hasPassword(&secret): // the key is misspelt, or another controller fills it in
		p.hide(fmt.Sprintf(hidden, name, "give it a password key"))
	case !isKnown:
		p.hide(fmt.Sprintf(hidden, name, "use an account that may get it, without --from"))
	default:
		isChanged = digest != cluster.DigestOfSecret(&secret)
	}
	if isChanged {
		p.changes.NewPasswords = append(p.changes.NewPasswords, name)
	}
}

func hasPassword(secret *corev1.Secret) bool {
	_, inData := secret.Data[corev1.BasicAuthPasswordKey]
	_, inStringData := secret.StringData[corev1.BasicAuthPasswordKey]
	return inData || inStringData
}

// secretFrom returns the name of the Secret that a SealedSecret or an ExternalSecret produces, or else "".
func secretFrom(obj *unstructured.Unstructured) string {
	if obj.GetKind() != "SealedSecret" && obj.GetKind() != "ExternalSecret" {
		return ""
	}
	target, _, _ := unstructured.NestedString(obj.Object, "spec", "target", "name")
	return cmp.Or(target, obj.GetName())
}

// checkSecretSource reports an object that produces the Secret of a BGPPeer. It skips other objects.
func (p *preview) checkSecretSource(obj *unstructured.Unstructured) {
	name := secretFrom(obj)
	if name == "" || obj.GetNamespace() != p.state.Namespace || !p.state.IsPasswordSecret(name) {
		return
	}
	p.hasRelevantObject = true
	p.hide(fmt.Sprintf("diff cannot tell whether %s %s has a new password, which would harm a Service: "+
		"leave it out of the input", obj.GetKind(), obj.GetName()))
	if p.HiddenValuesChange {
		p.changes.NewPasswords = append(p.changes.NewPasswords, name)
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
		p.hide(hiddenInDump)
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
