// SPDX-License-Identifier: Apache-2.0

package migrate_test

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/ctl/migrate"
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
	warnings, err := migrate.RollbackWarnings(migrate.Found{}, kubectl(t, []byte(cluster)))
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "shop/several") {
		t.Errorf("warnings %q, error %v", warnings, err)
	}
}
