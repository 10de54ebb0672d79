// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// TestEgressIsForOwnPods checks that a tenant cannot apply its egress IP to other tenants' Pods.
func TestEgressIsForOwnPods(t *testing.T) {
	t.Parallel()
	objs := snapshot.Objects{
		Services: []*corev1.Service{
			svc("mail", annotated(api.AnnotationEgress, "true"), func(s *corev1.Service) {
				s.Spec.Selector = map[string]string{"app": "mail"}
			}),
			svc("no-selector", annotated(api.AnnotationEgress, "true")),
		},
		EndpointSlices: []*discoveryv1.EndpointSlice{
			slice("mail", "IPv4", endpointOf('r', "10.0.0.2", "n1")),
			slice("no-selector", "IPv4", endpointOf('r', "10.0.0.2", "n1")),
		},
		NodePods: spec[[]*corev1.Pod](t, `
- {metadata: {namespace: shop, labels: {app: mail}}, status: {phase: Pending, podIPs: [{ip: 10.0.0.1}, {ip: "fd00::1"}]}}
- {metadata: {namespace: bank, labels: {app: mail}}, status: {podIPs: [{ip: 10.0.0.2}]}}
- {metadata: {namespace: shop, labels: {app: web}}, status: {podIPs: [{ip: 10.0.0.3}]}}
- {metadata: {namespace: shop, labels: {app: mail}}, status: {phase: Succeeded, podIPs: [{ip: 10.0.0.4}]}}
- {metadata: {namespace: shop, labels: {app: mail}}, spec: {hostNetwork: true}, status: {podIPs: [{ip: 192.0.2.11}]}}`),
	}
	got := build(objs).Services
	if !slices.Equal(got[0].Egress.LocalPodIPs, addrs("10.0.0.1", "fd00::1")) || got[1].Egress.LocalPodIPs != nil {
		t.Errorf("the Pods are %v, and without a selector %v", got[0].Egress.LocalPodIPs, got[1].Egress.LocalPodIPs)
	}
}

func TestGatewayProblems(t *testing.T) {
	t.Parallel()
	objs := snapshot.Objects{
		Nodes:               []*corev1.Node{node("n1", nil)},
		ConfigurationStates: []*v1beta1.ConfigurationState{speakerOn("n1", []string{"eth0"})},
		L2Advertisements: []*v1beta1.L2Advertisement{
			l2(t, "good", "{gateway: 192.0.2.1, gatewayV6: 'fe80::1'}"), l2(t, "wrong", "gateway: 224.0.0.1"),
		},
	}
	want := []string{
		"L2Advertisement good: GatewayUnused: spec.gateway: has no effect until you set speaker.netAdmin: true in " +
			"the chart values",
		`L2Advertisement wrong: BadField: spec.gateway "224.0.0.1": not a valid IPv4 router address: fix or remove ` +
			`it`,
	}
	got := build(objs)
	if diff := cmp.Diff(want, lines(got.problems)); diff != "" || len(got.L2Advertisements) != 2 {
		t.Errorf("%d advertisements are in use (-want +got):\n%s", len(got.L2Advertisements), diff)
	}
	objs.ConfigurationStates[0].Status.Rules = &v1beta1.RulesStatus{}
	if diff := cmp.Diff(want[1:], lines(build(objs).problems)); diff != "" {
		t.Errorf("with NET_ADMIN (-want +got):\n%s", diff)
	}
}
