// SPDX-License-Identifier: Apache-2.0

package chartobject

import (
	"encoding/json"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/testing/stored"
)

// The objects that an earlier build created from chart values still belong to these values.
func TestStoredLabels(t *testing.T) {
	t.Parallel()
	stored.ForEachBuild(t, func(t *testing.T, b stored.Build) {
		var objects metav1.PartialObjectMetadataList
		if err := json.Unmarshal(b.File(t, "objects.json"), &objects); err != nil {
			t.Fatal(err)
		}
		for _, object := range objects.Items {
			if got, want := CreatedFor(&object), object.Labels[api.LabelChartValue]; got != want {
				t.Errorf("%s %s belongs to %q, want %q", object.Kind, object.Name, got, want)
			}
		}
	})
}
