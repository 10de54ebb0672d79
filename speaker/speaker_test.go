// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func TestFindPeers(t *testing.T) {
	t.Parallel()
	pod := func(node, ip string, change ...func(*corev1.Pod)) *corev1.Pod {
		p := &corev1.Pod{
			Spec:   corev1.PodSpec{NodeName: node},
			Status: corev1.PodStatus{PodIP: ip, Phase: corev1.PodRunning},
		}
		for _, c := range change {
			c(p)
		}
		return p
	}
	got := findPeers([]*corev1.Pod{
		pod("node3", "192.0.2.3", func(p *corev1.Pod) {
			p.Spec.Containers = []corev1.Container{
				{},
				{
					Ports: []corev1.ContainerPort{
						{Name: "health", ContainerPort: 1},
						{Name: "memberlist-udp", ContainerPort: 7956},
					},
				},
			}
		}),
		pod("node1", "192.0.2.1"),
		pod("node2", ""), // starting
		pod("node1", "192.0.2.4", func(p *corev1.Pod) { p.DeletionTimestamp = &metav1.Time{} }),
		pod("node5", "192.0.2.5", func(p *corev1.Pod) { p.DeletionTimestamp = &metav1.Time{} }),
		pod("", ""), // not scheduled
		pod("self", "192.0.2.9"),
	}, "self", 7946)
	at := netip.MustParseAddrPort
	want := map[model.NodeName]netip.AddrPort{
		"node1": at("192.0.2.1:7946"),
		"node2": {},
		"node3": at("192.0.2.3:7956"),
		"node5": at("192.0.2.5:7946"),
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.AddrPort{})); diff != "" {
		t.Errorf("addresses (-want +got):\n%s", diff)
	}
}

func TestIsLeaving(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*corev1.Node){
		"":                   func(*corev1.Node) {},
		"out of service":     func(n *corev1.Node) { n.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeOutOfService}} },
		"shutting down":      func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionFalse },
		"deleted":            func(n *corev1.Node) { n.Name = "other" },
		"no longer selected": func(n *corev1.Node) { n.Labels = nil },
	} {
		labels := map[string]string{"speaker": "yes"}
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "self", Labels: labels}}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		edit(node)
		objs := snapshot.Objects{
			Nodes:      []*corev1.Node{node},
			HeraldPods: []*corev1.Pod{{Spec: corev1.PodSpec{NodeName: "self", NodeSelector: labels}}},
		}
		if got := isLeaving(objs, "self"); got != (name != "") {
			t.Errorf("%q: isLeaving is %v", name, got)
		}
	}
}

func TestOptionsValidate(t *testing.T) {
	t.Parallel()
	err := (&Options{GossipBindPort: 70000, GossipLabels: "a in (",
		L2: l2.Config{Probe: time.Minute, MaxProbeBackoff: -1, Refresh: time.Second}}).Validate()
	for _, want := range []string{"--namespace", "--node-name", "--ml-bindaddr", "--ml-bindport 70000",
		"--ml-secret-key-path", "--ml-labels",
		"--l2-probe 1m0s", "--l2-probe-max-backoff -1ns", "--l2-refresh 1s",
		"--failover-after 0s is not between 250ms and 10s"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error does not name %s: %v", want, err)
		}
	}
	good := Options{
		Options:          snapshot.Options{Namespace: "n"},
		NodeName:         "a",
		GossipBindAddr:   "192.0.2.1",
		GossipBindPort:   7946,
		GossipSecretPath: "/x",
		GossipLabels:     "app=herald",
		FailoverAfter:    3 * time.Second,
		L2:               l2.Config{Probe: 300 * time.Millisecond, Refresh: time.Minute},
	}
	if err := good.Validate(); err != nil {
		t.Error(err)
	}
}

func TestGossipKeyNeverInError(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := Options{GossipSecretPath: dir}
	if _, err := o.gossipKey(); err == nil || !strings.Contains(err.Error(), "is it mounted") {
		t.Errorf("missing key: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, secretKeyName), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := o.gossipKey(); err == nil || !strings.Contains(err.Error(), "empty") {
		t.Errorf("empty key: %v", err)
	}
}

// TestCachedKindsMatchReadKinds: a kind that is not cached cannot be read, and one that nobody reads wastes memory.
func TestCachedKindsMatchReadKinds(t *testing.T) {
	t.Parallel()
	var read, cached []string
	for _, kind := range append(planKinds(), reportKinds()...) {
		read = append(read, fmt.Sprintf("%T", kind))
	}
	for kind := range kube.SpeakerSelection("herald", "n1", labels.Nothing()) {
		cached = append(cached, fmt.Sprintf("%T", kind))
	}
	slices.Sort(read)
	slices.Sort(cached)
	if diff := cmp.Diff(read, cached); diff != "" {
		t.Errorf("kinds (-read +cached):\n%s", diff)
	}
}
