// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// TestOnlyRelevantEndpointsChangeServices follows one EndpointSlice. In a large cluster they change hundreds of times
// per second, and hardly any change affects a plan.
func TestOnlyRelevantEndpointsChangeServices(t *testing.T) {
	t.Parallel()
	inner, cluster, local := svc("inner"), svc("cluster"), svc("local")
	inner.Spec.Type = corev1.ServiceTypeClusterIP
	local.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	var tables snapshot.Tables
	tables.Services = snapshot.Relisted(tables.Services, []*corev1.Service{inner, cluster, local})
	var follower snapshot.ServiceFollower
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
		tables.EndpointSlices = snapshot.Relisted(tables.EndpointSlices, []*discoveryv1.EndpointSlice{s})
		after := follower.Update(tables, nil, snapshot.Options{})
		if changed := after != before; changed != step.changes {
			t.Errorf("%s: changed %v, want %v", step.what, changed, step.changes)
		}
		before = after
	}
}

// TestChangedPortReachesService changes nothing but the port of an EndpointSlice. Speakers probe that port while a Pod
// terminates.
func TestChangedPortReachesService(t *testing.T) {
	t.Parallel()
	local := svc("local")
	local.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	var tables snapshot.Tables
	tables.Services = snapshot.Relisted(tables.Services, []*corev1.Service{local})
	var follower snapshot.ServiceFollower
	for _, port := range []uint16{8080, 9090} {
		s := slice("local", discoveryv1.AddressTypeIPv4, endpointOf('t', "10.1.0.1", "n1"))
		s.Ports = []discoveryv1.EndpointPort{{Port: new(int32(port))}}
		tables.EndpointSlices = snapshot.Relisted(tables.EndpointSlices, []*discoveryv1.EndpointSlice{s})
		got := follower.Update(tables, nil, snapshot.Options{}).Get(snapshot.NameOf(local)).TerminatingPorts["n1"]
		want := []netip.AddrPort{netip.AddrPortFrom(netip.MustParseAddr("10.1.0.1"), port)}
		if !slices.Equal(got, want) {
			t.Errorf("the terminating ports are %v, want %v", got, want)
		}
	}
}

func TestOnlyRelevantObjectsChangeTheConfiguration(t *testing.T) {
	t.Parallel()
	node := &corev1.Node{Name: "n1", Labels: map[string]string{}}
	ad := &v1beta1.L2Advertisement{Namespace: ns, Name: "all"}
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

// TestConfigurationKeepsUsedLabels has one label for each field that can depend on one.
func TestConfigurationKeepsUsedLabels(t *testing.T) {
	t.Parallel()
	selecting := func(key string) []v1beta1.LabelSelector {
		return []v1beta1.LabelSelector{{MatchLabels: map[string]string{key: "1"}}}
	}
	meta := metav1.ObjectMeta{Namespace: ns, Name: "x"}
	var l2 v1beta1.L2Advertisement
	var peer v1beta2.BGPPeer
	err := errors.Join(
		json.Unmarshal([]byte(`{"spec": {"preferredNodeSelectors": [
			{"weight": 1, "preference": {"matchLabels": {"preferred": "1"}}}]}}`), &l2),
		json.Unmarshal([]byte(`{"spec": {"fromNode": {
			"peerAddress":   {"key": "router", "within": ["192.0.2.0/24"]},
			"sourceAddress": {"key": "source", "within": ["192.0.2.0/24"]},
			"myASN":         {"key": "my-asn", "min": 64512, "max": 64600},
			"peerASN":       {"key": "peer-asn", "min": 64512, "max": 64600}}}}`), &peer))
	if err != nil {
		t.Fatal(err)
	}
	l2.ObjectMeta, l2.Spec.NodeSelectors = meta, selecting("l2")
	peer.ObjectMeta, peer.Spec.NodeSelectors = meta, selecting("peer")
	bgp := v1beta1.BGPAdvertisement{ObjectMeta: meta, Spec: v1beta1.BGPAdvertisementSpec{NodeSelectors: selecting("bgp")}}

	want := []string{"bgp", "l2", "my-asn", "peer", "peer-asn", "preferred", "router", "source"}
	labels := map[string]string{"unused": "1"}
	for _, key := range want {
		labels[key] = "1"
	}
	var follower snapshot.ConfigFollower
	follower.Update(snapshot.Objects{
		Nodes:             []*corev1.Node{node("n1", labels)},
		L2Advertisements:  []*v1beta1.L2Advertisement{&l2},
		BGPAdvertisements: []*v1beta1.BGPAdvertisement{&bgp},
		Peers:             []*v1beta2.BGPPeer{&peer},
	}, snapshot.Options{Namespace: ns})
	if got := slices.Sorted(maps.Keys(follower.Config.Nodes[0].Labels)); !slices.Equal(got, want) {
		t.Errorf("labels %v, want %v; problems: %v", got, want, follower.Problems)
	}
}
