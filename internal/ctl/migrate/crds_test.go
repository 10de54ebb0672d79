// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestUnusableBackupBlocksMigrationAndRollback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		original := newFakeCluster(t, nativeMetalLB)
		migrated := original.clone()
		migrated.must(migrateTo(migrated, Takeover, saved))
		valid := readFile(t, saved)

		for name, tt := range map[string]struct{ content, wantErr string }{
			"empty":         {"", "not a complete List"},
			"truncated":     {valid[:strings.LastIndex(valid, "spec:")], "not a complete List"},
			"no items":      {"kind: List", "ipaddresspools.metallb.io is missing"},
			"Herald's CRDs": {strings.ReplaceAll(valid, "from:", "quotas:"), "is Herald's"},
			"other cluster": {strings.ReplaceAll(valid, "this-cluster", "other"), "saved from another cluster"},
		} {
			for goal, start := range map[Goal]*fakeCluster{Takeover: original, Rollback: migrated} {
				c := start.clone()
				c.must(os.WriteFile(saved, []byte(tt.content), 0o600))
				if err := migrateTo(c, goal, saved); err == nil || !strings.Contains(err.Error(), tt.wantErr) {
					t.Errorf("%s, goal %d: error = %v, want %q", name, goal, err, tt.wantErr)
				}
				if !maps.Equal(start.objects, c.objects) || readFile(t, saved) != tt.content {
					t.Errorf("%s, goal %d: the cluster or the file was changed", name, goal)
				}
			}
		}
	})
}

func TestBackupIsReplacedOnlyByAValidOne(t *testing.T) {
	t.Parallel()
	saved := filepath.Join(t.TempDir(), "saved.yaml")
	c := newFakeCluster(t, nativeMetalLB)
	save := func() error {
		found, err := find(t.Context(), c.cluster())
		c.must(err)
		return saveCRDs(found, saved).run(t.Context(), c.cluster())
	}
	c.must(save())
	c.merge(crdKey(ipAddressPools), `{"spec": {"from": "newer-metallb"}}`)
	c.must(save())
	want := readFile(t, saved)
	if !strings.Contains(want, "newer-metallb") {
		t.Errorf("the backup was not refreshed:\n%s", want)
	}

	for name, patch := range map[string]string{
		"Herald's CRDs":   `{"metadata": {"uid": "this-cluster"}, "spec": {"quotas": {}}}`,
		"another cluster": `{"metadata": {"uid": "other"}, "spec": {"quotas": null}}`,
	} {
		c.merge(crdKey(ipAddressPools), patch)
		if err := save(); err == nil || readFile(t, saved) != want {
			t.Errorf("saving %s: error = %v, file:\n%s", name, err, readFile(t, saved))
		}
	}
}
