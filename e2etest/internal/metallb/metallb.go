// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package metallb builds the MetalLB version that e2etest/third_party/metallb pins, and installs it in a lab.
package metallb

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/heraldlb/herald/e2etest/lab"
)

const module = "go.universe.tf/metallb"

// Release is a compiled MetalLB.
type Release struct {
	// SourceDir contains MetalLB's source code and manifests.
	SourceDir string
	// BinDir contains the controller and speaker binaries.
	BinDir string

	moduleDir string
}

// Build compiles MetalLB into bin/metallb below the repository root. The first build takes a few minutes.
func Build(ctx context.Context, root string) (*Release, error) {
	r := &Release{
		BinDir:    filepath.Join(root, "bin", "metallb"),
		moduleDir: filepath.Join(root, "e2etest", "third_party", "metallb"),
	}
	if err := os.MkdirAll(r.BinDir, 0o755); err != nil {
		return nil, err
	}
	// The lock keeps concurrent tests from packaging a partially written binary.
	_, err := r.run(ctx, "flock", r.BinDir,
		"go", "build", "-ldflags=-s -w", "-o", r.BinDir+"/", module+"/controller", module+"/speaker")
	if err != nil {
		return nil, err
	}
	r.SourceDir, err = r.run(ctx, "go", "list", "-m", "-f", "{{.Dir}}", module)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// BuildImages writes the images for the "frr" or "frr-k8s" BGP mode to MODE.tar in BinDir.
func (r *Release) BuildImages(ctx context.Context, mode string) error {
	_, err := r.run(ctx, "./images.sh", r.BinDir, mode)
	return err
}

// Configure makes a lab install MetalLB in native BGP mode instead of Herald. Call RouteWebhook once the lab is up.
func (r *Release) Configure(o *lab.Options) {
	o.Manifests = []string{filepath.Join(r.SourceDir, "config", "manifests", "metallb-native.yaml")}
	o.Images = map[string]string{
		"metallb/controller": filepath.Join(r.BinDir, "controller"),
		"metallb/speaker":    filepath.Join(r.BinDir, "speaker"),
	}
}

// UseFRRK8s switches the options that Configure has set to MetalLB's default BGP mode, and builds its images.
func (r *Release) UseFRRK8s(ctx context.Context, o *lab.Options) error {
	o.Manifests = []string{filepath.Join(r.SourceDir, "config", "manifests", "metallb-frr-k8s.yaml")}
	o.Images["metallb/frr-k8s"] = filepath.Join(r.BinDir, "frr-k8s.tar")
	return r.BuildImages(ctx, "frr-k8s")
}

func (r *Release) run(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = r.moduleDir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // The images have no C library.
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("build MetalLB: %w: %s%s", err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// RouteWebhook lets the API server reach the cluster IP of MetalLB's webhook, through the lab's last node.
func RouteWebhook(ctx context.Context, l *lab.Lab) error {
	status, err := l.Status(ctx)
	if err != nil {
		return err
	}
	gateway := status.Nodes[len(status.Nodes)-1].IPs[0]
	_, err = l.Exec(ctx, "cp", "ip", "route", "replace", lab.ServiceRange4, "via", gateway.String())
	return err
}
