// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/restmapper"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/e2etest/internal/markdown"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

func readPages(t *testing.T) []markdown.Page {
	t.Helper()
	pages, err := markdown.ReadAll(repo.Path())
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// documentation applies every manifest in the documentation as a dry run. CONTRIBUTING.md explains the markers.
func (s suite) documentation(t *testing.T) {
	groups, err := restmapper.GetAPIGroupResources(discovery.NewDiscoveryClientForConfigOrDie(s.config))
	if err != nil {
		t.Fatal(err)
	}
	mapper := restmapper.NewDiscoveryRESTMapper(groups)
	applied := 0
	for _, doc := range yamlDocuments(readPages(t)) {
		if doc.Has("foreign") || doc.Has("fragment") || doc.Has("values") {
			_, err = yaml.YAMLToJSONStrict([]byte(doc.Text))
		} else {
			err = s.dryRun(t.Context(), mapper, doc.Text)
			applied++
		}
		if err != nil {
			t.Errorf("%s: %v", doc, err)
		}
	}
	t.Logf("applied %d manifests", applied)
	if applied == 0 {
		t.Error("found no manifests in the documentation")
	}
}

// yamlDocuments returns the documents of all yaml blocks, and of the here-documents that contain manifests.
func yamlDocuments(pages []markdown.Page) []markdown.Block {
	var docs []markdown.Block
	for _, page := range pages {
		for _, block := range page.Blocks {
			if block.Language == "yaml" || block.Language == "yml" {
				docs = append(docs, splitDocuments(block)...)
				continue
			}
			for _, here := range block.HereDocuments() {
				if strings.Contains(here.Text, "apiVersion:") {
					docs = append(docs, splitDocuments(here)...)
				}
			}
		}
	}
	return docs
}

func splitDocuments(block markdown.Block) []markdown.Block {
	var docs []markdown.Block
	for text := range strings.SplitSeq(block.Text, "\n---\n") {
		block.Text = text
		docs = append(docs, block)
		block.Line += strings.Count(text, "\n") + 2
	}
	return docs
}

// dryRun applies one manifest without storing it. It creates the namespace of the object.
func (s suite) dryRun(ctx context.Context, mapper meta.RESTMapper, manifest string) error {
	u := &unstructured.Unstructured{}
	if err := decode([]byte(manifest), &u.Object); err != nil {
		return err
	}
	if u.GetAPIVersion() == "" {
		return errors.New("no apiVersion: complete the manifest, or mark it <!-- values --> or <!-- fragment -->")
	}
	gvk := u.GroupVersionKind()
	mapping, err := mapper.RESTMapping(gvk.GroupKind(), gvk.Version)
	if err != nil {
		return fmt.Errorf("%w: if the kind belongs to another project, mark the block <!-- foreign -->", err)
	}
	if u.GetNamespace() == "" && gvk.Group == "metallb.io" {
		return fmt.Errorf("%s has no namespace: Herald reads only those in its own, %s", gvk.Kind, heraldNamespace)
	}
	if u.GetNamespace() == "" && mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		u.SetNamespace("default")
	}
	if err := s.ensureNamespace(ctx, u.GetNamespace()); err != nil {
		return err
	}
	_, err = s.client.Resource(mapping.Resource).Namespace(u.GetNamespace()).
		Patch(ctx, u.GetName(), types.ApplyPatchType, []byte(manifest), metav1.PatchOptions{
			FieldManager: "test", DryRun: []string{metav1.DryRunAll}, FieldValidation: metav1.FieldValidationStrict,
		})
	return err
}

// ensureNamespace creates a namespace, and the default ServiceAccount without which it admits no Pod.
func (s suite) ensureNamespace(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	for _, manifest := range []string{
		`{apiVersion: v1, kind: Namespace, metadata: {name: %q}}`,
		`{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: %q}}`,
	} {
		u := &unstructured.Unstructured{}
		if err := decode(fmt.Appendf(nil, manifest, name), &u.Object); err != nil {
			return err
		}
		_, err := s.client.Resource(resourceOf(u)).Namespace(u.GetNamespace()).
			Apply(ctx, u.GetName(), u, metav1.ApplyOptions{FieldManager: "test"})
		if err != nil {
			return err
		}
	}
	return nil
}

// kubectlCommand matches a kubectl command that takes a resource type, with its continuation lines.
var kubectlCommand = regexp.MustCompile(
	`kubectl (?:\S+ )*?(?:get|describe|delete|edit|patch|label|annotate|wait|explain) (?:\\\n|[^\n|;#` + "`])*")

// TestDocumentationNamesAPIGroups checks that kubectl commands say bgppeers.metallb.io, and not bgppeers. Other
// projects, such as Calico, have kinds with the same names.
func TestDocumentationNamesAPIGroups(t *testing.T) {
	t.Parallel()
	qualified := map[string]string{}
	for _, crd := range readCRDs(t) {
		names, _, _ := unstructured.NestedStringSlice(crd.Object, "spec", "names", "shortNames")
		singular, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "singular")
		plural, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "plural")
		for _, name := range append(names, singular, plural) {
			qualified[name] = crd.GetName()
		}
	}
	for _, page := range readPages(t) {
		lines := strings.Split(page.Text, "\n")
		for _, at := range kubectlCommand.FindAllStringIndex(page.Text, -1) {
			line := strings.Count(page.Text[:at[0]], "\n")
			if strings.Contains(lines[line], "Calico") { // the line warns of this mistake
				continue
			}
			for word := range strings.FieldsSeq(strings.ReplaceAll(page.Text[at[0]:at[1]], ",", " ")) {
				resource, _, _ := strings.Cut(word, "/")
				if want, ok := qualified[strings.ToLower(resource)]; ok {
					t.Errorf("%s:%d: kubectl with %s: want %s", page.Path, line+1, resource, want)
				}
			}
		}
	}
}

func TestDocumentationHasNoPlaceholders(t *testing.T) {
	t.Parallel()
	for _, page := range readPages(t) {
		if before, _, found := strings.Cut(page.Text, "UNWRITTEN"); found {
			t.Errorf("%s:%d: found an UNWRITTEN placeholder", page.Path, strings.Count(before, "\n")+1)
		}
	}
}
