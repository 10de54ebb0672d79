// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"fmt"
	"net/netip"

	"github.com/heraldlb/herald/e2etest/bench/report"
)

const (
	fakeOwners  = 3
	fakeRouters = 2
	fakeTime    = "2026-01-01T00:00:00Z"
	// fakePool is the range of fakeVIP.
	fakePool = "10.128.0.0/16"
)

// fakeCluster is a healthy cluster, in which Service i is default/sI and node i is nI. In L2 mode, three nodes own all
// VIPs, as after a power cut. In BGP mode, each node has sessions with two routers.
type fakeCluster struct {
	report.ClusterSize
	mode report.Mode
}

func (c fakeCluster) lists() []fakeList {
	const metalLB = "metallb.io/v1beta1"
	lists := []fakeList{
		{"v1", "Namespace", "namespaces", 1, func(int) string { return `{"metadata": {"name": "default"}}` }},
		{"v1", "Node", "nodes", c.Nodes, fakeNode},
		{"v1", "Pod", "pods", c.Nodes + 1, c.pod},
		{"v1", "Service", "services", c.Services, c.service},
		{"discovery.k8s.io/v1", "EndpointSlice", "endpointslices", c.Services, c.endpointSlice},
		{metalLB, "ConfigurationState", "configurationstates", c.Nodes, fakeSpeakerState},
		{metalLB, "IPAddressPool", "ipaddresspools", 1, fakeResource(`"addresses": ["` + fakePool + `"]`)},
	}
	if c.mode == report.L2 {
		return append(lists,
			fakeList{metalLB, "L2Advertisement", "l2advertisements", 1, fakeResource("")},
			fakeList{metalLB, "ServiceL2Status", "servicel2statuses", c.Services, fakeL2Status})
	}
	return append(lists,
		fakeList{metalLB, "BGPAdvertisement", "bgpadvertisements", 1, fakeResource("")},
		fakeList{"metallb.io/v1beta2", "BGPPeer", "bgppeers", fakeRouters, fakePeer},
		fakeList{"heraldlb.io/v1alpha1", "BGPSession", "bgpsessions", fakeRouters * c.Nodes, c.session})
}

// nthIP returns an IP of 10.second.0.0/16.
func nthIP(second byte, i int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, second, byte((i + 1) >> 8), byte(i + 1)})
}

func fakeVIP(i int) netip.Addr { return nthIP(128, i) }

// fakeResource returns a fakeList.item for a custom resource with the given fields in its spec.
func fakeResource(spec string) func(int) string {
	return func(int) string {
		return fmt.Sprintf(`{"metadata": {"name": "bench", "namespace": %q}, "spec": {%s}}`, namespace, spec)
	}
}

func fakeNode(i int) string {
	return fmt.Sprintf(`{"metadata": {"name": "n%d", "labels": {"kubernetes.io/hostname": "n%[1]d"}}, "status": {
		"addresses": [{"type": "InternalIP", "address": %q}], "conditions": [{"type": "Ready", "status": "True"}]}}`,
		i, nthIP(0, i))
}

// pod returns the speaker of a node or, after the last of them, the controller.
func (c fakeCluster) pod(i int) string {
	component := "speaker"
	if i == c.Nodes {
		component = "controller"
	}
	return fmt.Sprintf(`{
		"metadata": {"name": "%[1]s-%[2]d", "namespace": %[3]q, "labels": {"app.kubernetes.io/component": %[1]q}},
		"spec": {"nodeName": "n%[2]d", "containers": [{"name": %[1]q, "image": "herald/%[1]s"}]},
		"status": {"conditions": [{"type": "Ready", "status": "True"}]}}`, component, i%c.Nodes, namespace)
}

func fakeSpeakerState(i int) string {
	return fmt.Sprintf(`{"metadata": {"name": "speaker-n%d", "namespace": %q,
		"labels": {"metallb.io/component-type": "speaker", "metallb.io/node-name": "n%[1]d"}},
		"status": {"result": "Valid", "port": 7946, "interfaces": ["eth0"], "subnets": ["10.0.0.0/8"]}}`, i, namespace)
}

