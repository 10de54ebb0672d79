// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package kubelet runs a lab node: containerd, the kubelet and kube-proxy.
//
// These daemons expect a dedicated host, so they run in a sandbox. See isolate.
package kubelet

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// Role is the hidden first argument that makes the lab binary run Main.
const Role = "kubelet"

// run is the directory for the files of this package, and socket containerd's.
const (
	run    = "/run/lab-node"
	socket = "/run/containerd/containerd.sock"
)

// Started is a file that exists in a node when the node has all its mounts.
const Started = kubeconfig

// Main runs a node; the only argument is the file of its Config.
func Main(ctx context.Context, args []string) int {
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	if err := start(ctx, log, args); err != nil {
		log.Error("node ends", "err", err)
		return 1
	}
	return 0
}

func start(ctx context.Context, log *slog.Logger, args []string) error {
	cfg, err := readConfig(args)
	if err != nil {
		return err
	}
	if err := isolate(&cfg); err != nil {
		return err
	}
	files := []string{"--config=" + kubeletConfig, "--kubeconfig=" + kubeconfig}
	if cfg.Disk != "" {
		files = []string{"--config=/var/lib/kubelet/config.yaml", "--config-dir=" + filepath.Dir(kubeletConfig),
			"--kubeconfig=/etc/kubernetes/kubelet.conf",
			"--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf"}
	}
	if err := writeFiles(cfg); err != nil {
		return err
	}
	// containerd looks for its shim in PATH. What it unpacks needs a directory for temporary mounts.
	path := filepath.Join(cfg.Containerd, "usr/bin") + ":" + os.Getenv("PATH")
	if err := errors.Join(os.Setenv("PATH", path), os.Setenv("TMPDIR", "/var/tmp")); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return cfg.runProxy(ctx, log, run) })
	group.Go(func() error {
		return cfg.keepRunning(ctx, log, "containerd", filepath.Join(cfg.Containerd, "usr/bin/containerd"),
			"--config="+containerdConfig)
	})
	group.Go(func() error {
		if err := await(ctx, socket); err != nil {
			return err
		}
		argv := []string{
			filepath.Join(cfg.Programs, "kubelet"), "--hostname-override=" + cfg.Node, "--node-ip=" + join(cfg.IPs),
		}
		return cfg.keepRunning(ctx, log, "kubelet", append(argv, files...)...)
	})
	return group.Wait()
}

// await waits for a file to exist. The kubelet exits if containerd is not listening yet.
func await(ctx context.Context, path string) error {
	for {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := wait.Sleep(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("wait for %s: %w", path, err)
		}
	}
}
