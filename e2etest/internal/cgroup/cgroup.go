// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package cgroup makes and removes the cgroups of a lab's nodes. All of them are below one directory, which is below
// the cgroup of whoever starts the lab. There they have no controllers: nothing is limited, and nothing of the host's
// own cgroups changes.
package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Make makes a cgroup with a new name below the one of this process, and returns its directory.
func Make(prefix string) (string, error) {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "", fmt.Errorf("cgroup: %w", err)
	}
	cgroups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", fmt.Errorf("cgroup: %w", err)
	}
	own, err := directory(string(mounts), string(cgroups))
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(own, prefix+"-")
	if err != nil {
		return "", fmt.Errorf("make a cgroup: %w", err)
	}
	return dir, nil
}

// directory finds the process's own cgroup of version 2. The arguments are the texts of /proc/self/mountinfo and
// /proc/self/cgroup.
func directory(mountinfo, cgroups string) (string, error) {
	own := ""
	found := false
	for line := range strings.Lines(cgroups) {
		if path, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			own = path
			found = true
		}
	}
	if !found {
		return "", errors.New("this kernel has no cgroups of version 2, which the kubelet needs")
	}
	for line := range strings.Lines(mountinfo) {
		// ID PARENT MAJOR:MINOR ROOT MOUNTPOINT OPTIONS ... - TYPE SOURCE ...
		left, right, _ := strings.Cut(line, " - ")
		f := strings.Fields(left)
		if len(f) < 5 || !strings.HasPrefix(right, "cgroup2 ") {
			continue
		}
		if rel, err := filepath.Rel(f[3], own); err == nil && filepath.IsLocal(rel) {
			return filepath.Join(f[4], rel), nil
		}
	}
	return "", errors.New("the cgroups of version 2 are not mounted: mount -t cgroup2 none /sys/fs/cgroup")
}

// Remove removes a cgroup and those below it. Their processes must have ended, or be about to: it waits for a second.
// It is no error if there is none.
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
