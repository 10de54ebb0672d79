// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl"
)

// status reports other controllers that undo what Herald writes.
func TestInterference(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*ctl.Cluster){
		"as happens with MetalLB's CRDs": func(c *ctl.Cluster) {
			c.Pools[0].Status.AvailableIPv4 = 4
		},
		"another load balancer writes the address 203.0.113.77": func(c *ctl.Cluster) {
			c.Services[0].Status.LoadBalancer.Ingress[0].IP = "203.0.113.77"
		},
		"another controller removes the annotation": func(c *ctl.Cluster) {
			c.Services[0].Annotations = nil
		},
		"another controller clears its status": func(c *ctl.Cluster) {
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
func TestUnreadable(t *testing.T) {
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
`, []string{"status"})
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
func TestTextOfTenant(t *testing.T) {
	t.Parallel()
	c := healthy(t)
	c.Services[0].Annotations[api.AnnotationAllowSharedIP] = "a\x1b[2J\nb\u009b\u202e"
	if got := runCommand(t, c, []string{"addresses", "-o", "wide"}); !strings.Contains(
		got,
		`a\u001b[2J\u000ab\u009b\u202e`,
	) {
		t.Errorf("%q", got)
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
		if got := runCommand(t, c, []string{"explain", "service", s.Namespace + "/" + s.Name}); !strings.Contains(
			strings.Join(strings.Fields(got), " "),
			want,
		) {
			t.Errorf("%s\nwant %q", got, want)
		}
	}
}

// status warns about an established session whose BFD is down, whatever the wording of its error. Before BFD has
// started, that error is an old one.
func TestSessionWithoutBFD(t *testing.T) {
	t.Parallel()
	for state, warns := range map[string]bool{"Down": true, "AdminDown": false} {
		c := read(t, threeNodes(t)+`---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor, namespace: metallb-system},
 spec: {myASN: 1, peerASN: 2, peerAddress: 192.0.2.1}}
---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: node1.tor, namespace: metallb-system},
 status: {node: node1, peer: tor, state: Established, bfdState: `+state+`, lastError: "some words"}}
`, []string{"status"})
		if got := fmt.Sprint(ctl.NewView(c).Status().Warnings); strings.Contains(got, "some words") != warns {
			t.Errorf("warnings with BFD %s: %s", state, got)
		}
	}
}
