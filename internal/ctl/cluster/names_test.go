// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestNames(t *testing.T) {
	t.Parallel()
	var objects strings.Builder
	for _, o := range []string{
		"v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {type: LoadBalancer}",
		"v1, kind: Service, metadata: {name: dns, namespace: infra}, spec: {type: LoadBalancer}",
		"v1, kind: Service, metadata: {name: inner, namespace: shop}, spec: {type: ClusterIP}",
		"v1, kind: Namespace, metadata: {name: shop}",
		"v1, kind: Node, metadata: {name: node2}",
		"v1, kind: Node, metadata: {name: node1}",
		"metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main, namespace: metallb-system}",
		"metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor, namespace: metallb-system}",
	} {
		objects.WriteString("---\n{apiVersion: " + o + "}\n")
	}
	for _, tc := range []struct {
		kind      cluster.Kind
		namespace string
		want      []string
	}{
		{cluster.Services, "", []string{"infra/dns", "shop/web"}},
		{cluster.Services, "shop", []string{"web"}},
		{cluster.Namespaces, "", []string{"shop"}},
		{cluster.Nodes, "shop", []string{"node1", "node2"}},
		{cluster.Pools, "", []string{"main"}},
		{cluster.Peers, "", []string{"tor"}},
	} {
		got, err := cluster.Names(t.Context(), ctltest.NewServer(t, objects.String()), tc.kind, tc.namespace)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("kind %d in %q (-want +got):\n%s", tc.kind, tc.namespace, diff)
		}
	}
}
