// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/core/lb"
)

// findPeers returns the other speakers, sorted. A Pod that has failed, ended
// or is being deleted does not count; one that has no address yet does, but
// cannot be reached. While an upgrade changes the port, speakers listen on
// different ones, and their Pods say on which. Others use port.
func findPeers(pods []*corev1.Pod, self lb.NodeName, port int) (nodes []lb.NodeName, addresses []netip.AddrPort) {
	for _, pod := range pods {
		node := lb.NodeName(pod.Spec.NodeName)
		if node == "" || node == self || pod.DeletionTimestamp != nil ||
			pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded {
			continue
		}
		nodes = append(nodes, node)
		if ip, err := netip.ParseAddr(pod.Status.PodIP); err == nil {
			addresses = append(addresses, netip.AddrPortFrom(ip, gossipPort(pod, port)))
		}
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	slices.SortFunc(addresses, func(a, b netip.AddrPort) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Port(), b.Port()))
	})
	return nodes, addresses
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

// ownPod returns a reference to this speaker's own Pod, so that its reports are
// collected with it. Nil: they have no owner.
func ownPod(pods []*corev1.Pod, name string) []metav1.OwnerReference {
	for _, pod := range pods {
		if pod.Name == name {
			return []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: name, UID: pod.UID}}
		}
	}
	return nil
}
