// SPDX-License-Identifier: Apache-2.0

// Package chartobject labels and recognizes the objects that the Helm chart's values define. The controller applies
// them, and heraldctl predicts what it will do.
package chartobject

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/api"
)

const (
	// LabelManagedBy is set to Manager on the objects that the controller may change.
	LabelManagedBy = "app.kubernetes.io/managed-by"
	// Manager is also the field manager for server-side apply.
	Manager = "herald-controller"
)

// Entry is an item of a chart value such as ipAddressPools.
type Entry struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels"`
	Spec   map[string]any    `json:"spec"`
}

// Object returns the object for an entry of the named chart value, such as "ipAddressPools", without its kind and
// namespace.
func (e Entry) Object(value string) *unstructured.Unstructured {
	labels := map[string]string{}
	maps.Copy(labels, e.Labels)
	labels[LabelManagedBy] = Manager
	labels[api.LabelChartValue] = value
	labels[api.LabelChartValueHash] = e.hash()
	if lookalikeOf(value, e.Name) != "" {
		labels[api.LabelChartListed] = "true"
	}

	spec := map[string]any{} // never null
	maps.Copy(spec, e.Spec)
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetName(e.Name)
	object.SetLabels(labels)
	return object
}

func (e Entry) hash() string {
	text, _ := json.Marshal(e) // cannot fail: the entry was decoded from JSON
	return shortHash(e.Name) + "-" + shortHash(string(text))
}

// OriginLabels returns the labels of an object that record which value defines it.
func OriginLabels(object metav1.Object) map[string]string {
	labels := maps.Clone(object.GetLabels())
	maps.DeleteFunc(labels, func(key, _ string) bool {
		return key != api.LabelChartValue && key != api.LabelChartListed
	})
	return labels
}

// IsCurrent reports whether a stored object was last applied from the same entry as want. The controller then leaves
// it alone, even if someone has edited it.
func IsCurrent(stored, want metav1.Object) bool {
	return stored.GetLabels()[api.LabelChartValueHash] == want.GetLabels()[api.LabelChartValueHash]
}

// CreatedFor returns the value for which the controller created an object, or "" if there is none. A user's copy has
// none: it has the labels of the original, but another name.
//
// Early builds labeled a shorthand's objects as entries of the lists. So an object that looks like a shorthand's
// belongs to that shorthand, unless it is marked as listed.
func CreatedFor(object metav1.Object) string {
	labels := object.GetLabels()
	isOriginal := strings.HasPrefix(labels[api.LabelChartValueHash], shortHash(object.GetName()))
	if labels[LabelManagedBy] != Manager || !isOriginal {
		return ""
	}
	value := labels[api.LabelChartValue]
	shorthand := lookalikeOf(value, object.GetName())
	if shorthand == "" || labels[api.LabelChartListed] != "" {
		return value
	}
	if value == l2Advertisements && labels[api.LabelChartValueHash] != advertisementOf(object.GetName()).hash() {
		return value
	}
	return shorthand
}

// lookalikeOf returns the shorthand that would create an object with the kind and name of a list's entry, or "".
func lookalikeOf(list, name string) string {
	if list != Pools && list != l2Advertisements {
		return ""
	}
	return map[string]string{"default": "addresses", "dhcp": "dhcp"}[name]
}

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
