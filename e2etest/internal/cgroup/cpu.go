// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// cpuPeriod is the period of a CPU quota in microseconds. It is the default of both the kernel and the kubelet.
const cpuPeriod = 100_000

// CPULimit is a cgroup that limits the CPU usage of one process.
type CPULimit struct {
	pid int
	// dir is the limited cgroup, and home is the one that the process returns to.
	dir, home string
}

// LimitCPU throttles a descendant of this process, as resources.limits.cpu does with a container. The process also gets
// the highest CPU weight, so that it can use its whole quota on a busy host. The caller must call Lift.
func LimitCPU(pid, millicores int) (*CPULimit, error) {
	h, err := cpuHierarchy()
	if err != nil {
		return nil, err
	}
	// In cgroup v2, a cgroup with processes cannot pass controllers to its children, so ours cannot be the parent.
	dir, err := os.MkdirTemp(h.top, "herald-limit-")
	if err != nil {
		return nil, fmt.Errorf("make a cgroup for a CPU limit: %w", err)
	}
	for _, s := range h.cpuSettings(millicores) {
		if err := s.write(dir); err != nil {
			return nil, errors.Join(err, Remove(dir))
		}
	}
	if err := membership(pid).write(dir); err != nil {
		return nil, errors.Join(err, Remove(dir))
	}
	return &CPULimit{pid: pid, dir: dir, home: h.own}, nil
}

// Lift moves the process back to the cgroup of this process, and removes the limited one.
func (l *CPULimit) Lift() error {
	moveErr := membership(l.pid).write(l.home)
	if err := Remove(l.dir); err != nil {
		return errors.Join(moveErr, err)
	}
	return nil // The cgroup was empty, so the move can only have failed because the process has exited.
}

// CheckCPULimits returns an error if this host has no CPU controller that LimitCPU can use.
func CheckCPULimits() error {
	_, err := cpuHierarchy()
	return err
}

func cpuHierarchy() (hierarchy, error) {
	mountinfo, cgroups, err := readSelf()
	if err != nil {
		return hierarchy{}, err
	}
	return findCPUHierarchy(mountinfo, cgroups)
}

// findCPUHierarchy returns the hierarchy with the CPU controller, given /proc/self/mountinfo and /proc/self/cgroup.
func findCPUHierarchy(mountinfo, cgroups string) (hierarchy, error) {
	if h, ok := findHierarchy(mountinfo, cgroups, "cpu"); ok {
		return h, nil
	}
	h, ok := findHierarchy(mountinfo, cgroups, unified)
	if !ok {
		return hierarchy{}, errors.New("a CPU limit needs the cpu controller of cgroup v1 or v2, which is not mounted")
	}
	control := filepath.Join(h.top, "cgroup.subtree_control")
	enabled, err := os.ReadFile(control)
	if err != nil {
		return hierarchy{}, fmt.Errorf("look for the cpu controller: %w", err)
	}
	if !slices.Contains(strings.Fields(string(enabled)), "cpu") {
		return hierarchy{}, fmt.Errorf("a CPU limit needs the cpu controller: run echo +cpu >%s, "+
			"and start a container with --cgroupns=host", control)
	}
	return h, nil
}

// cpuSettings returns the settings for a CPU limit and the highest weight.
func (h hierarchy) cpuSettings(millicores int) []setting {
	quota := cpuPeriod * millicores / 1000
	if h.controller == unified {
		return []setting{
			{"cpu.max", fmt.Sprintf("%d %d", quota, cpuPeriod)},
			{"cpu.weight", "10000"},
		}
	}
	return []setting{
		{"cpu.cfs_period_us", strconv.Itoa(cpuPeriod)},
		{"cpu.cfs_quota_us", strconv.Itoa(quota)},
		{"cpu.shares", "262144"},
	}
}

// A setting is a value for one of a cgroup's files.
type setting struct{ file, value string }

// membership returns the setting that moves a process into a cgroup.
func membership(pid int) setting { return setting{"cgroup.procs", strconv.Itoa(pid)} }

func (s setting) write(dir string) error {
	if err := os.WriteFile(filepath.Join(dir, s.file), []byte(s.value), 0o644); err != nil {
		return fmt.Errorf("configure a cgroup: %w", err)
	}
	return nil
}
