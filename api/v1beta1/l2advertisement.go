// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// L2Advertisement announces the LoadBalancer IPs from selected pools on the local network. For each IP, one elected
// node answers ARP (IPv4) or NDP (IPv6) requests.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="IPAddressPools",type=string,JSONPath=`.spec.ipAddressPools`
// +kubebuilder:printcolumn:name="IPAddressPool Selectors",type=string,JSONPath=`.spec.ipAddressPoolSelectors`
// +kubebuilder:printcolumn:name="Interfaces",type=string,JSONPath=`.spec.interfaces`
// +kubebuilder:printcolumn:name="Valid",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].reason`
// +kubebuilder:printcolumn:name="Node Selectors",type=string,JSONPath=`.spec.nodeSelectors`,priority=10
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].message`,priority=10
type L2Advertisement struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec defines which IPs are announced, from which nodes, and on which interfaces.
	// +optional
	Spec L2AdvertisementSpec `json:"spec,omitempty"`

	// status reports whether the advertisement is valid.
	// +optional
	Status ConfigurationStatus `json:"status,omitempty"`
}

// L2AdvertisementSpec selects the addresses to announce, and the nodes that
// announce them.
type L2AdvertisementSpec struct {
	// ipAddressPools lists the names of the IPAddressPools that this advertisement applies to. If both ipAddressPools
	// and ipAddressPoolSelectors are empty, it applies to all pools.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=253
	IPAddressPools []string `json:"ipAddressPools,omitempty"`

	// ipAddressPoolSelectors selects IPAddressPools by label, in addition to those listed in ipAddressPools. A pool
	// must match at least one selector.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	IPAddressPoolSelectors []LabelSelector `json:"ipAddressPoolSelectors,omitempty"`

	// nodeSelectors selects the nodes that may announce the IPs. A node must match at least one selector. If empty, all
	// nodes are selected.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	NodeSelectors []LabelSelector `json:"nodeSelectors,omitempty"`

	// interfaces lists the names of the network interfaces on which the IPs are announced. A node is eligible only if
	// at least one of them is up. If empty, a node uses its interfaces in the IP's subnet or, if it has none there, all
	// usable interfaces.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=253
	Interfaces []string `json:"interfaces,omitempty"`

	// gateway is the IPv4 address of the router through which replies from the announced IPs are sent, instead of the
	// node's default route. It requires the speaker.netAdmin chart value. By default, replies follow the node's routing
	// table.
	// +optional
	// +kubebuilder:validation:Format=ipv4
	Gateway string `json:"gateway,omitempty"`

	// gatewayV6 is the IPv6 address of the router through which replies from the announced IPs are sent, instead of the
	// node's default route. It may be link-local, and requires the speaker.netAdmin chart value. By default, replies
	// follow the node's routing table.
	// +optional
	// +kubebuilder:validation:Format=ipv6
	GatewayV6 string `json:"gatewayV6,omitempty"`

	// serviceSelectors limits the advertisement to Services that match at least one selector. If empty, all Services
	// are selected.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	ServiceSelectors []LabelSelector `json:"serviceSelectors,omitempty"`

	// preferredNodeSelectors ranks the eligible nodes. Each node scores the sum of the weights of the entries that it
	// matches, and the nodes with the highest score are preferred. The others remain available for failover.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	PreferredNodeSelectors []PreferredNodeSelector `json:"preferredNodeSelectors,omitempty"`
}

// PreferredNodeSelector gives a weight to the nodes that it selects.
type PreferredNodeSelector struct {
	// weight is the amount added to the score of each matching node, from 1 to 100.
	// +required
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	Weight int32 `json:"weight"`

	// preference is the label selector that a node must match to receive the weight.
	// +required
	Preference LabelSelector `json:"preference"`
}

// L2AdvertisementList is a list of L2Advertisement.
//
// +kubebuilder:object:root=true
type L2AdvertisementList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the advertisements.
	Items []L2Advertisement `json:"items"`
}
