// SPDX-License-Identifier: Apache-2.0

// Package helm runs the helm binary against the same cluster, and with the same identity, as heraldctl's own requests.
package helm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// Client runs Helm commands for one release.
type Client struct {
	Runner             Runner
	Release, Namespace string
}

// Run runs Helm in the release's namespace, and returns its standard output.
func (c Client) Run(ctx context.Context, stdin io.Reader, args ...string) ([]byte, error) {
	return c.Runner(ctx, stdin, append(slices.Clip(args), "--namespace="+c.Namespace)...)
}

// Metadata describes the latest revision of a release. The zero value means that the release does not exist.
type Metadata struct {
	Chart      string `json:"chart"`
	AppVersion string `json:"appVersion"`
	Status     string `json:"status"`
	Revision   int    `json:"revision"`
	// Dependencies are the subcharts that Chart.yaml declares. Helm reports them from version 3.17.
	Dependencies []struct{} `json:"dependencies"`
	// ApplyMethod is "ssa" if Helm updates the release with server-side apply. Helm 4 does that, unless Helm 3
	// installed the release.
	ApplyMethod string `json:"applyMethod"`
}

// Exists reports whether Helm has a record of the release.
func (m Metadata) Exists() bool { return m.Status != "" }

// Incomplete reports whether the release exists, but is not fully deployed.
func (m Metadata) Incomplete() bool { return m.Exists() && m.Status != "deployed" }

// Pending reports whether Helm has recorded the start of an operation but not its result, which blocks upgrades.
func (m Metadata) Pending() bool {
	return strings.HasPrefix(m.Status, "pending-") || m.Status == "uninstalling"
}

// OverwriteFlags returns the flags with which an upgrade or a rollback overwrites edits made with kubectl, as Helm 3
// always does. Server-side apply would otherwise fail halfway, and Helm's dry run does not predict that. Helm rejects
// the flag for other releases.
func (m Metadata) OverwriteFlags() []string {
	if m.ApplyMethod == "ssa" {
		return []string{"--force-conflicts"}
	}
	return nil
}

// Latest returns the latest revision of the release.
func (c Client) Latest(ctx context.Context) (Metadata, error) {
	if exists, err := c.exists(ctx); err != nil || !exists {
		return Metadata{}, err
	}
	out, err := c.Run(ctx, nil, "get", "metadata", c.Release, "--output=json")
	if err != nil {
		return Metadata{}, err
	}
	var metadata Metadata
	if err := json.Unmarshal(out, &metadata); err != nil {
		return Metadata{}, fmt.Errorf("parse the output of helm get metadata: %w", err)
	}
	return metadata, nil
}

func (c Client) exists(ctx context.Context) (bool, error) {
	// Helm 3 lists only some states by default, and Helm 4 has no --all flag.
	out, err := c.Run(ctx, nil, "list", "--output=json", "--filter=^"+regexp.QuoteMeta(c.Release)+"$",
		"--deployed", "--failed", "--pending", "--superseded", "--uninstalled", "--uninstalling")
	if err != nil {
		return false, err
	}
	var releases []struct{}
	if err := json.Unmarshal(out, &releases); err != nil {
		return false, fmt.Errorf("parse the output of helm list: %w", err)
	}
	return len(releases) > 0, nil
}

// Rendered is the result of a dry run.
type Rendered struct {
	Manifest string `json:"manifest"`
	// Values are the user's values, without the chart's defaults.
	Values json.RawMessage `json:"config"`
	Info   struct {
		Notes string `json:"notes"`
	} `json:"info"`
}

// Warnings returns the warnings in the chart's notes.
func (r *Rendered) Warnings() (warnings []string) {
	for line := range strings.Lines(r.Info.Notes) {
		if warning, ok := strings.CutPrefix(line, "WARNING: "); ok {
			warnings = append(warnings, strings.TrimSpace(warning))
		}
	}
	return warnings
}

// Upgrade installs or upgrades the release. It does not wait for the rollout.
func (c Client) Upgrade(ctx context.Context, chart string, stdin io.Reader, flags ...string) error {
	_, err := c.Run(ctx, stdin, c.upgradeArgs(chart, flags)...)
	return err
}

// DryRun renders what Upgrade would apply.
func (c Client) DryRun(ctx context.Context, chart string, stdin io.Reader, flags ...string) (*Rendered, error) {
	out, err := c.Run(ctx, stdin, append(c.upgradeArgs(chart, flags), "--dry-run=server", "--output=json")...)
	if err != nil {
		return nil, err
	}
	start := max(bytes.IndexByte(out, '{'), 0) // Helm may first report that it pulled the chart
	rendered := &Rendered{Values: json.RawMessage("{}")}
	if err := json.Unmarshal(out[start:], rendered); err != nil {
		return nil, fmt.Errorf("parse the output of helm upgrade: %w", err)
	}
	return rendered, nil
}

func (c Client) upgradeArgs(chart string, flags []string) []string {
	return append([]string{"upgrade", "--install", c.Release, chart}, flags...)
}

// ParseManifest returns the objects of a rendered chart.
func ParseManifest(manifest []byte) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	decoder := yaml.NewYAMLToJSONDecoder(bytes.NewReader(manifest))
	for {
		u := &unstructured.Unstructured{}
		err := decoder.Decode(&u.Object)
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err != nil {
			return nil, fmt.Errorf("parse the rendered chart: %w", err)
		}
		if u.GetKind() != "" {
			objects = append(objects, u)
		}
	}
}
