// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package cgroup creates and removes the cgroups of a lab's nodes. They share one directory under the caller's cgroup,
// and have no controllers, so they impose no limits and do not affect the host's cgroups. LimitCPU is the exception:
// it throttles one process of a benchmark.
package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Make creates a cgroup with a new name below the one of this process, and returns its directory.
func Make(prefix string) (string, error) {
	mountinfo, cgroups, err := readSelf()
	if err != nil {
		return "", err
	}
	own, err := directory(mountinfo, cgroups)
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(own, prefix+"-")
	if err != nil {
		return "", fmt.Errorf("make a cgroup: %w", err)
	}
	return dir, nil
}

// readSelf returns the content of /proc/self/mountinfo and /proc/self/cgroup.
func readSelf() (mountinfo, cgroups string, err error) {
	mounts, mountsErr := os.ReadFile("/proc/self/mountinfo")
	groups, groupsErr := os.ReadFile("/proc/self/cgroup")
	if err := errors.Join(mountsErr, groupsErr); err != nil {
		return "", "", fmt.Errorf("cgroup: %w", err)
	}
	return string(mounts), string(groups), nil
}

// directory returns this process's cgroup v2 directory, given /proc/self/mountinfo and /proc/self/cgroup.
func directory(mountinfo, cgroups string) (string, error) {
	if _, ok := ownPath(cgroups, unified); !ok {
		return "", errors.New("this kernel lacks cgroup v2, which the kubelet needs")
	}
	h, ok := findHierarchy(mountinfo, cgroups, unified)
	if !ok {
		return "", errors.New("cgroup v2 is not mounted: mount -t cgroup2 none /sys/fs/cgroup")
	}
	return h.own, nil
}

// unified takes the place of a controller's name for cgroup v2, for which /proc/self/cgroup lists none.
const unified = ""

// A hierarchy is a mounted tree of cgroups.
type hierarchy struct {
	// controller is the cgroup v1 controller that the hierarchy was found by, or unified.
	controller string
	// top is the mount point, and own is the directory of this process's cgroup.
	top, own string
}

// findHierarchy returns the mount of a controller that contains this process's cgroup.
func findHierarchy(mountinfo, cgroups, controller string) (hierarchy, bool) {
	own, ok := ownPath(cgroups, controller)
	if !ok {
		return hierarchy{}, false
	}
	for line := range strings.Lines(mountinfo) {
		// ID PARENT MAJOR:MINOR ROOT MOUNTPOINT OPTIONS ... - TYPE SOURCE OPTIONS
		left, right, _ := strings.Cut(line, " - ")
		f := strings.Fields(left)
		if len(f) < 5 || !hasController(right, controller) {
			continue
		}
		if rel, err := filepath.Rel(f[3], own); err == nil && filepath.IsLocal(rel) {
			return hierarchy{controller: controller, top: f[4], own: filepath.Join(f[4], rel)}, true
		}
	}
	return hierarchy{}, false
}

// ownPath returns the path of this process's cgroup in the hierarchy of a controller.
func ownPath(cgroups, controller string) (string, bool) {
	for line := range strings.Lines(cgroups) {
		// ID:CONTROLLERS:PATH
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) == 3 && slices.Contains(strings.Split(f[1], ","), controller) {
			return f[2], true
		}
	}
	return "", false
}

// hasController reports whether a file system, given as "TYPE SOURCE OPTIONS", is the hierarchy of a controller.
func hasController(filesystem, controller string) bool {
	if controller == unified {
		return strings.HasPrefix(filesystem, "cgroup2 ")
	}
	f := strings.Fields(filesystem)
	return len(f) == 3 && f[0] == "cgroup" && slices.Contains(strings.Split(f[2], ","), controller)
}

// Remove recursively removes a cgroup, if it exists. It waits up to a second for its processes to exit.
func Remove(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cgroup: %w", err)
	}
	for _, e := range entries {
		if e.IsDir() {
			if err := Remove(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	for range 100 {
		if err = unix.Rmdir(dir); !errors.Is(err, unix.EBUSY) {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("remove cgroup %s: %w", dir, err)
	}
	return nil
}
