// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// kubectl applies a Secret without a namespace to that of the context, where it can change a BGP password.
func TestDefaultNamespace(t *testing.T) {
	t.Parallel()
	p := &preview{kinds: NewPreviewer().kinds, Options: Options{DefaultNamespace: "herald"}}
	for kind, want := range map[string]string{"Secret": "herald", "ConfigMap": "herald", "PersistentVolume": ""} {
		obj := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": kind}}
		if err := p.setNamespaces([]*unstructured.Unstructured{obj}); err != nil || obj.GetNamespace() != want {
			t.Errorf("%s: namespace %q, error %v; want %q", kind, obj.GetNamespace(), err, want)
		}
	}
}