func (c fakeCluster) service(i int) string {
	condition := func(conditionType, reason, message string) string {
		return fmt.Sprintf(`{"type": %q, "status": "True", "reason": %q, "message": %q, "lastTransitionTime": %q}`,
			conditionType, reason, message, fakeTime)
	}
	kind, protocol := "l2", "layer2"
	if c.mode == report.BGP {
		kind, protocol = "bgp", "bgp"
	}
	vip := fakeVIP(i).String()
	node := fmt.Sprint("n", i%fakeOwners)
	return fmt.Sprintf(`{"metadata": {"name": "s%[1]d", "namespace": "default", "creationTimestamp": %[2]q,
		"labels": {"app": "s%[1]d"}, "annotations": {"metallb.io/ip-allocated-from-pool": "bench"}},
		"spec": {"type": "LoadBalancer", "clusterIP": %[3]q, "clusterIPs": [%[3]q], "ipFamilies": ["IPv4"],
		"selector": {"app": "s%[1]d"}, "ports": [{"port": 80, "protocol": "TCP", "targetPort": 8080}]},
		"status": {"loadBalancer": {"ingress": [{"ip": %[4]q}]}, "conditions": [%[5]s, %[6]s, %[7]s, %[8]s]}}`,
		i, fakeTime, nthIP(96, i), vip,
		condition("heraldlb.io/Allocated", "AddressAssigned", vip+` from pool "bench"`),
		condition("ip.heraldlb.io/"+vip, "IPEstablished", ""),
		condition("heraldlb.io/Announced", "Announcing",
			fmt.Sprintf("announcing from node %q with protocol %q", node, protocol)),
		condition(kind+".heraldlb.io/"+node, "CurrentNode", ""))
}

func (c fakeCluster) endpointSlice(i int) string {
	endpoint := func(n int) string {
		return fmt.Sprintf(`{"addresses": [%q], "nodeName": "n%d", "conditions": {"ready": true}}`,
			nthIP(244, n), n%c.Nodes)
	}
	return fmt.Sprintf(`{
		"metadata": {"name": "s%d", "namespace": "default", "labels": {"kubernetes.io/service-name": "s%[1]d"}},
		"addressType": "IPv4", "ports": [{"port": 8080, "protocol": "TCP"}], "endpoints": [%s, %s]}`,
		i, endpoint(2*i), endpoint(2*i+1))
}

func fakeL2Status(i int) string {
	return fmt.Sprintf(`{"metadata": {"name": "l2-%[1]d", "namespace": %[2]q, "labels": {"metallb.io/node": "n%[3]d",
		"metallb.io/service-name": "s%[1]d", "metallb.io/service-namespace": "default"}}, "status": {"node": "n%[3]d",
		"serviceName": "s%[1]d", "serviceNamespace": "default", "interfaces": [{"name": "eth0"}]}}`,
		i, namespace, i%fakeOwners)
}

func fakePeer(i int) string {
	return fmt.Sprintf(`{"metadata": {"name": "tor%d", "namespace": %q},
		"spec": {"myASN": 64512, "peerASN": 64600, "peerAddress": %q}}`, i, namespace, nthIP(1, i))
}

func (c fakeCluster) session(i int) string {
	node, peer := i/fakeRouters, i%fakeRouters
	return fmt.Sprintf(`{"metadata": {"name": "n%[1]d.tor%[2]d", "namespace": %[3]q,
		"labels": {"metallb.io/node": "n%[1]d", "heraldlb.io/peer": "tor%[2]d"}},
		"status": {"node": "n%[1]d", "peer": "tor%[2]d", "peerAddress": %[4]q, "state": "Established", "since": %[5]q,
		"holdTime": "1m30s", "prefixesSent": %[6]d}}`, node, peer, namespace, nthIP(1, peer), fakeTime, c.Services)
}
