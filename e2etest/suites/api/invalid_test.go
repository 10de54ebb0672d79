// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// invalidObjects pass the API server's validation. Only the controller can detect their errors.
const invalidObjects = `
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: overlap, namespace: metallb-system},
 spec: {addresses: [192.168.2.136-192.168.2.150]}}
---
{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: no-pool, namespace: metallb-system},
 spec: {ipAddressPools: [no-such-pool]}}
---
{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: no-node, namespace: metallb-system},
 spec: {nodeSelectors: [{matchLabels: {rack: none}}]}}
---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: no-profile, namespace: metallb-system},
 spec: {myASN: 64512, peerASN: 64513, peerAddress: 192.168.2.200, bfdProfile: no-such-profile}}
---
{apiVersion: metallb.io/v1beta1, kind: BGPAdvertisement, metadata: {name: no-community, namespace: metallb-system},
 spec: {communities: [no-such-community]}}
---
{apiVersion: metallb.io/v1beta1, kind: Community, metadata: {name: community-a, namespace: metallb-system},
 spec: {communities: [{name: blackhole, value: "65000:1"}]}}
---
{apiVersion: metallb.io/v1beta1, kind: Community, metadata: {name: community-b, namespace: metallb-system},
 spec: {communities: [{name: blackhole, value: "65000:2"}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: asks-nonsense, namespace: default, annotations: {metallb.io/loadBalancerIPs: not-an-address}},
 spec: {type: LoadBalancer, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: asks-pool, namespace: default, annotations: {metallb.io/address-pool: no-such-pool}},
 spec: {type: LoadBalancer, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: asks-address, namespace: default},
 spec: {type: LoadBalancer, loadBalancerIP: 10.99.0.1, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: asks-taken, namespace: default},
 spec: {type: LoadBalancer, loadBalancerIP: 192.168.2.128, ports: [{port: 80}]}}`

// TestInvalidObjects checks that invalid objects report their errors, and do not affect valid ones. Objects that the
// API server rejects are covered in testdata.
func TestInvalidObjects(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.createNode(t, "node1", "192.168.2.11")
	c.start(t)
	c.requireStableIPs(t)
	c.applyQuickstart(t)
	c.checkPartlyInvalidFile(t)

	c.apply(t, invalidObjects)
	want := map[string]string{
		"overlap":       `^False PoolOverlap .*addresses.*192\.168\.2\.136.*first-pool`,
		"no-pool":       `^True MissingTarget .*spec.ipAddressPools.*no-such-pool`,
		"no-node":       `^True NoNodeSelected `,
		"no-profile":    `^False UnknownReference .*spec.bfdProfile.*no-such-profile`,
		"no-community":  `^False UnknownCommunity .*spec.communities.*no-such-community`,
		"community-a":   `^True Valid `,
		"community-b":   `^False DuplicateCommunity .*communities.*blackhole.*community-a`,
		"asks-nonsense": `^False InvalidRequest .*not-an-address`,
		"asks-pool":     `^False UnknownPool .*no-such-pool`,
		"asks-address":  `^False AddressNotInPool .*10\.99\.0\.1`,
		"asks-taken":    `^False AddressInUse .*192\.168\.2\.128`,
	}
	for _, u := range documents(t, invalidObjects) {
		c.waitForField(t, resourceOf(u), u.GetNamespace(), u.GetName(), validCondition+allocatedCondition,
			want[u.GetName()])
	}
	c.waitForEvent(t, heraldNamespace, "overlap", `^Warning Invalid .*another pool`)
	c.waitForEvent(t, heraldNamespace, "no-profile", `^Warning Invalid .*no-such-profile`)
	c.waitForEvent(t, "default", "asks-nonsense", `^Warning LoadBalancerFailed `)
	c.waitForOutput(t, "kubectl get -n metallb-system ipaddresspools,configurationstates", `overlap .*False`,
		`controller .*Invalid`)

	// A new Service gets the next IP, and none comes from the overlapping pool.
	c.applyService(t, "default", "right", "")
	c.waitForAllocation(t, "default", "right", "192.168.2.129")
	all, err := c.kube.CoreV1().Services("").List(t.Context(), metav1.ListOptions{})
	c.must(t, err)
	for _, s := range all.Items {
		if s.Annotations[allocatedFromPool] == "overlap" {
			t.Errorf("%s has an address of the overlapping pool", s.Name)
		}
	}

	// After an invalid edit, the last valid version of a pool still assigns IPs.
	c.changePool(t, "good-pool", `{"spec":{"addresses":["192.168.2.160/28","192.168.2.128/28"]}}`)
	c.waitForField(t, pools, heraldNamespace, "good-pool", validCondition,
		`^False PoolOverlap .*generation 1, stays in effect`)
	c.applyService(t, "default", "after-edit", "metallb.io/address-pool: good-pool")
	c.waitForAllocation(t, "default", "after-edit", "192.168.2.160")
	c.waitForRevocations(t)
	c.waitForAllocation(t, "default", "my-lb", "192.168.2.128")
	c.waitForAllocation(t, "default", "right", "192.168.2.129")
	c.changePool(t, "good-pool", `{"spec":{"addresses":["192.168.2.160/28"]}}`)
	c.waitForField(t, pools, heraldNamespace, "good-pool", validCondition, `^True Valid `)

	for _, u := range documents(t, invalidObjects) {
		c.delete(t, resourceOf(u), u.GetNamespace(), u.GetName())
	}
	c.waitForOutput(t, "kubectl get -n metallb-system configurationstates", `^controller +Valid `)
}

