// SPDX-License-Identifier: Apache-2.0

package install

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/heraldlb/herald/internal/ctl"
)

// Helm runs the helm binary on the PATH for one release.
type Helm struct {
	// Release is the name of the release.
	Release string
	// Namespace, Kubeconfig and Context locate the release. The last two may be empty.
	Namespace, Kubeconfig, Context string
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
	Status       string     `json:"status"`
	Revision     int        `json:"revision"`
}

// mayReinstall reports whether the release is what a failed installation or uninstall --keep-history left behind.
func (i installed) mayReinstall() bool {
	return i.Status == "uninstalled" || (i.Status == "failed" && i.Revision == 1)
}

// run returns Helm's standard output. Once started, Helm is shielded from Ctrl-C: it needs only seconds, and an
// interrupted release cannot be upgraded.
func (h *Helm) run(ctx context.Context, stdin io.Reader, args ...string) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	// An empty flag overrides $HELM_KUBECONTEXT, so that Helm uses the cluster that was checked.
	target := []string{"--namespace=" + h.Namespace, "--kubeconfig=" + h.Kubeconfig, "--kube-context=" + h.Context}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "helm", slices.Concat(args, target)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stdin = stdin
	out, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("helm is not on the PATH; see https://helm.sh/docs/intro/install/")
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		message := bytes.TrimPrefix(bytes.TrimSpace(exit.Stderr), []byte("Error: "))
		return nil, fmt.Errorf("helm %s: %s", args[0], message)
	}
	return out, err
}

// exists reports whether Helm has a record of the release. It names each state, because Helm 3 lists only some of them
// by default, and Helm 4 has no --all flag.
func (h *Helm) exists(ctx context.Context) (bool, error) {
	out, err := h.run(ctx, nil, "list", "--short", "--filter=^"+regexp.QuoteMeta(h.Release)+"$",
		"--deployed", "--failed", "--pending", "--superseded", "--uninstalled", "--uninstalling")
	return slices.Contains(strings.Fields(string(out)), h.Release), err
}

// find returns the installed release, or the zero value if there is none. It fails for a release
// of another chart, such as one that has Herald as a subchart: an upgrade would delete everything else in it.
func (h *Helm) find(ctx context.Context) (installed, error) {
	if exists, err := h.exists(ctx); err != nil || !exists {
		return installed{}, err
	}
	out, err := h.run(ctx, nil, "get", "metadata", h.Release, "--output=json")
	if err != nil {
		return installed{}, err
	}
	var found installed
	if err := json.Unmarshal(out, &found); err != nil {
		return installed{}, fmt.Errorf("helm get metadata: %w", err)
	}
	if found.Chart != "herald" || len(found.Dependencies) > 0 {
		return installed{}, fmt.Errorf("release %s is not from Herald's own chart; manage it with Helm", h.Release)
	}
	return found, nil
}

// installedClass returns the loadBalancerClass in the values of the installed release.
func (h *Helm) installedClass(ctx context.Context) (string, error) {
	out, err := h.run(ctx, nil, "get", "values", h.Release, "--output=json")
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
func (h *Helm) apply(ctx context.Context, planned *release) error {
	values := bytes.NewReader(planned.Values)
	_, err := h.run(ctx, values, "upgrade", "--install", h.Release, h.Chart, "--reset-values", "--values=-")
	return err
}

// printed returns a Helm command for the user to run on the release.
func (h *Helm) printed(verb string) string {
	return fmt.Sprintf("helm %s %s --namespace %s%s", verb, h.Release, h.Namespace, h.clusterFlags("--kube-context"))
}

// clusterFlags returns the flags that select the cluster, quoted for a shell. Helm and kubectl name one differently.
func (h *Helm) clusterFlags(contextFlag string) (flags string) {
	if h.Kubeconfig != "" {
		flags += " --kubeconfig " + ctl.ShellQuote(h.Kubeconfig)
	}
	if h.Context != "" {
		flags += " " + contextFlag + " " + ctl.ShellQuote(h.Context)
	}
	return flags
}
