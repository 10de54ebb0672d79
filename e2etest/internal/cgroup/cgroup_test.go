// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cgroup

import "testing"

func TestDirectory(t *testing.T) {
	t.Parallel()
	const (
		v1 = "30 25 0:26 / /sys/fs/cgroup/memory rw,relatime - cgroup cgroup rw,memory\n"
		v2 = "31 25 0:27 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n"
	)
	for _, test := range []struct{ name, mounts, cgroups, want string }{
		{"only version 2", v2, "0::/user.slice/session-1.scope\n", "/sys/fs/cgroup/user.slice/session-1.scope"},
		{
			"both versions", v1 + "32 25 0:28 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
			"4:memory:/a\n0::/\n",
			"/sys/fs/cgroup/unified",
		},
		{"a part is mounted", "31 25 0:27 /docker/7 /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
			"0::/docker/7/a\n", "/sys/fs/cgroup/a"},
		{"another part is mounted", "31 25 0:27 /docker/7 /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
			"0::/docker/8\n", ""},
		{"only version 1", v1, "4:memory:/a\n", ""},
		{"not mounted", v1, "4:memory:/a\n0::/\n", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			got, err := directory(test.mounts, test.cgroups)
			if got != test.want || (err == nil) != (test.want != "") {
				t.Errorf("directory: %q, %v, want %q", got, err, test.want)
			}
		})
	}
}
