// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestSetDrained(t *testing.T) {
	t.Parallel()
	var patches []string
	c := ctltest.NewClient(t, func(r *http.Request) (any, error) {
		patch, err := io.ReadAll(r.Body)
		patches = append(patches, r.URL.Path+" "+string(patch))
		return map[string]any{}, err
	})
	for _, drained := range []bool{true, false} {
		if err := ctl.SetDrained(t.Context(), c, "n1", drained); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{
		`/api/v1/nodes/n1 {"metadata":{"annotations":{"heraldlb.io/drain":"true"}}}`,
		`/api/v1/nodes/n1 {"metadata":{"annotations":{"heraldlb.io/drain":null}}}`,
	}
	if diff := cmp.Diff(want, patches); diff != "" {
		t.Errorf("patches (-want +got):\n%s", diff)
	}
}

func TestSetDrainedForbidden(t *testing.T) {
	t.Parallel()
	c := ctltest.NewClient(t, func(*http.Request) (any, error) {
		return nil, apierrors.NewForbidden(schema.GroupResource{Resource: "nodes"}, "n1", nil)
	})
	err := ctl.SetDrained(t.Context(), c, "n1", true)
	if err == nil || !strings.Contains(err.Error(), "requires permission to patch Nodes") {
		t.Errorf("the error is %v", err)
	}
}

// A drain that waits ends with an error if somebody puts the node back.
func TestDrainCanceledByUndo(t *testing.T) {
	t.Parallel()
	v := ctl.NewView(read(t, threeNodes(t)))
	_, err := v.Drain("node1").Progress(false)
	if err == nil || !strings.Contains(err.Error(), "heraldlb.io/drain annotation was removed") {
		t.Errorf("the error is %v", err)
	}
}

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
		v := ctl.NewView(read(t, strings.Join(objects, "")))
		e, err := v.ExplainBGP(ctl.BGPFilter{Service: key("shop/web")})
		if err != nil {
			t.Fatal(err)
		}
		if e.Connections.Handoff != want {
			t.Errorf("%d nodes: %+v", nodes, e.Connections)
		}
	}
}
