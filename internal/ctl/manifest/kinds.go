// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"k8s.io/kube-openapi/pkg/validation/validate"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// The kinds besides Herald's configuration that users write, and that the planners read.
const (
	kindService     = "Service"
	kindNamespace   = "Namespace"
	kindNode        = "Node"
	kindQuota       = "ResourceQuota"
	kindReservation = "IPReservation"
)

// kind is one version of a kind that can affect IPs or announcements.
type kind struct {
	snapshot.List
	// schema is that of a custom resource, and nil for a built-in kind.
	schema *spec.Schema
	// known are the objects of the State.
	known map[objectKey]snapshot.Object
}

type objectKey struct{ namespace, name string }

func keyOf(obj metav1.Object) objectKey {
	return objectKey{namespace: obj.GetNamespace(), name: obj.GetName()}
}

// relevantKinds returns the kinds that can affect IPs or announcements, in each version that the API server serves.
func relevantKinds(objs *snapshot.Objects, scheme *runtime.Scheme) (map[schema.GroupVersionKind]*kind, error) {
	others := []string{kindService, kindNamespace, kindNode, kindQuota, kindReservation}
	kinds := map[schema.GroupVersionKind]*kind{}
	for _, list := range objs.Lists() {
		if isConfiguration := list.ChartValue != ""; !isConfiguration && !slices.Contains(others, list.Kind) {
			continue
		}
		known := map[objectKey]snapshot.Object{}
		for _, obj := range list.Items() {
			known[keyOf(obj)] = obj
		}
		gvk := kube.KindOf(list.New(), scheme)
		schemas, err := schemasOf(gvk)
		if err != nil {
			return nil, fmt.Errorf("read the built-in CustomResourceDefinition of %s: %w", list.Kind, err)
		}
		for version, s := range schemas {
			kinds[gvk.GroupKind().WithVersion(version)] = &kind{List: list, schema: s, known: known}
		}
	}
	return kinds, nil
}

// schemasOf returns the schema of each version of a kind.
func schemasOf(gvk schema.GroupVersionKind) (map[string]*spec.Schema, error) {
	if gvk.Group == corev1.GroupName {
		return map[string]*spec.Schema{gvk.Version: nil}, nil
	}
	text, err := charts.CRD(gvk.Group, kube.ResourceOf(gvk).Resource)
	if err != nil {
		return nil, err
	}
	var crd struct {
		Spec struct {
			Versions []struct {
				Name   string
				Schema struct{ OpenAPIV3Schema *spec.Schema }
			}
		}
	}
	if err := yaml.Unmarshal(text, &crd); err != nil {
		return nil, err
	}
	schemas := map[string]*spec.Schema{}
	for _, version := range crd.Spec.Versions {
		schemas[version.Name] = version.Schema.OpenAPIV3Schema
	}
	return schemas, nil
}

func (k *kind) isNamespaced() bool { return k.Kind != kindNamespace && k.Kind != kindNode }

// admit decodes an object as the API server does for kubectl: it rejects unknown fields and invalid metadata, and
// applies the defaults and limits of a custom resource's schema. It does not evaluate CEL rules.
func (k *kind) admit(obj *unstructured.Unstructured) (snapshot.Object, error) {
	var metadata metav1.ObjectMeta
	if err := convertStrictly(obj.Object["metadata"], &metadata); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	validName := apivalidation.NameIsDNSSubdomain
	errs := apivalidation.ValidateObjectMeta(&metadata, k.isNamespaced(), validName, field.NewPath("metadata"))
	if len(errs) > 0 {
		return nil, errs.ToAggregate()
	}
	if k.schema != nil {
		unknown := applySchema(k.schema, obj.Object, "")
		invalid := validate.NewSchemaValidator(k.schema, nil, "", strfmt.Default).Validate(obj.Object).Errors
		if errs := slices.Concat(unknown, invalid); len(errs) > 0 {
			return nil, oneLine(errs)
		}
	}
	typed := k.New()
	return typed, convertStrictly(obj.Object, typed)
}

// applySchema removes nulls from a value and adds defaults, in place. It returns an error for each unknown field.
func applySchema(s *spec.Schema, value any, prefix string) (unknown []error) {
	if items, isList := value.([]any); isList && s.Items != nil {
		for i, item := range items {
			itemPrefix := fmt.Sprintf("%s[%d].", strings.TrimSuffix(prefix, "."), i)
			unknown = append(unknown, applySchema(s.Items.Schema, item, itemPrefix)...)
		}
	}
	fields, isObject := value.(map[string]any)
	if !isObject {
		return unknown
	}
	maps.DeleteFunc(fields, func(_ string, value any) bool { return value == nil })
	for name, property := range s.Properties {
		if fields[name] == nil && property.Default != nil {
			fields[name] = runtime.DeepCopyJSONValue(property.Default)
		}
	}
	for name, value := range fields {
		if property, known := s.Properties[name]; known {
			unknown = append(unknown, applySchema(&property, value, prefix+name+".")...)
		} else if len(s.Properties) > 0 {
			unknown = append(unknown, fmt.Errorf("unknown field %q", prefix+name))
		}
	}
	return unknown
}

// convertStrictly decodes a JSON value into a Go type, and rejects unknown fields.
func convertStrictly(value, into any) error {
	encoded, err := json.Marshal(value)
	if err != nil {
		return err
	}
	unknown, err := strictjson.UnmarshalStrict(encoded, into)
	if err == nil && len(unknown) > 0 {
		return oneLine(unknown)
	}
	return err
}

// oneLine joins errors in alphabetical order.
func oneLine(errs []error) error {
	texts := make([]string, len(errs))
	for i, err := range errs {
		texts[i] = strings.Replace(err.Error(), " in body ", " ", 1) // the validator was written for HTTP requests
	}
	slices.Sort(texts)
	return errors.New(strings.Join(texts, "; "))
}
