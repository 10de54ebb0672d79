// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/bgp"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

const routedService = `
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main, namespace: metallb-system},
 spec: {addresses: [192.0.2.0/28]}}
---
{apiVersion: metallb.io/v1beta1, kind: BGPAdvertisement, metadata: {name: all, namespace: metallb-system}}
---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor, namespace: metallb-system},
 spec: {myASN: 64512, peerASN: 64513, peerAddress: 192.168.2.254}}
---
{apiVersion: v1, kind: Service,
 metadata: {name: web, namespace: shop, annotations: {heraldlb.io/announce-without-endpoints: "true"}},
 spec: {type: LoadBalancer, clusterIP: 10.96.0.1, clusterIPs: [10.96.0.1], ports: [{port: 80}]},
 status: {loadBalancer: {ingress: [{ip: 192.0.2.0}]}}}
`

// announcingNode is a format for the objects of a node that is in the chain of some VIP. Its argument is a number.
const announcingNode = `---
{apiVersion: v1, kind: Node, metadata: {name: n%[1]d}}
---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: n%[1]d-tor, namespace: metallb-system},
 status: {node: n%[1]d, peer: tor, state: Established, prefixesSent: 1}}
---
{apiVersion: metallb.io/v1beta1, kind: ConfigurationState, status: {rules: {longestChain: 2}},
 metadata: {name: speaker-n%[1]d, namespace: metallb-system,
  labels: {metallb.io/component-type: speaker, metallb.io/node-name: n%[1]d}}}
`

// A Service with too many nodes has no connection handoff, even if other VIPs of these nodes have it.
func TestHandoffNodeLimit(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[int]bool{handoffchain.MaxLength: true, handoffchain.MaxLength + 1: false} {
		objects := []string{routedService}
		for i := range nodes {
			objects = append(objects, fmt.Sprintf(announcingNode, i))
		}
		v := ctl.NewView(ctltest.Read(t, strings.Join(objects, "")))
		e, err := bgp.Explain(v, bgp.Filter{Service: ctltest.Key("shop/web")})
		if err != nil {
			t.Fatal(err)
		}
		if e.Connections.Handoff != want {
			t.Errorf("%d nodes: %+v", nodes, e.Connections)
		}
	}
}
