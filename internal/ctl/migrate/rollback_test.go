// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestRollbackWarnings(t *testing.T) {
	t.Parallel()
	const file = "testdata/takeover/rollback.txtar"
	c := newFakeCluster(t, "[]")
	c.read = func(bool) (*cluster.State, error) { return ctltest.ReadCase(t, file), nil }
	c.cluster().warnAboutLostIPs(t.Context(), Found{})
	if diff := cmp.Diff(ctltest.ReadSection(t, file, "warnings"), strings.Join(c.warnings, "\n")+"\n"); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRollbackRestoresCRDsAfterManualControllerRestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, nativeMetalLB)
		c.must(migrateTo(c, Takeover, saved))
		c.merge(objectKey{"Deployment", "lb", "controller"}, `{"spec": {"replicas": 1}}`)
		c.must(migrateTo(c, Rollback, saved))
		if got := c.objects[crdKey(ipAddressPools)]; !strings.Contains(got, `"from":"metallb"`) {
			t.Errorf("the CRD was not restored: %s", got)
		}
	})
}

func TestReconnectFRRResetsOnlyCollisions(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, frrMetalLB+"\n- {kind: Pod, metadata: {name: unrelated, namespace: lb}}")
	found, err := find(t.Context(), c.clone().cluster())
	c.must(err)
	c.must(reconnectFRR(found.FRR).run(t.Context(), c.cluster()))
	want := []string{
		"list Pod",
		"exec lb/frr [vtysh -c show bgp summary failed]",
		"exec lb/frr [vtysh -c clear bgp 192.0.2.1]",
	}
	if !slices.Equal(want, c.requests) {
		t.Errorf("requests = %q, want %q", c.requests, want)
	}
}
