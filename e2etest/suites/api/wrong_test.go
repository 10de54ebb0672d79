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

// wrongObjects are accepted by the API server: only other objects show that they are wrong.
const wrongObjects = `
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

// TestWrongObjects puts wrong objects of every kind beside right ones. The right ones keep working, and the wrong ones
// say why they do not. The cases in testdata have the objects that the API server refuses.
func TestWrongObjects(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.node(t, "node1", "192.168.2.11")
	c.start(t)
	c.keepAddresses(t)
	c.quickstart(t)
	c.mixedFile(t)
	c.otherNamespace(t)

	c.apply(t, wrongObjects)
	want := map[string]string{
		"overlap":       `^False PoolOverlap .*addresses.*192\.168\.2\.136.*first-pool`,
		"no-pool":       `^False UnknownReference .*spec.ipAddressPools.*no-such-pool`,
		"no-node":       `^False NoNodeSelected `,
		"no-profile":    `^False UnknownReference .*spec.bfdProfile.*no-such-profile`,
		"no-community":  `^False UnknownCommunity .*spec.communities.*no-such-community`,
		"community-a":   `^True Valid `,
		"community-b":   `^False DuplicateCommunity .*communities.*blackhole.*community-a`,
		"asks-nonsense": `^False InvalidRequest .*not-an-address`,
		"asks-pool":     `^False UnknownPool .*no-such-pool`,
		"asks-address":  `^False AddressNotInPool .*10\.99\.0\.1`,
		"asks-taken":    `^False AddressInUse .*192\.168\.2\.128`,
	}
	for _, u := range documents(t, wrongObjects) {
		c.prints(t, resourceOf(u), u.GetNamespace(), u.GetName(), validCondition+allocatedCondition, want[u.GetName()])
	}
	c.event(t, herald, "overlap", `^Warning Invalid .*another pool`)
	c.event(t, herald, "no-pool", `^Warning Invalid .*no-such-pool`)
	c.event(t, "default", "asks-nonsense", `^Warning LoadBalancerFailed `)
	c.says(t, "kubectl get -n metallb-system ipaddresspools,configurationstates", `overlap .*False`,
		`controller .*Invalid`)

	// A new Service gets the next address. The overlapping pool gives none.
	c.asks(t, "default", "right", "")
	c.shows(t, "default", "right", "192.168.2.129")
	all, err := c.kube.CoreV1().Services("").List(t.Context(), metav1.ListOptions{})
	c.must(t, err)
	for _, s := range all.Items {
		if s.Annotations[allocation] == "overlap" {
			t.Errorf("%s has an address of the overlapping pool", s.Name)
		}
	}

	// After an invalid edit, the last valid version of a pool still assigns IPs.
	c.changePool(t, "good-pool", `{"spec":{"addresses":["192.168.2.160/28","192.168.2.128/28"]}}`)
	c.prints(t, pools, herald, "good-pool", validCondition, `^False PoolOverlap .*generation 1, stays in effect`)
	c.asks(t, "default", "after-edit", "metallb.io/address-pool: good-pool")
	c.shows(t, "default", "after-edit", "192.168.2.160")
	c.caughtUp(t)
	c.shows(t, "default", "my-lb", "192.168.2.128")
	c.shows(t, "default", "right", "192.168.2.129")
	c.changePool(t, "good-pool", `{"spec":{"addresses":["192.168.2.160/28"]}}`)
	c.prints(t, pools, herald, "good-pool", validCondition, `^True Valid `)

	for _, u := range documents(t, wrongObjects) {
		c.drop(t, resourceOf(u), u.GetNamespace(), u.GetName())
	}
	c.says(t, "kubectl get -n metallb-system configurationstates", `^controller +Valid `)
}

// mixedFile: a wrong object in a file does not keep the next one from working.
func (c *controllers) mixedFile(t *testing.T) {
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
	_, err := c.run(t, kubeProgram(t, "kubectl"), "apply", "--validate=false", "-f", file)
	if err == nil || !strings.Contains(err.Error(), "ends before it starts") {
		t.Fatalf("want that bad-pool is refused, got %v", err)
	}
	c.prints(t, pools, herald, "good-pool", validCondition, `^True Valid `)
	if _, err := c.objects.Resource(pools).Namespace(herald).Get(t.Context(), "bad-pool",
		metav1.GetOptions{}); !apierrors.IsNotFound(
		err,
	) {
		t.Errorf("bad-pool: want not found, got %v", err)
	}
}

// otherNamespace: Herald does not read other namespaces, so the API server warns.
func (c *controllers) otherNamespace(t *testing.T) {
	file := writeFile(t, t.TempDir(), "other.yaml", `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: ignored, namespace: default}
