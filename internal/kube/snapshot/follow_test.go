// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// TestOnlyRelevantEndpointsChangeServices follows one EndpointSlice. In a large cluster they change hundreds of times
// per second, and hardly any change affects a plan.
func TestOnlyRelevantEndpointsChangeServices(t *testing.T) {
	t.Parallel()
	inner, cluster, local := svc("inner"), svc("cluster"), svc("local")
	inner.Spec.Type = corev1.ServiceTypeClusterIP
	local.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	objs := snapshot.Objects{Services: []*corev1.Service{inner, cluster, local}}
	var follower snapshot.ServiceFollower
	_, tables := snapshot.Tables{}.TakeFrom(objs)
	before := follower.Update(tables, nil, snapshot.Options{})
	for _, step := range []struct {
		what, service string
		node, ip      string // of the one endpoint; empty: there is none
		changes       bool
	}{
		{"a slice of an unknown Service", "unknown", "n1", "10.1.0.1", false},
		{"a slice of a Service that is no load balancer", "inner", "n1", "10.1.0.1", false},
		{"the slice is given to a load balancer, empty", "cluster", "", "", false},
		{"its first Pod comes", "cluster", "n1", "10.1.0.1", true},
		{"its Pod moves", "cluster", "n2", "10.1.0.2", false},
		{"the slice is taken from the load balancer", "inner", "n2", "10.1.0.2", true},
		{"the slice is given to a Service with Local", "local", "n1", "10.1.0.1", true},
		{"its Pod is replaced on its node", "local", "n1", "10.1.0.2", false},
		{"its Pod moves", "local", "n2", "10.1.0.2", true},
		{"its last Pod goes", "local", "", "", true},
	} {
		s := slice(step.service, discoveryv1.AddressTypeIPv4)
		s.Name = "slice"
		if step.node != "" {
			s.Endpoints = []discoveryv1.Endpoint{endpointOf('r', step.ip, step.node)}
		}
		objs.EndpointSlices = []*discoveryv1.EndpointSlice{s}
		_, tables = tables.TakeFrom(objs)
		after := follower.Update(tables, nil, snapshot.Options{})
		if changed := after != before; changed != step.changes {
			t.Errorf("%s: changed %v, want %v", step.what, changed, step.changes)
		}
		before = after
	}
}

func TestOnlyRelevantObjectsChangeTheConfiguration(t *testing.T) {
	t.Parallel()
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1", Labels: map[string]string{}}}
	ad := &v1beta1.L2Advertisement{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "all"}}
	var namespaces []*corev1.Namespace
	var follower snapshot.ConfigFollower
	for _, step := range []struct {
		what            string
		change          func()
		objects, config bool
	}{
		{"the first call", func() {}, true, true},
		{"nothing", func() {}, false, false},
		{"a heartbeat", func() { node.ResourceVersion = "2" }, false, false},
		{"a label that no selector uses", func() { node.Labels["rack"], node.ResourceVersion = "a", "3" }, true, false},
		{"a namespace", func() { namespaces = []*corev1.Namespace{{}} }, true, false},
		{"it is deleted", func() { namespaces = nil }, true, false},
		{"a selector", func() {
			ad.Spec.NodeSelectors = []v1beta1.LabelSelector{{MatchLabels: map[string]string{"rack": "a"}}}
		}, true, true},
		{"its label", func() { node.Labels["rack"], node.ResourceVersion = "b", "4" }, true, true},
		{"an exclusion", func() { node.Labels[api.LabelExcludeNode], node.ResourceVersion = "", "5" }, true, true},
	} {
		step.change()
		before := follower.Config
		objects := follower.Update(snapshot.Objects{
			Nodes:            []*corev1.Node{node.DeepCopy()},
			L2Advertisements: []*v1beta1.L2Advertisement{ad.DeepCopy()},
			Namespaces:       namespaces,
		}, snapshot.Options{Namespace: ns})
		if config := follower.Config != before; objects != step.objects || config != step.config {
			t.Errorf("%s: new objects %v and configuration %v, want %v and %v",
				step.what, objects, config, step.objects, step.config)
		}
	}
}
