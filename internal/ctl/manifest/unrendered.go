// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/core/prose"
)

// chartName is the name of Herald's chart.
const chartName = "herald"

// deploysChart reports whether an object makes Flux, Argo CD or k3s render and apply other manifests.
func deploysChart(obj *unstructured.Unstructured) bool {
	return slices.Contains([]schema.GroupKind{
		{Group: "helm.toolkit.fluxcd.io", Kind: "HelmRelease"},
		{Group: "argoproj.io", Kind: "Application"},
		{Group: "argoproj.io", Kind: "ApplicationSet"},
		{Group: "helm.cattle.io", Kind: "HelmChart"},
	}, obj.GroupVersionKind().GroupKind())
}

// isFluxKustomization reports whether an object makes Flux apply a directory. Its path says nothing about the content.
func isFluxKustomization(obj *unstructured.Unstructured) bool {
	kustomization := schema.GroupKind{Group: "kustomize.toolkit.fluxcd.io", Kind: "Kustomization"}
	return obj.GroupVersionKind().GroupKind() == kustomization
}

// checkUnrendered returns an error for an object that deploys Herald's chart, unless the rendered chart is among the
// manifests too. Other charts and directories may have Services, so they get a note.
func (p *preview) checkUnrendered(objects []*unstructured.Unstructured) error {
	isRendered := slices.ContainsFunc(objects, isControllerDeployment)
	var others []string
	for _, obj := range objects {
		switch {
		case !deploysChart(obj) && !isFluxKustomization(obj):
		case isFluxKustomization(obj) || !namesHerald(obj, objects):
			others = append(others, obj.GetKind()+" "+obj.GetName())
		case !isRendered:
			return fmt.Errorf("%s %s deploys Herald's chart, which diff cannot render. "+
				"Put its values in a file, and add the rendered chart to the input:\n"+
				"  helm template herald oci://%s/charts/herald --version VERSION --namespace %s --values FILE |\n"+
				"    heraldctl diff -f - -f OTHER_FILES",
				obj.GetKind(), obj.GetName(), charts.DefaultRegistry, p.state.Namespace)
		}
	}
	if len(others) > 0 {
		const maxNamed = 5
		p.note("diff has not checked the manifests that these objects deploy: %s.", prose.List(others, maxNamed))
	}
	return nil
}

// namesHerald reports whether an object that deploys a chart refers to Herald's, directly or through a Flux source.
func namesHerald(obj *unstructured.Unstructured, all []*unstructured.Unstructured) bool {
	source, _, _ := unstructured.NestedString(obj.Object, "spec", "chartRef", "name")
	isHeraldSource := func(other *unstructured.Unstructured) bool {
		isSource := other.GroupVersionKind().Group == "source.toolkit.fluxcd.io" && other.GetName() == source
		return isSource && hasChartReference(other.Object["spec"])
	}
	return strings.Contains(source, chartName) ||
		hasChartReference(obj.Object["spec"]) ||
		slices.ContainsFunc(all, isHeraldSource)
}

// hasChartReference searches a spec for the name, path or URL of Herald's chart, and for its values in a parent chart.
func hasChartReference(value any) bool {
	if items, isList := value.([]any); isList {
		return slices.ContainsFunc(items, hasChartReference)
	}
	members, _ := value.(map[string]any)
	for name, member := range members {
		text, _ := member.(string)
		isLocation := slices.Contains([]string{"chart", "path", "repoURL", "url"}, name)
		if (isLocation && path.Base(text) == chartName) || name == chartName || hasChartReference(member) {
			return true
		}
	}
	return false
}
