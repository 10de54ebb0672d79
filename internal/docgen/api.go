// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	apiextensions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

// kinds lists the fields of the CustomResourceDefinitions.
func kinds() (string, error) {
	const dir = root + "config/crd"
	files, err := filepath.Glob(filepath.Join(dir, "*_*.yaml"))
	if err != nil || len(files) == 0 {
		return "", cmp.Or(err, fmt.Errorf("no CustomResourceDefinition in %s", dir))
	}
	var crds []apiextensions.CustomResourceDefinition
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		var crd apiextensions.CustomResourceDefinition
		if err := yaml.Unmarshal(text, &crd); err != nil {
			return "", fmt.Errorf("%s: %w", file, err)
		}
		crds = append(crds, crd)
	}
	slices.SortFunc(crds, func(a, b apiextensions.CustomResourceDefinition) int {
		return cmp.Or(cmp.Compare(byHerald(a), byHerald(b)), cmp.Compare(a.Spec.Names.Kind, b.Spec.Names.Kind))
	})
	var b strings.Builder
	for _, crd := range crds {
		version := storageVersion(crd)
		schema := version.Schema.OpenAPIV3Schema
		fmt.Fprintf(&b, "\n## %s\n\n`%s/%s`. %s\n\n| Field | Type | Description |\n|---|---|---|\n",
			crd.Spec.Names.Kind, crd.Spec.Group, version.Name, describe(crd.Spec.Names.Kind, schema.Description))
		omitCommonStatus(schema.Properties["status"])
		for _, part := range []string{"spec", "status"} {
			if s, ok := schema.Properties[part]; ok {
				fields(&b, part, s)
			}
		}
	}
	return b.String(), nil
}

// omitCommonStatus removes the status fields that all configuration kinds have. The page describes them once.
func omitCommonStatus(status apiextensions.JSONSchemaProps) {
	if _, isConfiguration := status.Properties["accepted"]; isConfiguration {
		delete(status.Properties, "accepted")
		delete(status.Properties, "conditions")
	}
}

// storageVersion returns the version in which the API server stores the objects.
func storageVersion(crd apiextensions.CustomResourceDefinition) apiextensions.CustomResourceDefinitionVersion {
	i := slices.IndexFunc(crd.Spec.Versions, func(v apiextensions.CustomResourceDefinitionVersion) bool {
		return v.Storage
	})
	return crd.Spec.Versions[i]
}

// byHerald is a sort key: 1 for kinds that only Herald writes, which come last, and 0 for the others.
func byHerald(crd apiextensions.CustomResourceDefinition) int {
	if len(storageVersion(crd).Schema.OpenAPIV3Schema.Properties["spec"].Properties) == 0 {
		return 1
	}
	return 0
}

// fields writes a row for each field below path. It leaves the nested fields of a status to kubectl explain.
func fields(b *strings.Builder, path string, s apiextensions.JSONSchemaProps) {
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		field := s.Properties[name]
		at := path + "." + name
		meaning := describe(name, field.Description)
		if field.Default != nil && !strings.Contains(meaning, "Defaults to ") {
			meaning += fmt.Sprintf(" Default: `%s`.", strings.Trim(string(field.Default.Raw), `"`))
		}
		if slices.Contains(s.Required, name) {
			meaning += " Required."
		}
		fmt.Fprintf(b, "| `%s` | `%s` | %s |\n", at, typeOf(field), meaning)
		if field.Items != nil && field.Items.Schema != nil {
			field = *field.Items.Schema
			at += "[]"
		}
		if path != "status" && !isKubernetesType(field) {
			fields(b, at, field)
		}
	}
}

// describe removes the name with which an API comment begins, because the page shows it next to the description.
func describe(name, comment string) string {
	text := oneLine(comment)
	for _, verb := range []string{" is ", " are ", " "} {
		if rest, ok := strings.CutPrefix(text, name+verb); ok {
			return capitalize(rest)
		}
	}
	return text
}

func typeOf(s apiextensions.JSONSchemaProps) string {
	switch {
	case s.Items != nil && s.Items.Schema != nil:
		return "[]" + typeOf(*s.Items.Schema)
	case isSelector(s):
		return "LabelSelector"
	case isCondition(s):
		return "Condition"
	case s.XIntOrString:
		return "integer or string"
	default:
		return s.Type
	}
}

// isKubernetesType reports whether Kubernetes itself defines the type, and so documents its fields.
func isKubernetesType(s apiextensions.JSONSchemaProps) bool { return isSelector(s) || isCondition(s) }

func isSelector(s apiextensions.JSONSchemaProps) bool { return s.Properties["matchLabels"].Type != "" }

func isCondition(s apiextensions.JSONSchemaProps) bool {
	return s.Properties["lastTransitionTime"].Type != ""
}
