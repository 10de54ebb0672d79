// SPDX-License-Identifier: Apache-2.0

package install

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/heraldlb/herald/internal/ctl/helm"
)

// Helm is the release that an Installer manages, with its chart and values.
type Helm struct {
	helm.Client
	// HelmFlags and KubectlFlags select the cluster in commands that are printed for the user. Each flag is preceded by
	// a space.
	HelmFlags, KubectlFlags string
	// Chart is the directory of the chart.
	Chart string
	// Values has the user's --values and --set flags.
	Values []string
	// Stdin is what "--values -" reads.
	Stdin io.Reader
}

// subchartSource matches the comment with which Helm introduces an object from a subchart.
var subchartSource = regexp.MustCompile(`(?m)^# Source: [^/]+/charts/`)

// mayReinstall reports whether a release is what a failed installation or uninstall --keep-history left behind.
func mayReinstall(m helm.Metadata) bool {
	return m.Status == "uninstalled" || (m.Status == "failed" && m.Revision == 1)
}

// find returns the installed release, or the zero value if there is none. It fails for a release
// of another chart, such as one that has Herald as a subchart: an upgrade would delete everything else in it.
func (h *Helm) find(ctx context.Context) (helm.Metadata, error) {
	found, err := h.Latest(ctx)
	if err != nil || !found.Exists() {
		return helm.Metadata{}, err
	}
	manifest, err := h.Run(ctx, nil, "get", "manifest", h.Release)
	if err != nil {
		return helm.Metadata{}, err
	}
	// Neither sign suffices: a chart need not declare its subcharts, and a post-renderer may strip the comments.
	hasSubcharts := len(found.Dependencies) > 0 || subchartSource.Match(manifest)
	if found.Chart != "herald" || hasSubcharts {
		return helm.Metadata{}, fmt.Errorf("release %s is not from Herald's own chart; manage it with Helm", h.Release)
	}
	return found, nil
}

// installedClass returns the loadBalancerClass in the values of the installed release.
func (h *Helm) installedClass(ctx context.Context) (string, error) {
	out, err := h.Run(ctx, nil, "get", "values", h.Release, "--output=json")
	if err != nil {
		return "", err
	}
	var values struct {
		Class string `json:"loadBalancerClass"`
	}
	if err := json.Unmarshal(out, &values); err != nil {
		return "", fmt.Errorf("helm get values: %w", err)
	}
	return values.Class, nil
}

// installedWorkloads returns the workloads of the installed release.
func (h *Helm) installedWorkloads(ctx context.Context) (*workloads, error) {
	manifest, err := h.Run(ctx, nil, "get", "manifest", h.Release)
	if err != nil {
		return nil, err
	}
	return parseWorkloads(manifest)
}

// plan renders the release against the cluster without changing anything. An upgrade keeps the user's earlier values,
// and takes the defaults from the new chart.
func (h *Helm) plan(ctx context.Context) (*helm.Rendered, error) {
	return h.DryRun(ctx, h.Chart, h.Stdin, append([]string{"--reset-then-reuse-values"}, h.Values...)...)
}

// mergedValues returns the values that plan uses, even if the chart rejects them: it plans a chart without templates.
// It fails if values come from standard input, which can be read only once.
func (h *Helm) mergedValues(ctx context.Context) (values []byte, ok bool) {
	if slices.Contains(h.Values, "--values=-") {
		return nil, false
	}
	dir, err := os.MkdirTemp("", "herald-values-")
	if err != nil {
		return nil, false
	}
	defer os.RemoveAll(dir)
	const metadata = "{apiVersion: v2, name: herald, version: 0.0.0}"
	if err := os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(metadata), 0o600); err != nil {
		return nil, false
	}
	empty := *h
	empty.Chart = dir
	planned, err := empty.plan(ctx)
	if err != nil {
		return nil, false
	}
	return planned.Values, true
}

// apply installs or upgrades the release with exactly the values that were checked.
func (h *Helm) apply(ctx context.Context, p *Plan) error {
	flags := append(p.installed.OverwriteFlags(), "--reset-values", "--values=-")
	return h.Upgrade(ctx, h.Chart, bytes.NewReader(p.release.Values), flags...)
}

// printed returns a Helm command for the user to run on the release.
func (h *Helm) printed(verb string) string {
	return fmt.Sprintf("helm %s %s --namespace %s%s", verb, h.Release, h.Namespace, h.HelmFlags)
}
