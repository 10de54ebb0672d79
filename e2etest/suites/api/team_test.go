// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestTeamAddresses follows config/samples/reservations.yaml. A team gets addresses that stay its own: reserved before
// the Service exists, within a quota, and again after a deletion. kubectl and heraldctl show each step.
func TestTeamAddresses(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t, "controller.rememberAddresses=10m")
	first := c.start(t)
	c.keepAddresses(t)
	c.quickstart(t)
	c.apply(t, sample(t, "reservations.yaml"))
	c.teamReserves(t)
	c.teamReturns(t)
	c.teamQuota(t)
	c.teamRemembered(t, first)
	c.rest(t, "shop", "front")
}

// sample reads a file of config/samples.
func sample(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(root + "/config/samples/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// quickstart applies the sample without its Pods, and waits until its Service has an address.
func (c *controllers) quickstart(t *testing.T) {
	t.Helper()
	for _, u := range documents(t, sample(t, "quickstart.yaml")) {
		if u.GetKind() != "ReplicaSet" {
			c.applyObject(t, u)
		}
	}
	c.shows(t, "default", "my-lb", "192.168.2.128")
}

// asks applies a Service of type LoadBalancer with annotations in YAML.
func (c *controllers) asks(t *testing.T, ns, name, annotations string) {
	t.Helper()
	c.apply(t, fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {name: %s, namespace: %s, annotations: {%s}},
spec: {type: LoadBalancer, ports: [{port: 80}]}}`, name, ns, annotations))
}

const fromShared = "metallb.io/address-pool: shared"

// teamReserves: reservations hold addresses before there are Services.
func (c *controllers) teamReserves(t *testing.T) {
	c.prints(t, ipReservations, "shop", "shop-front", validCondition, `^True Valid holds 1 of 1`)
	c.prints(t, pools, herald, "shared", "{.status.usedIPv4} {.status.reservedIPv4}", `^0/32 3$`)
	c.says(t, "kubectl get ipreservations -n shop",
		`^shop-front +1/1 +0 +192.168.2.170 +True +Valid`,
		`^shop-mail +2/2 +0 +192.168.2.160 192.168.2.161 +True +Valid`)
}

// teamReturns: nobody else gets a reserved address while its Service is gone, not even by asking for it.
func (c *controllers) teamReturns(t *testing.T) {
	c.asks(t, "shop", "front", "")
	c.shows(t, "shop", "front", "192.168.2.170")
	c.prints(t, ipReservations, "shop", "shop-front",
		"{.status.inUse} {.status.addresses[0].state} {.status.addresses[0].usedBy}", `^1 InUse \["shop/front"\]$`)

	c.drop(t, services, "shop", "front")
	c.asks(t, "default", "thief", "metallb.io/loadBalancerIPs: 192.168.2.170")
	c.prints(t, services, "default", "thief", allocatedCondition,
		`^False AddressReserved .*192.168.2.170.*shop/shop-front`)
	c.says(t, "heraldctl addresses", `^192.168.2.170 +- +shared +- +- +shop/shop-front`,
		`^192.168.2.128 +default/my-lb +first-pool `)
	c.says(t, "heraldctl explain service default/thief", `change the IPReservation`)

	c.asks(t, "shop", "front", "")
	c.shows(t, "shop", "front", "192.168.2.170")
	c.says(t, "heraldctl addresses", `^192.168.2.170 +shop/front +shared +20..-..-..T..:..:..Z +- +shop/shop-front`)
}

// teamQuota: 3 of 8 addresses are reserved. So 5 more Services get an address, and the sixth learns why it gets none.
func (c *controllers) teamQuota(t *testing.T) {
	for i := 1; i <= 6; i++ {
		c.asks(t, "shop", fmt.Sprint("web-", i), fromShared)
	}
	const why = `quota of 8 for the IPv4 addresses of namespace shop, which holds 8`
	c.prints(t, services, "shop", "web-6", allocatedCondition, `^False QuotaExceeded .*pool "shared" has a `+why)
	c.event(t, "shop", "web-6", `AllocationFailed .*quota of 8`)
	c.says(t, "heraldctl explain service shop/web-6", why, `raise the pool's spec.quotas`)
	c.says(t, "heraldctl addresses -n shop --pool shared -o wide", `^192.168.2.162 +shop/web-1 .* 8/8`)

	// A higher quota lets the Service in. A lower one takes nothing away.
	c.changePool(t, "shared", `{"spec":{"quotas":[{"namespaces":["shop"],"ipv4":9}]}}`)
	c.shows(t, "shop", "web-6", "192.168.2.167")
	c.changePool(t, "shared", `{"spec":{"quotas":[{"ipv4":1}]}}`)
	c.caughtUp(t)
	c.prints(t, pools, herald, "shared", "{.status.assignedIPv4}", `^7$`)
	c.shows(t, "shop", "web-6", "192.168.2.167")
	c.changePool(t, "shared", `{"spec":{"quotas":null}}`)
}

// teamRemembered: a Service without a reservation has its address back, although another Service came in between.
func (c *controllers) teamRemembered(t *testing.T, first *replica) {
	c.drop(t, services, "shop", "web-2")
	c.prints(t, corev1.SchemeGroupVersion.WithResource("configmaps"), herald, "herald-allocations",
		"{.data.remembered}", `web-2.*192.168.2.163`)
	first.stop(t)
	c.start(t)
	c.asks(t, "shop", "next", fromShared)
	c.shows(t, "shop", "next", "192.168.2.168")
	c.asks(t, "shop", "web-2", fromShared)
	c.shows(t, "shop", "web-2", "192.168.2.163")
}
