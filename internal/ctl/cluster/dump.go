// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// Write writes a dump, which commands can read with --from in place of a cluster. The format is json or yaml.
func Write(w io.Writer, c *State, format string) error {
	c = new(*c)
	c.Services = withoutSharingKeys(c.Services)
	var data []byte
	var err error
	switch format {
	case "json":
		data, err = json.MarshalIndent(c, "", "  ")
		data = append(data, '\n')
	case "yaml":
		data, err = yaml.Marshal(c)
	default:
		return fmt.Errorf("the dump format must be yaml or json, not %q", format)
	}
	if err != nil {
		return fmt.Errorf("encode the dump: %w", err)
	}
	if _, err := w.Write(data); err != nil {
		return fmt.Errorf("write the dump: %w", err)
	}
	return nil
}

// withoutSharingKeys returns copies of the Services in which the keys are replaced by aliases. It also removes the
// condition with a digest of the key, from which the key could be guessed.
func withoutSharingKeys(services []*corev1.Service) (out []*corev1.Service) {
	aliases := model.KeyAliases{}
	hasDigest := func(c metav1.Condition) bool { return strings.HasPrefix(c.Type, api.ConditionPrefixSharing) }
	for _, svc := range services {
		svc = svc.DeepCopy()
		for name, value := range svc.Annotations {
			if strings.Contains(strings.ToLower(name), "shar") { // allow-shared-ip, sharing-key, and most misspellings
				svc.Annotations[name] = aliases.Of(strings.TrimSpace(value))
			}
		}
		svc.Status.Conditions = slices.DeleteFunc(svc.Status.Conditions, hasDigest)
		out = append(out, svc)
	}
	return out
}

// Load reads a dump in JSON or YAML. It returns an error if the version of the dump's layout is not Format.
func Load(r io.Reader) (*State, error) {
	data, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("read the dump: %w", err)
	}
	c := &State{}
	if err := yaml.Unmarshal(data, c); err != nil {
		return nil, fmt.Errorf("not a valid dump (create one with heraldctl dump): %w", err)
	}
	if c.Format != Format {
		return nil, fmt.Errorf("the dump has format %q, but this heraldctl reads %q: "+
			"use the same heraldctl version for both", c.Format, Format)
	}
	c.restoreDecodeErrors()
	return c, nil
}
