// SPDX-License-Identifier: Apache-2.0

package churn

import (
	"maps"
	"strings"

	"github.com/heraldlb/herald/api"
)

// There are few names and IPs, so that objects often refer to each other, or conflict.
const (
	nodes      = "n1 n2 n3"
	pools      = "p1 p2 p1 p2 missing"
	peers      = "r1 r2"
	namespaces = "shop blog"
	services   = "shop/s1 shop/s2 shop/s3 shop/s4 blog/s1 blog/s2"
	interfaces = "eth0 eth1 eth0"
	labels     = "zone=a zone=b tier=a tier=b"
	vips       = "10.9.1.1 10.9.1.0 10.9.1.1 10.9.1.2 10.9.1.3 10.9.2.1 2001:db8:1::1"
	podIPs     = "10.1.0.1 10.1.0.2 10.1.0.3"
	subnets    = "10.9.1.0/24 198.51.100.0/24 2001:db8:1::/64"
	nodeKeys   = "router asn heraldlb.io/router"
)

// often stands in for the words of a struct or a boolean, so that the field is filled as often as those with words.
const often = "often"

// words returns the values of fields, separated by spaces. A key is the name of a field, optionally qualified with its
// struct type. The words for a map are entries, KEY=VALUE, with _ for a space in the value. A word
// that is listed twice is twice as likely.
func words() map[string]string {
	all := map[string]string{
		"Labels":     labels,
		"Finalizers": "example.com/cleanup",
		"Node":       nodes,
		"NodeName":   nodes,
		"Interface":  interfaces,
		"Interfaces": interfaces,
		"Address":    vips,
		"Addresses":  vips,
		"Service":    services,
		"Port":       "80 81 82 83 443",
		"Protocol":   "TCP UDP TCP",
		"Status":     "True False True Unknown",
	}
	for _, more := range []map[string]string{coreWords(), configurationWords(), reportWords()} {
		maps.Copy(all, more)
	}
	return all
}

func coreWords() map[string]string {
	return map[string]string{
		"Service.Annotations":      serviceAnnotations(),
		"ServiceSpec.Type":         "LoadBalancer ClusterIP LoadBalancer",
		"ClusterIPs":               "10.0.0.1 fd00::1 10.0.0.1 fd00::1 10.9.1.3",
		"ExternalIPs":              vips,
		"LoadBalancerIP":           vips,
		"LoadBalancerClass":        "other",
		"LoadBalancerSourceRanges": subnets,
		"ExternalTrafficPolicy":    "Local Cluster Local",
		"IPFamilyPolicy":           "SingleStack PreferDualStack RequireDualStack",
		"HealthCheckNodePort":      "30001 30002",
		"LoadBalancerIngress.IP":   vips,
		"Condition.Type":           "example.com/Ready " + api.ConditionPrefixL2 + "n2", // a Service has only one owner

		"EndpointSlice.Labels": entries("kubernetes.io/service-name=", "s1 s2 s3") + " zone=a",
		"AddressType":          "IPv4 IPv6 FQDN",
		"Endpoint.Addresses":   podIPs + " 10.9.1.2",
		"Conditions":           often,
		"Terminating":          often,
		"Ready":                often,
		"ObjectReference.Kind": "Pod",
		"ObjectReference.Name": "web-1 web-2",

		"Node.Labels":         labels + " router=198.51.100.7 asn=64513 " + api.LabelExcludeNode + "=",
		"Node.Annotations":    api.AnnotationDrain + "=true heraldlb.io/router=198.51.100.8 example.com/note=a",
		"NodeAddress.Type":    "InternalIP ExternalIP",
		"NodeAddress.Address": "10.9.1.1 10.9.1.2 10.9.2.1 198.51.100.20",
		"NodeCondition.Type":  "Ready NetworkUnavailable Ready DiskPressure DrainInProgress Drained",
		"PodCIDRs":            "10.1.0.0/24 10.9.2.0/30",
		"Taint.Key":           "ToBeDeletedByClusterAutoscaler node.kubernetes.io/out-of-service example.com/gpu",

		"Hard": "services.loadbalancers services pods",

		"Pod.Labels":           labels + " app=web " + SpeakerLabel,
		"Phase":                "Running Succeeded",
		"PodIP":                "198.51.100.11 198.51.100.12",
		"PodIP.IP":             podIPs,
		"ContainerPort.Name":   "memberlist-tcp metrics",
		"ContainerStatus.Name": api.ComponentSpeaker,
	}
}

