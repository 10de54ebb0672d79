// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestAwaitHealthy(t *testing.T) {
	t.Parallel()
	report := func(node, unreachable string) string {
		return fmt.Sprintf(`---
apiVersion: metallb.io/v1beta1
kind: ConfigurationState
metadata:
  name: speaker-%s
  namespace: metallb-system
  labels: {metallb.io/component-type: speaker, metallb.io/node-name: %[1]s}
status: {interfaces: [eth0], port: 7946, unreachable: [%s]}
`, node, unreachable)
	}
	const pending = `---
apiVersion: v1
kind: Service
metadata: {name: typo, namespace: shop, annotations: {metallb.io/address-pool: missing}}
spec: {type: LoadBalancer, clusterIP: 10.96.0.2, clusterIPs: [10.96.0.2], ports: [{port: 80}]}
`
	const reservation = `---
apiVersion: heraldlb.io/v1alpha1
kind: IPReservation
metadata: {name: typo, namespace: shop}
spec: {pool: missing, ipv4: 1}
`
	silent := ctltest.ThreeNodes(t) + "---\n" + ctltest.ReadSection(t, "../cli/testdata/healthy.txtar", "cluster") + report("node2", "")
	working := silent + report("node1", "") + report("node3", "")
	blocked := silent + report("node1", "node3") + report("node3", "node1")
	dark := strings.Replace(working, `"True", reason: Announcing`, `"False", reason: NoSession`, 1)
	noEndpoints := strings.ReplaceAll(dark, "{ready: true}", "{ready: false}")
	excluded := strings.ReplaceAll(dark, "kubernetes.io/hostname", "node.kubernetes.io/exclude-from-external-load-balancers")
	for _, tt := range []struct {
		name, before, after, prints string
		want                        error
	}{
		{"healthy", working, working, "", nil},
		{"no report", working, silent, "has not reported", status.ErrUnhealthy},
		{"new problem", working, blocked, "open port 7946", status.ErrUnhealthy},
		{"old problem", blocked, blocked, "open port 7946", nil},
		{"unannounced Service", working, dark, "shop/web", status.ErrUnhealthy},
		{"Service without endpoints", working, noEndpoints, "shop/web", nil},
		{"no eligible node", working, excluded, "shop/web", status.ErrUnhealthy},
		{"never announced", working, strings.Replace(excluded, "IPEstablished", "NeverAnnounced", 1), "shop/web", nil},
		{"pending Service", working, working + pending, "shop/typo", nil},
		{"invalid IPReservation", working, working + reservation, "IPReservation shop/typo", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			scope := status.NewSince(ctltest.Read(t, tt.before))
			server := ctltest.NewServer(t, tt.after)
			synctest.Test(t, func(t *testing.T) {
				var out strings.Builder
				start := time.Now()
				err := status.AwaitHealthy(t.Context(), &out, server, "metallb-system", scope)
				if !errors.Is(err, tt.want) || !strings.Contains(out.String(), tt.prints) {
					t.Errorf("got error %v, want %v, and %q in:\n%s", err, tt.want, tt.prints, &out)
				}
				if elapsed := time.Since(start); err == nil && elapsed != 3*time.Second {
					t.Errorf("succeeded after %s, want 3s", elapsed)
				}
			})
		})
	}
}
