// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	celmodel "k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/model"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	celcommon "k8s.io/apiserver/pkg/cel/common"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// admit decodes an object as the API server does for kubectl, and returns the reasons for rejecting it. stored is nil
// if the object is new.
func (k *kind) admit(
	ctx context.Context, obj *unstructured.Unstructured, stored map[string]any,
) (snapshot.Object, error) {
	var metadata metav1.ObjectMeta
	if err := convertStrictly(obj.Object["metadata"], &metadata); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	validName := apivalidation.NameIsDNSLabel
	if k.versions != nil || k.Kind == cluster.KindNode || k.Kind == cluster.KindQuota {
		validName = apivalidation.NameIsDNSSubdomain
	}
	errs := apivalidation.ValidateObjectMeta(&metadata, k.isNamespaced(), validName, field.NewPath("metadata"))
	if len(errs) > 0 {
		return nil, oneLine(errs)
	}
	if k.versions != nil {
		if err := k.admitCustom(ctx, obj, stored); err != nil {
			return nil, err
		}
	}
	typed := k.New()
	return typed, convertStrictly(obj.Object, typed)
}

func (k *kind) admitCustom(ctx context.Context, obj *unstructured.Unstructured, stored map[string]any) error {
	versions, err := k.versions()
	if err != nil {
		return err
	}
	s, err := versions[obj.GroupVersionKind().Version]()
	if err != nil {
		return fmt.Errorf("compile the built-in schema: %w", err)
	}
	return s.admit(ctx, obj.Object, stored)
}

// customSchema validates one version of a custom resource with the API server's libraries.
type customSchema struct {
	structural *structuralschema.Structural
	openAPI    validation.SchemaValidator
	rules      *cel.Validator // nil if there are no CEL rules
}

// lazySchema compiles a schema on first use, because that is slow.
type lazySchema func() (*customSchema, error)

// readVersions returns the schema of each version in the chart's CustomResourceDefinition of a kind.
func readVersions(gvk schema.GroupVersionKind) (map[string]lazySchema, error) {
	text, err := charts.CRD(gvk.Group, kube.ResourceOf(gvk).Resource)
	if err != nil {
		return nil, err
	}
	var crd apiextensionsv1.CustomResourceDefinition
	if err := yaml.Unmarshal(text, &crd); err != nil {
		return nil, fmt.Errorf("read the built-in CustomResourceDefinition of %s: %w", gvk.Kind, err)
	}
	versions := map[string]lazySchema{}
	for _, version := range crd.Spec.Versions {
		props := version.Schema.OpenAPIV3Schema
		versions[version.Name] = sync.OnceValues(func() (*customSchema, error) { return compile(props) })
	}
	return versions, nil
}

func compile(from *apiextensionsv1.JSONSchemaProps) (*customSchema, error) {
	var props apiextensions.JSONSchemaProps
	err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(from, &props, nil)
	if err != nil {
		return nil, err
	}
	structural, err := structuralschema.NewStructural(&props)
	if err != nil {
		return nil, err
	}
	openAPI, _, err := validation.NewSchemaValidator(&props)
	if err != nil {
		return nil, err
	}
	rules := cel.NewValidator(structural, true, celconfig.PerCallLimit)
	return &customSchema{structural: structural, openAPI: openAPI, rules: rules}, nil
}

// admit applies the defaults to an object, in place, and validates it. Like the API server, it tolerates invalid values
// that are already stored (validation ratcheting).
func (s *customSchema) admit(ctx context.Context, obj, stored map[string]any) error {
	track := structuralschema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true}
	var unknown []error
	for _, path := range pruning.PruneWithOptions(obj, s.structural, true, track) {
		unknown = append(unknown, fmt.Errorf("unknown field %q", path))
	}
	if len(unknown) > 0 {
		return oneLine(unknown)
	}
	defaulting.PruneNonNullableNullsWithoutDefaults(obj, s.structural)
	defaulting.Default(obj, s.structural)

	var errs field.ErrorList
	var old any
	var ruleOptions []cel.Option
	if stored == nil {
		errs = validation.ValidateCustomResource(nil, obj, s.openAPI)
	} else {
		old = stored
		pair := celcommon.NewCorrelatedObject(obj, stored, &celmodel.Structural{Structural: s.structural})
		errs = validation.ValidateCustomResourceUpdate(nil, obj, stored, s.openAPI, validation.WithRatcheting(pair))
		ruleOptions = append(ruleOptions, cel.WithRatcheting(pair))
	}
	errs = append(errs, listtype.ValidateListSetsAndMaps(nil, s.structural, obj)...)
	if len(errs) == 0 { // the rules rely on the types
		errs, _ = s.rules.Validate(ctx, nil, s.structural, obj, old, celconfig.RuntimeCELCostBudget, ruleOptions...)
	}
	for _, err := range errs {
		if err.Field == "spec.password" {
			err.BadValue = field.OmitValueType{}
		}
	}
	return oneLine(errs)
}

// convertStrictly decodes a JSON value into a Go type, and rejects unknown fields.
func convertStrictly(value, into any) error {
	encoded, err := json.Marshal(value)
	if err != nil {
		return err
	}
	unknown, err := strictjson.UnmarshalStrict(encoded, into)
	if err != nil {
		return err
	}
	return oneLine(unknown)
}

// oneLine joins errors in alphabetical order. It returns nil if there are none.
func oneLine[E error](errs []E) error {
	if len(errs) == 0 {
		return nil
	}
	texts := make([]string, len(errs))
	for i, err := range errs {
		texts[i] = err.Error()
	}
	slices.Sort(texts)
	return errors.New(strings.Join(texts, "; "))
}
