// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// examples checks that the manifests in examples and config/samples pass strict validation.
func (s suite) examples(t *testing.T) {
	files, err := filepath.Glob(repo.Path("examples/*/*.y*ml"))
	samples, err2 := filepath.Glob(repo.Path("config/samples/*.yaml"))
	found := len(files) > 0 && len(samples) > 0
	if err != nil || err2 != nil || !found {
		t.Fatalf("no examples: %v, %v", err, err2)
	}
	kinds := map[string]bool{}
	for _, file := range slices.Concat(files, samples) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for doc := range bytes.SplitSeq(text, []byte("\n---\n")) {
			u := &unstructured.Unstructured{Object: map[string]any{}}
			if err := decode(doc, &u.Object); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			if group := u.GroupVersionKind().Group; u.GetAPIVersion() == "" || strings.HasPrefix(group, "kind.") {
				continue // another tool's configuration
			}
			kinds[u.GetKind()] = true
			s.example(t, file, u)
		}
	}
	for _, kind := range []string{"IPAddressPool", "L2Advertisement", "BGPAdvertisement", "BGPPeer", "BFDProfile",
		"Service", "Deployment"} {
		if !kinds[kind] {
			t.Errorf("found no example of kind %s", kind)
		}
	}
}

func (s suite) example(t *testing.T, file string, u *unstructured.Unstructured) {
	t.Helper()
	ours := strings.HasSuffix(u.GroupVersionKind().Group, "metallb.io")
	if want := "metallb-system"; ours && u.GetNamespace() != want {
		t.Errorf("%s: %s %s is in namespace %q, which Herald does not watch; want %s", file, u.GetKind(), u.GetName(),
			u.GetNamespace(), want)
	}
	u.SetNamespace("default") // it always exists
	_, err := s.client.Resource(resourceOf(u)).Namespace("default").Create(t.Context(), u,
		metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}, FieldValidation: metav1.FieldValidationStrict})
	if err != nil {
		t.Errorf("%s: %s %s: %v", file, u.GetKind(), u.GetName(), err)
	}
}
