// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/input"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Write writes a dump, which commands can read with --from in place of a cluster. The format is json or yaml.
func Write(w io.Writer, c *State, format string) error {
	c = new(*c)
	c.Services = withoutSharingKeys(c.Services)
	c.OtherServices = withoutAnnotations(c.OtherServices)
	c.Installation = c.Installation.forDump()
	var err error
	switch format {
	case "json":
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		err = encoder.Encode(c)
	case "yaml":
		err = writeYAML(w, c)
	default:
		return fmt.Errorf("the dump format must be yaml or json, not %q", format)
	}
	if err != nil {
		return fmt.Errorf("write the dump: %w", err)
	}
	return nil
}

// withoutSharingKeys returns shallow copies of the Services in which the keys are replaced by aliases. It also removes
// the condition with a digest of the key, from which the key could be guessed.
func withoutSharingKeys(services []*corev1.Service) (out []*corev1.Service) {
	aliases := model.KeyAliases{}
	hasDigest := func(c metav1.Condition) bool { return strings.HasPrefix(c.Type, api.ConditionPrefixSharing) }
	for _, svc := range services {
		svc = new(*svc)
		svc.Annotations = maps.Clone(svc.Annotations)
		for name, value := range svc.Annotations {
			if mayHoldSharingKey(name) {
				svc.Annotations[name] = aliases.Of(strings.TrimSpace(value))
			}
		}
		svc.Status.Conditions = slices.DeleteFunc(slices.Clone(svc.Status.Conditions), hasDigest)
		out = append(out, svc)
	}
	return out
}

// mayHoldSharingKey reports whether an annotation is allow-shared-ip, sharing-key, or a likely misspelling of them.
func mayHoldSharingKey(name string) bool {
	switch name {
	case api.AnnotationCiliumCrossNamespace, api.AnnotationCiliumCrossNamespaceAlias, api.AnnotationCiliumDifferentPods:
		return false
	}
	return strings.Contains(strings.ToLower(name), "shar")
}

// withoutAnnotations returns shallow copies of Services that are not of type LoadBalancer. They may have a sharing key,
// or the conditions of a former type.
func withoutAnnotations(services []*corev1.Service) (out []*corev1.Service) {
	for _, svc := range services {
		svc = new(*svc)
		svc.Annotations = nil
		svc.Status = corev1.ServiceStatus{}
		out = append(out, svc)
	}
	return out
}

// Load reads a dump in JSON or YAML. It returns an error unless the dump is complete, and in a known format.
func Load(r io.Reader) (*State, error) {
	text, err := input.ReadText(r)
	if err != nil {
		return nil, fmt.Errorf("read the dump: %w", err)
	}
	c := &State{}
	switch err := input.Unmarshal(text, c); {
	case errors.Is(err, input.ErrLimit):
		return nil, fmt.Errorf("read the dump: %w", err)
	case err != nil && bytes.Contains(text, []byte(formatPrefix)):
		return nil, fmt.Errorf("the dump is cut off or damaged: %w", err)
	case err != nil || !strings.HasPrefix(c.Format, formatPrefix):
		return nil, errors.New("not a dump: create one with heraldctl dump")
	case c.Taken.IsZero():
		return nil, errors.New(`the dump is cut off: its last field, "taken", is missing`)
	case c.Format != Format && c.Format != formatV1:
		return nil, fmt.Errorf("the dump has format %q, but this heraldctl reads %q: "+
			"use the same heraldctl version for both", c.Format, Format)
	case c.hasEmptyItem():
		return nil, errors.New("the dump is damaged: a list has an empty item")
	}
	c.restoreDecodeErrors()
	if c.Format == formatV1 {
		c.fillInV1Defaults(text)
	}
	return c, nil
}

// hasEmptyItem reports whether a list of objects contains null.
func (c *State) hasEmptyItem() bool {
	isNull := func(obj snapshot.Object) bool { return reflect.ValueOf(obj).IsNil() }
	hasNull := func(list snapshot.List) bool { return slices.ContainsFunc(list.Items(), isNull) }
	return slices.ContainsFunc(c.Lists(), hasNull) ||
		slices.Contains(c.APIServers, nil) ||
		slices.Contains(c.OtherServices, nil)
}
