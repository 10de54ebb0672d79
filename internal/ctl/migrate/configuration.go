// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// configurationPath returns the file for the pools, peers and advertisements, next to the rollback file. They are
// separate because restoring the CRDs must not revert the configuration.
func configurationPath(saved string) string {
	extension := filepath.Ext(saved)
	return strings.TrimSuffix(saved, extension) + "-objects" + extension
}

// saveConfiguration writes the configuration in MetalLB's namespace as a List for kubectl apply.
func saveConfiguration(f Found, saved string) action {
	path := configurationPath(saved)
	return action{
		description: "save the pools, peers and advertisements to " + path,
		run: func(ctx context.Context, c Cluster) error {
			configuration := backup{APIVersion: "v1", Kind: "List"}
			for _, l := range new(snapshot.Objects).Configuration() {
				gvk := kube.KindOf(l.New(), c.Client.Scheme())
				objects, err := listKind[*unstructured.Unstructured](ctx, c.Client, f.Namespace, gvk)
				if err != nil && !meta.IsNoMatchError(err) { // an old MetalLB lacks some kinds
					return fmt.Errorf("list %s objects: %w", l.Kind, err)
				}
				for _, o := range objects {
					configuration.Items = append(configuration.Items, manifestOf(o))
				}
			}
			return writeBackup(path, configuration, func(string) error { return nil })
		},
	}
}

// manifestOf returns an object without the fields that the API server and the controllers set.
func manifestOf(o *unstructured.Unstructured) *unstructured.Unstructured {
	manifest := &unstructured.Unstructured{Object: map[string]any{"spec": o.Object["spec"]}}
	manifest.SetGroupVersionKind(o.GroupVersionKind())
	manifest.SetNamespace(o.GetNamespace())
	manifest.SetName(o.GetName())
	manifest.SetLabels(o.GetLabels())
	manifest.SetAnnotations(o.GetAnnotations())
	return manifest
}