// checkPartlyInvalidFile checks that an invalid object does not block the rest of its file.
func (c *cluster) checkPartlyInvalidFile(t *testing.T) {
	file := writeFile(t, t.TempDir(), "mixed.yaml", `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: bad-pool, namespace: metallb-system}
spec: {addresses: [192.168.2.160-192.168.2.150]}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: good-pool, namespace: metallb-system}
spec: {addresses: [192.168.2.160/28]}`)
	// Without OpenAPI: the API server would build that document only for this command.
	_, err := c.run(t, kubeBinary(t, "kubectl"), "apply", "--validate=false", "-f", file)
	if err == nil || !strings.Contains(err.Error(), "ends before it starts") {
		t.Fatalf("want bad-pool to be rejected, got %v", err)
	}
	c.waitForField(t, pools, heraldNamespace, "good-pool", validCondition, `^True Valid `)
	if _, err := c.objects.Resource(pools).Namespace(heraldNamespace).Get(t.Context(), "bad-pool",
		metav1.GetOptions{}); !apierrors.IsNotFound(
		err,
	) {
		t.Errorf("bad-pool: want not found, got %v", err)
	}
}

// TestNamespaceWarning checks that with warnings=true, a pool in the wrong namespace only causes a warning.
func TestNamespaceWarning(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t, "warnings=true")
	file := writeFile(t, t.TempDir(), "other.yaml", `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: ignored, namespace: default}
spec: {addresses: [192.168.2.240/28]}`)
	eventually(t, "a warning", func(context.Context) error { // a new policy takes a moment to take effect
		_, err := c.run(t, kubeBinary(t, "kubectl"), "apply", "--server-side", "--validate=false",
			"--warnings-as-errors", "-f", file)
		if err == nil {
			c.delete(t, pools, "default", "ignored")
			return errors.New("no warning")
		}
		return matches(
			err.Error(),
			`Warning: .*Herald ignores this IPAddressPool because it is in namespace default; `+
				`create it in namespace metallb-system`,
		)
	})
}

// createNode registers a Node, like a kubelet.
func (c *cluster) createNode(t *testing.T, name, address string) {
	t.Helper()
	u := object(t, fmt.Sprintf(`{apiVersion: v1, kind: Node, metadata: {name: %s},
status: {addresses: [{type: InternalIP, address: %s}], conditions: [{type: Ready, status: "True"}]}}`, name, address))
	u.SetNamespace("")
	_, err := c.objects.Resource(resourceOf(u)).Create(t.Context(), u, metav1.CreateOptions{})
	c.must(t, err)
}

// TestClusterOwnedIPsExcluded uses a pool that contains the IPs of the nodes and the API server. They must not be
// assigned, and the conditions must explain why.
func TestClusterOwnedIPsExcluded(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.createNode(t, "node1", "192.168.2.11")
	c.createNode(t, "node2", "192.168.2.12")
	c.apply(t, `
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice,
 metadata: {name: kubernetes, namespace: default, labels: {kubernetes.io/service-name: kubernetes}},
 addressType: IPv4, endpoints: [{addresses: [192.168.2.10]}], ports: [{name: https, port: 6443}]}
---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: lan, namespace: metallb-system},
 spec: {addresses: [192.168.2.10-192.168.2.20]}}
---
{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: all, namespace: metallb-system}}
---
{apiVersion: v1, kind: Service, metadata: {name: api}, spec: {type: LoadBalancer, ports: [{port: 6443, targetPort: 80}]}}`)
	c.start(t)
	c.waitForAllocation(t, "default", "api", "192.168.2.13")
	c.waitForField(t, pools, heraldNamespace, "lan", validCondition,
		`^True Valid .*192.168.2.10 .the API server.*192.168.2.11 .node "node1".*192.168.2.12 .node "node2"`)
	c.waitForField(t, pools, heraldNamespace, "lan", "{.status.usedIPv4}", `^1/8$`)

	// A Service that requests one of them reports its owner.
	c.applyService(t, "default", "asks-node", "metallb.io/loadBalancerIPs: 192.168.2.11")
	c.applyService(t, "default", "asks-api", "metallb.io/loadBalancerIPs: 192.168.2.10")
	c.waitForField(t, services, "default", "asks-node", allocatedCondition,
		`^False AddressOccupied .*192.168.2.11.*node "node1"`)
	c.waitForField(t, services, "default", "asks-api", allocatedCondition,
		`^False AddressOccupied .*192.168.2.10.*the API server`)

	// A Service that matches no pool keeps the IP that another load balancer assigned.
	c.changePool(t, "lan", `{"spec":{"serviceAllocation":{"namespaces":["red"]}}}`)
	c.waitForRevocations(t)
	c.requireStableIPs(t)
	c.applyService(t, "default", "by-f5", "")
	c.patch(t, services, "default", "by-f5", `{"status":{"loadBalancer":{"ingress":[{"ip":"192.168.2.77"}]}}}`,
		"status")
	c.waitForField(t, services, "default", "by-f5", allocatedCondition, `^True OtherLoadBalancer .*192.168.2.77`)
	c.waitForIdle(t, "default", "by-f5")
	c.waitForAllocation(t, "default", "by-f5", "192.168.2.77")
}
