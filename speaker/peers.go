// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// findPeers returns the other nodes that have a speaker Pod, with the gossip address of that Pod; it is the zero
// value until the Pod has an IP. A terminating Pod counts, because its replacement usually follows. The port comes
// from the Pod's spec, because an upgrade may change it; port is the default.
func findPeers(pods []*corev1.Pod, self model.NodeName, port int) map[model.NodeName]netip.AddrPort {
	peers := map[model.NodeName]netip.AddrPort{}
	for _, pod := range pods {
		node := model.NodeName(pod.Spec.NodeName)
		if node == "" || node == self {
			continue
		}
		addr := peers[node]
		ip, err := netip.ParseAddr(pod.Status.PodIP)
		preferred := !addr.IsValid() || pod.DeletionTimestamp == nil
		if err == nil && preferred {
			addr = netip.AddrPortFrom(ip, gossipPort(pod, port))
		}
		peers[node] = addr
	}
	return peers
}

// peerStartTimes returns when each running speaker on another node was started.
func peerStartTimes(pods []*corev1.Pod, self model.NodeName) map[model.NodeName]time.Time {
	started := map[model.NodeName]time.Time{}
	for _, pod := range pods {
		for _, c := range pod.Status.ContainerStatuses {
			if c.State.Running != nil {
				started[model.NodeName(pod.Spec.NodeName)] = c.State.Running.StartedAt.Time
			}
		}
	}
	delete(started, self)
	return started
}

// isLeaving reports whether a speaker that stops now is unlikely to come back: its node is being removed, shuts
// down, or no longer matches the nodeSelector of the speaker's Pod.
func isLeaving(objs snapshot.Objects, self model.NodeName) bool {
	i := slices.IndexFunc(objs.Nodes, func(n *corev1.Node) bool { return n.Name == string(self) })
	if i < 0 {
		return true
	}
	node := objs.Nodes[i]
	deselected := slices.ContainsFunc(objs.HeraldPods, func(p *corev1.Pod) bool {
		if p.Spec.NodeName != node.Name {
			return false
		}
		return !labels.SelectorFromSet(p.Spec.NodeSelector).Matches(labels.Set(node.Labels))
	})
	return snapshot.NoSpeakerFollows(node) || deselected
}

// gossipPort returns the port for messages between speakers, or fallback if the Pod has none.
func gossipPort(pod *corev1.Pod, fallback int) uint16 {
	for _, c := range pod.Spec.Containers {
		for _, p := range c.Ports {
			if kube.IsGossipPort(p) {
				return uint16(p.ContainerPort)
			}
		}
	}
	return uint16(fallback)
}

// owners returns owner references to this speaker's Pod and to its DaemonSet, so that its status objects are garbage
// collected with them. Without a DaemonSet both refer to the Pod. Both are nil if the Pod is unknown.
func owners(pods []*corev1.Pod, name string) (pod, set []metav1.OwnerReference) {
	i := slices.IndexFunc(pods, func(p *corev1.Pod) bool { return p.Name == name })
	if i < 0 {
		return nil, nil
	}
	pod = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: name, UID: pods[i].UID}}
	if o := metav1.GetControllerOf(pods[i]); o != nil {
		return pod, []metav1.OwnerReference{{APIVersion: o.APIVersion, Kind: o.Kind, Name: o.Name, UID: o.UID}}
	}
	return pod, pod
}