func serviceAnnotations() string {
	return strings.Join([]string{
		entries(api.AnnotationLoadBalancerIPs+"=", "10.9.1.1 10.9.1.1,2001:db8:1::1 10.9.1.1,10.9.1.2 typo"),
		entries(api.AnnotationAddressPool+"=", pools),
		entries(api.AnnotationAllowSharedIP+"=", "key other key"),
		api.AnnotationEgress + "=true",
		api.AnnotationAllocatedFromPool + "=p1",
		api.AnnotationAllowSharedIPLegacy + "=key",
		api.AnnotationCiliumSharingKey + "=key",
		api.AnnotationCiliumCrossNamespace + "=*",
		api.AnnotationKubeVIPIPs + "=10.9.1.2",
		api.AnnotationDifferentPods + "=true",
		api.AnnotationWithoutEndpoints + "=true",
		api.AnnotationHealthChecks + "=false",
		api.AnnotationL2MoveTo + "=n2_2027-01-15T08:00:00Z",
		"metalb.io/address-pool=p1",
		"example.com/note=a",
	}, " ")
}

func configurationWords() map[string]string {
	return map[string]string{
		"MatchLabels":                     labels,
		"LabelSelectorRequirement.Key":    "zone tier",
		"LabelSelectorRequirement.Values": "a b",
		"Operator":                        "In NotIn In NotIn Exists",

		"IPAddressPoolSpec.Addresses": "10.9.1.0/30 10.9.1.0/29 10.9.2.0/30 10.9.2.1/32 2001:db8:1::/126 typo",
		"Namespaces":                  namespaces,
		"Sharing":                     "Cluster Namespace",
		"Suffixes":                    "::1-::4",
		"IPv6Prefix.Within":           "2001:db8::/32",
		"Subnet":                      "10.9.1.0/24",
		"Pool":                        pools,
		"Services":                    "s1 s2 s3",

		"IPAddressPools":      pools,
		"Gateway":             "10.9.1.254",
		"GatewayV6":           "2001:db8::fe",
		"Weight":              "1 50",
		"AggregationLength":   "29 30 31 32",
		"AggregationLengthV6": "126 128",
		"Communities":         "64512:1 large:1:2:3 gold",
		"Peers":               peers,
		"Weighted":            "endpoints",

		"CommunityAlias.Name":  "gold silver",
		"CommunityAlias.Value": "64512:2 64512:3",
		"ReceiveInterval":      "100 300",
		"TransmitInterval":     "100 300",

		"MyASN":               "64512 64600",
		"PeerASN":             "0 64512 64600",
		"LocalASN":            "64700",
		"DynamicASN":          "internal external",
		"PeerAddress":         "198.51.100.1 198.51.100.2 2001:db8:f::1",
		"SourceAddress":       "198.51.100.11",
		"RouterID":            "198.51.100.11",
		"BFDProfile":          "fast",
		"Within":              "198.51.100.0/24",
		"AddressFromNode.Key": nodeKeys,
		"ASNFromNode.Key":     nodeKeys,
		"Min":                 "64512",
		"Max":                 "64600",
	}
}

func reportWords() map[string]string {
	return map[string]string{
		"Unreachable":       nodes,
		"Hung":              nodes,
		"ARPOnly":           nodes,
		"ProxyingFor":       nodes,
		"ConflictingNodes":  nodes,
		"NodeIPs":           "10.9.1.1 10.9.1.2 10.9.2.1",
		"Subnets":           subnets,
		"SecondarySubnets":  subnets,
		"DownSubnets":       "10.9.1.0/24=eth1",
		"PreferredPrefixes": "2001:db8:1::/64",
		"Leases":            pools,
		"Unanswered":        often,
		"Target":            "10.9.1.0:80 10.9.1.1:80 10.9.1.2:80",

		"InterfaceInfo.Name": interfaces,
		"ServiceName":        "s1 s2 s3",
		"ServiceNamespace":   namespaces,

		"Peer":           peers,
		"State":          "Established Active Established",
		"UnsentFamilies": "IPv4 IPv6",
		"Waiting":        services,
	}
}

// entries puts a prefix in front of each word.
func entries(prefix, words string) string {
	return prefix + strings.Join(strings.Fields(words), " "+prefix)
}
