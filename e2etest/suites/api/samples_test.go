// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// TestReservationsSample walks through config/samples/reservations.yaml: reserving IPs, exhausting a quota and
// recreating a Service. It also checks the output of kubectl and heraldctl.
func TestReservationsSample(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t, "controller.rememberAddresses=10m")
	first := c.start(t)
	c.requireStableIPs(t)
	c.applyQuickstart(t)
	c.apply(t, sample(t, "reservations.yaml"))
	c.checkSampleReservations(t)
	c.checkReservedIPProtected(t)
	c.checkSampleQuota(t)
	c.checkFormerIPRegained(t, first)
	c.waitForIdle(t, "shop", "front")
}

// sample reads a file of config/samples.
func sample(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(repo.Path("config/samples", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// applyQuickstart applies the sample without its Pods, and waits until its Service has an address.
func (c *cluster) applyQuickstart(t *testing.T) {
	t.Helper()
	for _, u := range documents(t, sample(t, "quickstart.yaml")) {
		if u.GetKind() != "ReplicaSet" {
			c.applyObject(t, u)
		}
	}
	c.waitForAllocation(t, "default", "my-lb", "192.168.2.128")
}

// applyService applies a Service of type LoadBalancer with annotations in YAML.
func (c *cluster) applyService(t *testing.T, ns, name, annotations string) {
	t.Helper()
	c.apply(t, fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {name: %s, namespace: %s, annotations: {%s}},
spec: {type: LoadBalancer, ports: [{port: 80}]}}`, name, ns, annotations))
}

const fromShared = "metallb.io/address-pool: shared"

// checkSampleReservations checks that reservations hold IPs before their Services exist.
func (c *cluster) checkSampleReservations(t *testing.T) {
	c.waitForField(t, ipReservations, "shop", "shop-front", validCondition, `^True Valid reserved 1 of 1 requested IPs`)
	c.waitForField(t, pools, heraldNamespace, "shared", "{.status.usedIPv4} {.status.reservedIPv4}", `^0/32 3$`)
	c.waitForOutput(t, "kubectl get ipreservations -n shop",
		`^shop-front +1/1 +0 +192.168.2.170 +True +Valid`,
		`^shop-mail +2/2 +0 +192.168.2.160 192.168.2.161 +True +Valid`)
}

// checkReservedIPProtected checks that no other Service can request a reserved IP while its own Service is deleted.
func (c *cluster) checkReservedIPProtected(t *testing.T) {
	c.applyService(t, "shop", "front", "")
	c.waitForAllocation(t, "shop", "front", "192.168.2.170")
	c.waitForField(t, ipReservations, "shop", "shop-front",
		"{.status.inUse} {.status.addresses[0].state} {.status.addresses[0].usedBy}", `^1 InUse \["shop/front"\]$`)

	c.delete(t, services, "shop", "front")
	c.applyService(t, "default", "thief", "metallb.io/loadBalancerIPs: 192.168.2.170")
	c.waitForField(t, services, "default", "thief", allocatedCondition,
		`^False AddressReserved .*192.168.2.170.*shop/shop-front`)
	c.waitForOutput(t, "heraldctl addresses", `^192.168.2.170 +- +shared +- +- +shop/shop-front`,
		`^192.168.2.128 +default/my-lb +first-pool `)
	c.waitForOutput(t, "heraldctl explain service default/thief", `change the IPReservation`)

	c.applyService(t, "shop", "front", "")
	c.waitForAllocation(t, "shop", "front", "192.168.2.170")
	c.waitForOutput(t, "heraldctl addresses",
		`^192.168.2.170 +shop/front +shared +20..-..-..T..:..:..Z +- +shop/shop-front`)
}

// checkSampleQuota checks that with 3 of 8 IPs reserved, five more Services get an IP and the sixth reports the quota.
func (c *cluster) checkSampleQuota(t *testing.T) {
	for i := 1; i <= 6; i++ {
		c.applyService(t, "shop", fmt.Sprint("web-", i), fromShared)
	}
	const why = `quota of 8 for the IPv4 addresses of namespace shop, which holds 8`
	c.waitForField(t, services, "shop", "web-6", allocatedCondition, `^False QuotaExceeded .*pool "shared" has a `+why)
	c.waitForEvent(t, "shop", "web-6", `AllocationFailed .*quota of 8`)
	c.waitForOutput(t, "heraldctl explain service shop/web-6", why, `raise the pool's spec.quotas`)
	c.waitForOutput(t, "heraldctl addresses -n shop --pool shared -o wide", `^192.168.2.162 +shop/web-1 .* 8/8`)

	// Raising the quota admits the Service. Lowering it revokes no IPs.
	c.changePool(t, "shared", `{"spec":{"quotas":[{"namespaces":["shop"],"ipv4":9}]}}`)
	c.waitForAllocation(t, "shop", "web-6", "192.168.2.167")
	c.changePool(t, "shared", `{"spec":{"quotas":[{"ipv4":1}]}}`)
	c.waitForRevocations(t)
	c.waitForField(t, pools, heraldNamespace, "shared", "{.status.assignedIPv4}", `^7$`)
	c.waitForAllocation(t, "shop", "web-6", "192.168.2.167")
	c.changePool(t, "shared", `{"spec":{"quotas":null}}`)
}

// checkFormerIPRegained checks that a recreated Service regains its IP without a reservation, even if another Service
// is created first.
func (c *cluster) checkFormerIPRegained(t *testing.T, first *replica) {
	c.delete(t, services, "shop", "web-2")
	c.waitForField(t, corev1.SchemeGroupVersion.WithResource("configmaps"), heraldNamespace, "herald-allocations",
		"{.data.remembered}", `web-2.*192.168.2.163`)
	first.stop(t)
	c.start(t)
	c.applyService(t, "shop", "next", fromShared)
	c.waitForAllocation(t, "shop", "next", "192.168.2.168")
	c.applyService(t, "shop", "web-2", fromShared)
	c.waitForAllocation(t, "shop", "web-2", "192.168.2.163")
}
