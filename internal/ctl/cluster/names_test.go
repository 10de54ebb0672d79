// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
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
		list      client.ObjectList
		namespace string
		want      []string
	}{
		{&corev1.ServiceList{}, "", []string{"infra/dns", "shop/web"}},
		{&corev1.ServiceList{}, "shop", []string{"web"}},
		{&corev1.NamespaceList{}, "", []string{"shop"}},
		{&corev1.NodeList{}, "shop", []string{"node1", "node2"}},
		{&v1beta1.IPAddressPoolList{}, "", []string{"main"}},
		{&v1beta2.BGPPeerList{}, "", []string{"tor"}},
	} {
		got, err := cluster.Names(t.Context(), ctltest.NewServer(t, objects.String()), tc.list, tc.namespace)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%T in %q (-want +got):\n%s", tc.list, tc.namespace, diff)
		}
	}
}
