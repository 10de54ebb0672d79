// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestExclusions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name, content string) string {
		p := filepath.Join(dir, name)
		if err := os.WriteFile(p, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return p
	}
	tests := []struct {
		name     string
		path     string
		excluded []string
		kept     []string
		err      string
	}{
		{
			"defaults",
			"",
			[]string{"docker0", "veth1a2b", "lo", "kube-ipvs0", "cni0", "cali123", "flannel.1"},
			[]string{"eth0", "bond0", "enp1s0", "lon0", "br0"},
			"",
		},
		{"file not there", filepath.Join(dir, "nothing"), []string{"docker0"}, []string{"eth0"}, ""},
		{
			"own list replaces the defaults",
			file("own", "announcedInterfacesToExclude: [\"^eth1$\"]\n"),
			[]string{"eth1"},
			[]string{"eth10", "docker0"},
			"",
		},
		{"empty list excludes nothing", file("empty", "announcedInterfacesToExclude: []\n"), nil, []string{"lo"}, ""},
		{"wrong pattern", file("pattern", "announcedInterfacesToExclude: [\"(\"]\n"), nil, nil, `pattern "("`},
		{"wrong key", file("key", "exclude: [a]\n"), nil, nil, "want announcedInterfacesToExclude"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ex, err := LoadExclusions(tt.path)
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Fatalf("error %v, want one with %q", err, tt.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			expectExcluded(t, ex, tt.excluded, true)
			expectExcluded(t, ex, tt.kept, false)
		})
	}
}

func expectExcluded(t *testing.T, ex Exclusions, names []string, want bool) {
	t.Helper()
	for _, name := range names {
		if got := ex.match(name); got != want {
			t.Errorf("%s is excluded: %v, want %v", name, got, want)
		}
	}
}
