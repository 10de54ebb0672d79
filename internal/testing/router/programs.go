// SPDX-License-Identifier: Apache-2.0

//go:build linux

package router

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/heraldlb/herald/internal/testing/netns"
)

// Program returns the path of a router's binary. It skips the test if that is missing or cannot start.
func Program(tb testing.TB, name string) string {
	tb.Helper()
	if path, ok := findUnpacked(name); ok {
		// FRR from there needs a mount namespace, which not every host allows.
		if name == "vtysh" {
			if out, err := exec.CommandContext(tb.Context(), path, "--help").CombinedOutput(); err != nil {
				netns.Skip(tb, fmt.Sprintf("%s cannot start: %v: %s", path, err, out))
			}
		}
		return path
	}
	for _, candidate := range []string{name, "/usr/sbin/" + name, "/usr/lib/frr/" + name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	netns.Skip(tb, name+" is missing: run tools/install/routers.sh bin/routers, or install it")
	return ""
}

// findUnpacked looks for a binary in bin/routers of the repository. A test runs in the directory of its package.
func findUnpacked(name string) (path string, ok bool) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			path, err := exec.LookPath(filepath.Join(dir, "bin", "routers", "bin", name))
			return path, err == nil
		}
	}
	return "", false
}

// socketDir returns a new directory. Its path is short enough for sockets, which that of TempDir may not be.
func socketDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("/tmp", "herald-router") //nolint:usetesting // see above
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			tb.Error(err)
		}
	})
	return dir
}
