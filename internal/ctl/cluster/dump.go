// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"encoding/json"
	"fmt"
	"io"

	"sigs.k8s.io/yaml"
)

// Write writes a dump, which commands can read with --from in place of a cluster. The format is json or yaml.
func Write(w io.Writer, c *State, format string) error {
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
