// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"fmt"
	"strings"

	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	namespace = "metallb-system"
	// resourceName is the name of each of the load balancer's custom resources.
	resourceName = "bench"
	// l2Range is a part of the lab's default subnet.
	l2Range = "192.168.2.128/27"
)

// resource returns the manifest of one of the load balancer's custom resources. There is only one of each kind.
func resource(version, kind, spec string) string {
	return fmt.Sprintf(`
apiVersion: metallb.io/%s
kind: %s
metadata: {name: %s, namespace: %s}
spec: {%s}
`, version, kind, resourceName, namespace, spec)
}

// joinManifests returns a YAML stream. Each manifest must begin and end with a newline.
func joinManifests(manifests []string) string { return strings.Join(manifests, "---") }

func pool(cidr string) string { return resource("v1beta1", "IPAddressPool", "addresses: ["+cidr+"]") }

func l2Advertisement(spec string) string { return resource("v1beta1", "L2Advertisement", spec) }

func bgpAdvertisement(spec string) string { return resource("v1beta1", "BGPAdvertisement", spec) }

func bgpPeer(ip string, fields ...string) string {
	fields = append(fields, "myASN: 64512", "peerASN: 64600", "peerAddress: "+ip)
	return resource("v1beta2", "BGPPeer", strings.Join(fields, ", "))
}

// selectNodes returns a label selector for a comma-separated list of nodes.
func selectNodes(names string) string {
	return "{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [" + names + "]}]}"
}

// server returns the manifest of an HTTP server on a node.
func server(node string) string {
	return fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: server-%[1]s, labels: {app: server}}
spec:
  nodeName: %[1]s
  containers: [{name: server, image: example/server}]
`, node)
}

// router returns an FRR router that accepts sessions from all nodes in a range.
func router(id, nodeRange string) lab.Router {
	return lab.Router{Name: routerHost, Daemon: "frr", Config: fmt.Sprintf(`router bgp 64600
 bgp router-id %s
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 bgp listen range %s peer-group nodes
`, id, nodeRange)}
}
