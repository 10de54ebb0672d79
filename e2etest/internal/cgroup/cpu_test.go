// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cgroup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCPUControllerOfVersion1(t *testing.T) {
	t.Parallel()
	const mounts = `29 25 0:25 / /cg/unified rw - cgroup2 cgroup2 rw
30 25 0:26 / /cg/cpuset rw - cgroup cgroup rw,cpuset
31 25 0:27 / /cg/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct
`
	h, err := findCPUHierarchy(mounts, "3:cpuset:/a\n2:cpu,cpuacct:/b\n0::/c\n")
	want := hierarchy{controller: "cpu", top: "/cg/cpu,cpuacct", own: "/cg/cpu,cpuacct/b"}
	if err != nil || h != want {
		t.Errorf("got %+v and error %v, want %+v", h, err, want)
	}
	if got := h.cpuSettings(50); !slices.Contains(got, setting{"cpu.cfs_quota_us", "5000"}) {
		t.Errorf("got settings %v, want a quota of 5 ms", got)
	}
}

func TestCPUControllerOfVersion2(t *testing.T) {
	t.Parallel()
	top := t.TempDir()
	find := func(enabled string) (hierarchy, error) {
		if err := os.WriteFile(filepath.Join(top, "cgroup.subtree_control"), []byte(enabled), 0o644); err != nil {
			t.Fatal(err)
		}
		return findCPUHierarchy("29 25 0:25 / "+top+" rw - cgroup2 cgroup2 rw\n", "0::/a\n")
	}
	if _, err := find("cpuset memory\n"); err == nil || !strings.Contains(err.Error(), "echo +cpu") {
		t.Errorf("got error %v, want advice to enable the controller", err)
	}
	h, err := find("cpuset cpu memory\n")
	want := hierarchy{controller: unified, top: top, own: filepath.Join(top, "a")}
	if err != nil || h != want {
		t.Errorf("got %+v and error %v, want %+v", h, err, want)
	}
	if got := h.cpuSettings(50); !slices.Contains(got, setting{"cpu.max", "5000 100000"}) {
		t.Errorf("got settings %v, want a quota of 5 ms in 100", got)
	}
}
