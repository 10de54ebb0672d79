// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// findPeers returns the other nodes that have a speaker Pod, with the address of the speaker; it is not valid until the Pod
// has one. A Pod that is being deleted counts, because the next one usually follows. While an upgrade changes the port,
// speakers listen on different ones, and their Pods say on which. Others use port.
func findPeers(pods []*corev1.Pod, self model.NodeName, port int) map[model.NodeName]netip.AddrPort {
	peers := map[model.NodeName]netip.AddrPort{}
	for _, pod := range pods {
		node := model.NodeName(pod.Spec.NodeName)
		if node == "" || node == self {
			continue
		}
		addr := peers[node]
		if ip, err := netip.ParseAddr(pod.Status.PodIP); err == nil && (!addr.IsValid() || pod.DeletionTimestamp == nil) {
			addr = netip.AddrPortFrom(ip, gossipPort(pod, port))
		}
		peers[node] = addr
	}
	return peers
}

// going reports whether a speaker that stops now is unlikely to come back: its node is cordoned, shuts down (the kubelet then
// says that it is not ready), is deleted, or no longer has the labels that the speaker's Pod asks for.
func going(objs snapshot.Objects, self model.NodeName) bool {
	i := slices.IndexFunc(objs.Nodes, func(n *corev1.Node) bool { return n.Name == string(self) })
	if i < 0 {
		return true
	}
	node := objs.Nodes[i]
	return node.Spec.Unschedulable || node.DeletionTimestamp != nil ||
		slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionFalse
		}) ||
		slices.ContainsFunc(objs.SpeakerPods, func(p *corev1.Pod) bool {
			return p.Spec.NodeName == node.Name && !labels.SelectorFromSet(p.Spec.NodeSelector).Matches(labels.Set(node.Labels))
		})
}

// portName is what the chart calls the UDP port for messages between speakers.
const portName = "memberlist-udp"

func gossipPort(pod *corev1.Pod, fallback int) uint16 {
	for _, c := range pod.Spec.Containers {
		for _, p := range c.Ports {
			if p.Name == portName {
				return uint16(p.ContainerPort)
			}
		}
	}
	return uint16(fallback)
}

// owners returns references to this speaker's own Pod and to its DaemonSet, so that its reports are collected with them. Without
// a DaemonSet both are the Pod. Nil: the reports have no owner.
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
