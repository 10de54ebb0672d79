// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func TestRollbackWarnings(t *testing.T) {
	t.Parallel()
	cluster := `
- kind: Service
  metadata: {name: dual, namespace: shop}
  spec: {type: LoadBalancer}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.1}, {ip: "2001:db8::1"}]}}
- kind: Service
  metadata: {name: several, namespace: shop}
  spec: {type: LoadBalancer}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.2}, {ip: 192.0.2.3}]}}
- kind: Service
  metadata: {name: other, namespace: shop}
  spec: {type: LoadBalancer, loadBalancerClass: example.com/other}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.4}, {ip: 192.0.2.5}]}}
`
	c := newFakeCluster(t, cluster)
	c.cluster().warnAboutLostIPs(t.Context(), Found{})
	if len(c.warnings) != 1 || !strings.Contains(c.warnings[0], "shop/several") {
		t.Errorf("warnings = %q, want one about shop/several", c.warnings)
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
