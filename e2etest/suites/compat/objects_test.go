// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"encoding/json"
	"fmt"
	"net/netip"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const (
	configNamespace = "metallb-system"
	ipAnnotation    = "metallb.io/loadBalancerIPs"
	clusterASN      = 64512
)

// kind identifies an API resource, and the namespace in which the test uses it.
type kind struct{ apiVersion, name, resource, namespace string }

var (
	nodeKind    = kind{"v1", "Node", "nodes", ""}
	podKind     = kind{"v1", "Pod", "pods", metav1.NamespaceDefault}
	serviceKind = kind{"v1", "Service", "services", metav1.NamespaceDefault}
	poolKind    = kind{"metallb.io/v1beta1", "IPAddressPool", "ipaddresspools", configNamespace}
	l2Kind      = kind{"metallb.io/v1beta1", "L2Advertisement", "l2advertisements", configNamespace}
	bgpKind     = kind{"metallb.io/v1beta1", "BGPAdvertisement", "bgpadvertisements", configNamespace}
	peerKind    = kind{"metallb.io/v1beta2", "BGPPeer", "bgppeers", configNamespace}
)

var (
	nodes    = []string{"node1", "node2", "node3"}
	pools    = []string{"pool1", "pool2", "pool3"}
	services = []string{"service1", "service2", "service3", "service4"}
	// appOnNode names the one Pod that each node runs.
	appOnNode = map[string]string{"node1": "single", "node2": "replicated", "node3": "replicated"}
	// routers are named after their session type. Each has a BGPPeer of the same name.
	routers    = []string{"ebgp", "ibgp"}
	routerASNs = map[string]int{"ebgp": 64600, "ibgp": clusterASN}
	routerIPs  = map[string]string{"ebgp": "192.168.2.200", "ibgp": "192.168.2.201"}

	poolRanges = map[string]netip.Prefix{
		"pool1":    netip.MustParsePrefix("192.168.2.128/28"),
		"pool2":    netip.MustParsePrefix("192.168.2.144/28"),
		"pool3":    netip.MustParsePrefix("192.168.2.160/28"),
		markerName: netip.MustParsePrefix("192.168.2.176/28"),
	}
)

// poolIP returns the IP at an offset in a pool's range.
func poolIP(pool string, offset int) netip.Addr {
	ip := poolRanges[pool].Addr()
	for range offset {
		ip = ip.Next()
	}
	return ip
}

// fields is a JSON object.
type fields map[string]any

// object holds the parts of a Kubernetes object that the test manages.
type object struct {
	kind        kind
	name        string
	labels      labels.Set
	annotations map[string]string
	spec        fields
}

func (o object) manifest() []byte {
	metadata := metav1.ObjectMeta{Name: o.name, Namespace: o.kind.namespace, Labels: o.labels, Annotations: o.annotations}
	data, err := json.Marshal(fields{"apiVersion": o.kind.apiVersion, "kind": o.kind.name, "metadata": metadata, "spec": o.spec})
	if err != nil {
		panic(fmt.Sprintf("compat: encode %s: %v", o.name, err))
	}
	return data
}

func newPool(name string) object {
	return object{kind: poolKind, name: name, spec: fields{"addresses": []netip.Prefix{poolRanges[name]}}}
}

func newService(name, ip, app string) object {
	return object{
		kind:        serviceKind,
		name:        name,
		annotations: map[string]string{ipAnnotation: ip},
		spec:        fields{"type": "LoadBalancer", "ports": []fields{{"port": 80}}, "selector": fields{"app": app}},
	}
}

func newPod(app, node string) object {
	return object{
		kind:   podKind,
		name:   app + "-" + node,
		labels: labels.Set{"app": app},
		spec:   fields{"nodeName": node, "containers": []fields{{"name": "server", "image": "example/server"}}},
	}
}
