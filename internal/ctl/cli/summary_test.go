// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// crowdedCluster returns a cluster with one IP for 13 Services, and 12 BGPPeers that select no node.
func crowdedCluster(t *testing.T) string {
	t.Helper()
	const service = `{apiVersion: v1, kind: Service, metadata: {name: s%d, namespace: shop}, status: {%s},
  spec: {type: LoadBalancer, clusterIP: 10.96.0.1, clusterIPs: [10.96.0.1], ports: [{port: 80, protocol: TCP}]}}`
	const peer = `{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor%d, namespace: metallb-system},
  spec: {myASN: 1, peerASN: 2, peerAddress: 198.51.100.%[1]d, nodeSelectors: [{matchLabels: {rack: other}}]}}`
	documents := []string{
		threeNodes(t),
		`{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main, namespace: metallb-system},
  spec: {addresses: [192.0.2.1/32]}}`,
		`{apiVersion: metallb.io/v1beta1, kind: BGPAdvertisement, metadata: {name: all, namespace: metallb-system}}`,
		`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{addresses: [10.244.0.2]}],
  metadata: {name: s0, namespace: shop, labels: {kubernetes.io/service-name: s0}}}`,
		fmt.Sprintf(service, 0, "loadBalancer: {ingress: [{ip: 192.0.2.1}]}"),
	}
	for i := 1; i <= 12; i++ {
		documents = append(documents, fmt.Sprintf(service, i, ""), fmt.Sprintf(peer, i))
	}
	return strings.Join(documents, "\n---\n")
}

func TestEqualFindingsAreSummarized(t *testing.T) {
	t.Parallel()
	objects := crowdedCluster(t)
	for _, tc := range []struct {
		command, text string
		want          int
	}{
		{"status", "Service shop/s1 and 11 more", 1},
		{"status", "Service shop/s9", 0},
		{"status", "use -o wide or -o json", 1},
		{"status -o wide", "Service shop/s9", 1},
		{"status -o wide", "use -o wide or -o json", 0},
		{"status -o json", `"name": "shop/s`, 13},
		{"bgp explain shop/s0", "does not select the node", 1},
		{"bgp explain shop/s0", "node1,node2,node3   tor1,tor10,tor11,+9", 1},
		{"bgp explain shop/s0 -o wide", "does not select the node", 36},
		{"bgp explain shop/s0 -o json", "does not select the node", 36},
	} {
		out := execute(t, ctltest.NewServer(t, objects), strings.Fields(tc.command)...)
		if got := strings.Count(out, tc.text); got != tc.want {
			t.Errorf("%s prints %q %d times, want %d:\n%s", tc.command, tc.text, got, tc.want, out)
		}
	}
}