spec: {addresses: [192.168.2.240/28]}`)
	eventually(t, "a warning", func(context.Context) error { // the policy counts a moment after it was made
		_, err := c.run(t, kubeProgram(t, "kubectl"), "apply", "--server-side", "--validate=false",
			"--warnings-as-errors", "-f", file)
		if err == nil {
			c.drop(t, pools, "default", "ignored")
			return errors.New("there is none")
		}
		return matches(
			err.Error(),
			`Warning: .*Herald ignores this IPAddressPool because it is in namespace default; `+
				`create it in namespace metallb-system`,
		)
	})
}

// node makes a Node as its kubelet would.
func (c *controllers) node(t *testing.T, name, address string) {
	t.Helper()
	u := object(t, fmt.Sprintf(`{apiVersion: v1, kind: Node, metadata: {name: %s},
status: {addresses: [{type: InternalIP, address: %s}], conditions: [{type: Ready, status: "True"}]}}`, name, address))
	u.SetNamespace("")
	_, err := c.objects.Resource(resourceOf(u)).Create(t.Context(), u, metav1.CreateOptions{})
	c.must(t, err)
}

// TestClusterAddresses has a pool that covers the nodes and the API server. No Service gets their addresses, and each
// place where a user looks says so.
func TestClusterAddresses(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.node(t, "node1", "192.168.2.11")
	c.node(t, "node2", "192.168.2.12")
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
	c.shows(t, "default", "api", "192.168.2.13")
	c.prints(t, pools, herald, "lan", validCondition,
		`^True Valid .*192.168.2.10 .the API server.*192.168.2.11 .node "node1".*192.168.2.12 .node "node2"`)
	c.prints(t, pools, herald, "lan", "{.status.usedIPv4}", `^1/8$`)

	// A Service that asks for one of the addresses learns whose it is.
	c.asks(t, "default", "asks-node", "metallb.io/loadBalancerIPs: 192.168.2.11")
	c.asks(t, "default", "asks-api", "metallb.io/loadBalancerIPs: 192.168.2.10")
	c.prints(t, services, "default", "asks-node", allocatedCondition,
		`^False AddressOccupied .*192.168.2.11.*node "node1"`)
	c.prints(t, services, "default", "asks-api", allocatedCondition,
		`^False AddressOccupied .*192.168.2.10.*the API server`)

	// A Service that no pool is for keeps what another load balancer wrote into its status.
	c.changePool(t, "lan", `{"spec":{"serviceAllocation":{"namespaces":["red"]}}}`)
	c.caughtUp(t)
	c.keepAddresses(t)
	c.asks(t, "default", "by-f5", "")
	c.patch(t, services, "default", "by-f5", `{"status":{"loadBalancer":{"ingress":[{"ip":"192.168.2.77"}]}}}`,
		"status")
	c.prints(t, services, "default", "by-f5", allocatedCondition, `^True OtherLoadBalancer .*192.168.2.77`)
	c.rest(t, "default", "by-f5")
	c.shows(t, "default", "by-f5", "192.168.2.77")
}
