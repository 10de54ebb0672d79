// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// status reports other controllers that undo what Herald writes.
func TestStatusReportsCompetingControllers(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*cluster.State){
		"as happens with MetalLB's CRDs": func(c *cluster.State) {
			c.Pools[0].Status.AvailableIPv4 = 4
		},
		"another load balancer writes the address 203.0.113.77": func(c *cluster.State) {
			c.Services[0].Status.LoadBalancer.Ingress[0].IP = "203.0.113.77"
		},
		"another controller removes the annotation": func(c *cluster.State) {
			c.Services[0].Annotations = nil
		},
		"another controller clears its status": func(c *cluster.State) {
			s := c.Services[0]
			s.Annotations[api.AnnotationAssignedAt] = s.Status.LoadBalancer.Ingress[0].IP + "=2020-01-01T00:00:00Z"
			s.Status.LoadBalancer.Ingress = nil
		},
	} {
		c := healthy(t)
		change(c)
		if got := fmt.Sprint(ctl.NewView(c).Status().Problems); !strings.Contains(got, want) {
			t.Errorf("problems %s, want %q", got, want)
		}
	}
}

// An object that cannot be decoded is named, and the others are read.
func TestStatusReportsDecodeErrors(t *testing.T) {
	t.Parallel()
	c := read(t, threeNodes(t)+`---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: bad, namespace: metallb-system},
 status: {since: "2026-12-25t10:00:00z"}}
---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: good, namespace: metallb-system},
 status: {node: node1}}
---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: odd, namespace: metallb-system},
 spec: {addresses: 7}, status: {assignedIPv4: 1}}
`)
	c = reload(t, c, "yaml")
	s := ctl.NewView(c).Status()
	if len(c.Sessions) != 2 || c.Sessions[1].Status.Node != "node1" || c.Pools[0].Status.AssignedIPv4 != 1 {
		t.Errorf("sessions: %v\npools: %v", c.Sessions, c.Pools)
	}
	for _, want := range []string{
		"BGPSession metallb-system/bad  Herald cannot read its status: parsing time",
		"IPAddressPool odd BadField spec: it cannot be read",
	} {
		if got := fmt.Sprint(s.Problems, s.Warnings); !strings.Contains(got, want) {
			t.Errorf("%s, want %q", got, want)
		}
	}
}

// Text from a tenant can neither send escape sequences to the terminal nor add lines.
func TestControlCharactersAreEscaped(t *testing.T) {
	t.Parallel()
	c := healthy(t)
	c.Services[0].Annotations[api.AnnotationAllowSharedIP] = "a\x1b[2J\nb\u009b\u202e"
	list, err := ctl.NewView(c).Addresses(ctl.Filter{})
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	if err := ctl.PrintAddresses(&table, list, ctl.Format{Wide: true}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(table.String(), `a\u001b[2J\u000ab\u009b\u202e`) {
		t.Errorf("the sharing key is not escaped: %q", &table)
	}
	var b strings.Builder
	fmt.Fprint(ctl.EscapeControls(&b), "ä\t\x1b]0;x\a\r\n")
	if b.String() != "ä\t\\u001b]0;x\\u0007\\u000d\n" {
		t.Errorf("%q", &b)
	}
}

// explain names what keeps a Service from having the address that its user expects.
func TestExplainNoAddress(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*corev1.Service){
		"another controller clears its status": func(s *corev1.Service) {
			s.Annotations[api.AnnotationAssignedAt] = s.Status.LoadBalancer.Ingress[0].IP + "=2020-01-01T00:00:00Z"
		},
		"announces spec.externalIPs only for a Service of type LoadBalancer": func(s *corev1.Service) {
			s.Spec.Type = corev1.ServiceTypeClusterIP
			s.Spec.ExternalIPs = []string{"192.0.2.7"}
		},
	} {
		c := healthy(t)
		s := c.Services[0]
		change(s)
		s.Status.LoadBalancer.Ingress = nil
		var out strings.Builder
		if err := ctl.NewView(c).Explain(&out, key("shop/web")); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(out.String()), " "); !strings.Contains(got, want) {
			t.Errorf("%s\nwant %q", got, want)
		}
	}
}

// status warns about an established session whose BFD is down, whatever the wording of its error. Before BFD has
// started, that error is an old one.
func TestStatusWarnsWhenBFDIsDown(t *testing.T) {
	t.Parallel()
	for state, warns := range map[string]bool{"Down": true, "AdminDown": false} {
		c := read(t, threeNodes(t)+`---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor, namespace: metallb-system},
 spec: {myASN: 1, peerASN: 2, peerAddress: 192.0.2.1}}
---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: node1.tor, namespace: metallb-system},
 status: {node: node1, peer: tor, state: Established, bfdState: `+state+`, lastError: "some words"}}
`)
		if got := fmt.Sprint(ctl.NewView(c).Status().Warnings); strings.Contains(got, "some words") != warns {
			t.Errorf("warnings with BFD %s: %s", state, got)
		}
	}
}

func TestExplainClusterIPOrMissingService(t *testing.T) {
	t.Parallel()
	const plain = "apiVersion: v1\nkind: Service\nmetadata: {name: db, namespace: shop}\nspec: {type: ClusterIP}\n"
	for _, also := range []model.ServiceKey{{Namespace: "shop", Name: "db"}, {Namespace: "shop", Name: "nothing"}} {
		c, err := cluster.Read(t.Context(), ctltest.NewServer(t, plain), cluster.ReadOptions{Also: also, Now: now})
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		err = ctl.NewView(c).Explain(&b, also)
		if also.Name == "db" &&
			(err != nil || !strings.HasPrefix(b.String(), "Service shop/db is of type ClusterIP: ")) {
			t.Errorf("%v, %q", err, b.String())
		}
		if also.Name == "nothing" &&
			(err == nil || !strings.Contains(err.Error(), "there is no Service shop/nothing")) {
			t.Errorf("error %v, want that there is no such Service", err)
		}
	}
}
