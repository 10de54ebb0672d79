// SPDX-License-Identifier: Apache-2.0

package install

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
)

// Helm runs the helm binary on the PATH for one release.
type Helm struct {
	// Release is the name of the release.
	Release string
	// Target has the flags that select the cluster and the namespace.
	Target []string
	// Chart is the directory of the chart.
	Chart string
	// Values has the user's --values and --set flags.
	Values []string
	// Stdin is what "--values -" reads.
	Stdin io.Reader
}

// release has the fields of "helm install --output json" that heraldctl reads.
type release struct {
	Manifest string `json:"manifest"`
	// Values are those of the user, without the chart's defaults.
	Values json.RawMessage `json:"config"`
	Info   struct {
		Notes string `json:"notes"`
	} `json:"info"`
}

// installed has the fields of "helm get metadata --output json" that heraldctl reads.
type installed struct {
	Chart        string     `json:"chart"`
	AppVersion   string     `json:"appVersion"`
	Dependencies []struct{} `json:"dependencies"`
}

// run returns Helm's standard output. Once started, Helm is shielded from Ctrl-C: it needs only seconds, and an
// interrupted release cannot be upgraded.
func (h *Helm) run(ctx context.Context, stdin io.Reader, args ...string) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "helm", slices.Concat(args, h.Target)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stdin = stdin
	out, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("helm is not on the PATH; see https://helm.sh/docs/intro/install/")
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, fmt.Errorf("helm %s: %s", args[0], bytes.TrimPrefix(bytes.TrimSpace(exit.Stderr), []byte("Error: ")))
	}
	return out, err
}

// installedVersion returns Herald's version in the release, or "" if the release does not exist. It fails for a release
// of another chart, such as one that has Herald as a subchart: an upgrade would delete everything else in it.
func (h *Helm) installedVersion(ctx context.Context) (string, error) {
	out, err := h.run(ctx, nil, "get", "metadata", h.Release, "--output=json")
	if err != nil && strings.Contains(err.Error(), "release: not found") {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	var found installed
	if err := json.Unmarshal(out, &found); err != nil {
		return "", fmt.Errorf("helm get metadata: %w", err)
	}
	if found.Chart != "herald" || len(found.Dependencies) > 0 {
		return "", fmt.Errorf("release %s was not installed from Herald's own chart; manage it with Helm", h.Release)
	}
	return found.AppVersion, nil
}

// plan renders the release against the cluster without changing anything. An upgrade keeps the user's earlier values,
// and takes the defaults from the new chart.
func (h *Helm) plan(ctx context.Context) (*release, error) {
	args := []string{
		"upgrade", "--install", h.Release, h.Chart, "--reset-then-reuse-values", "--dry-run=server", "--output=json",
	}
	out, err := h.run(ctx, h.Stdin, append(args, h.Values...)...)
	if err != nil {
		return nil, err
	}
	planned := &release{Values: json.RawMessage("{}")}
	if err := json.Unmarshal(out, planned); err != nil {
		return nil, fmt.Errorf("parse the output of helm: %w", err)
	}
	return planned, nil
}

// apply installs or upgrades the release with exactly the values that were checked.
func (h *Helm) apply(ctx context.Context, planned *release) error {
	values := bytes.NewReader(planned.Values)
	_, err := h.run(ctx, values, "upgrade", "--install", h.Release, h.Chart, "--reset-values", "--values=-")
	return err
}
