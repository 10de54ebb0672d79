// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// BGPAdvertisement advertises the LoadBalancer IPs from selected pools to BGP peers, and sets the attributes of their
// routes.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="IPAddressPools",type=string,JSONPath=`.spec.ipAddressPools`
// +kubebuilder:printcolumn:name="IPAddressPool Selectors",type=string,JSONPath=`.spec.ipAddressPoolSelectors`
// +kubebuilder:printcolumn:name="Peers",type=string,JSONPath=`.spec.peers`
// +kubebuilder:printcolumn:name="Valid",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].reason`
// +kubebuilder:printcolumn:name="Node Selectors",type=string,JSONPath=`.spec.nodeSelectors`,priority=10
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].message`,priority=10
type BGPAdvertisement struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec defines which IPs are advertised, from which nodes, to which peers, and with which attributes.
	// +optional
	Spec BGPAdvertisementSpec `json:"spec,omitempty"`

	// status reports whether the advertisement is valid.
	// +optional
	Status ConfigurationStatus `json:"status,omitempty"`
}

// BGPAdvertisementSpec selects addresses, nodes and peers, and sets route attributes.
//
// +kubebuilder:validation:XValidation:rule="!has(self.serviceSelectors) || size(self.serviceSelectors) == 0 || !has(self.aggregationLength) || self.aggregationLength == 32",fieldPath=".aggregationLength",messageExpression="'aggregationLength ' + '0123456789'.substring(self.aggregationLength / 10 % 10, self.aggregationLength / 10 % 10 + (self.aggregationLength < 10 ? 0 : 1)) + '0123456789'.substring(self.aggregationLength % 10, self.aggregationLength % 10 + 1) + ' advertises addresses of Services that serviceSelectors does not select: use 32, or remove serviceSelectors'"
// +kubebuilder:validation:XValidation:rule="!has(self.serviceSelectors) || size(self.serviceSelectors) == 0 || !has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128",fieldPath=".aggregationLengthV6",messageExpression="'aggregationLengthV6 ' + '0123456789'.substring(self.aggregationLengthV6 / 100 % 10, self.aggregationLengthV6 / 100 % 10 + (self.aggregationLengthV6 < 100 ? 0 : 1)) + '0123456789'.substring(self.aggregationLengthV6 / 10 % 10, self.aggregationLengthV6 / 10 % 10 + (self.aggregationLengthV6 < 10 ? 0 : 1)) + '0123456789'.substring(self.aggregationLengthV6 % 10, self.aggregationLengthV6 % 10 + 1) + ' advertises addresses of Services that serviceSelectors does not select: use 128, or remove serviceSelectors'"
type BGPAdvertisementSpec struct {
	// aggregationLength is the prefix length of the advertised IPv4 routes. For example, 24 advertises one route for
	// all IPs in the same /24. A route must not be wider than the smallest CIDR that contains the pool's range.
	// Defaults to 32, which advertises one route per IP.
	// +optional
	// +kubebuilder:default=32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=32
	AggregationLength *int32 `json:"aggregationLength,omitempty"`

	// aggregationLengthV6 is the prefix length of the advertised IPv6 routes. A route must not be wider than the
	// smallest CIDR that contains the pool's range. Defaults to 128, which advertises one route per IP.
	// +optional
	// +kubebuilder:default=128
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=128
	AggregationLengthV6 *int32 `json:"aggregationLengthV6,omitempty"`

	// localPref is the LOCAL_PREF attribute of the routes, which is sent only to iBGP peers. Routers prefer higher
	// values. If several advertisements apply to a route, the highest value is used. Defaults to 100.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	LocalPref *uint32 `json:"localPref,omitempty"`

	// asPathPrepend is the number of extra times that the local AS number is added to the AS path, which makes the
	// routes less preferred. It applies only to eBGP peers. If several advertisements apply to a route, the highest
	// value is used. Defaults to 0.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=32
	ASPathPrepend int32 `json:"asPathPrepend,omitempty"`

	// med is the MULTI_EXIT_DISC attribute of the routes. Routers prefer lower values. If several advertisements apply
	// to a route, the highest value is used. Defaults to 0, which omits the attribute.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	MED uint32 `json:"med,omitempty"`

	// communities lists the BGP communities to attach to the routes. Each is a standard community (64512:100), a large
	// community (large:64512:1:2), a well-known name (no-export), or an alias defined in a Community object.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=250
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:XValidation:rule="!self.matches('^(large:)?[0-9:]+$') || (self.matches('^[0-9]{1,9}:[0-9]{1,9}$') && self.split(':').all(n, int(n) <= 65535)) || (self.matches('^large(:[0-9]{1,10}){3}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295))",messageExpression="'communities: \"' + self + '\" is not a valid community: use n:n with numbers up to 65535, large:n:n:n with numbers up to 4294967295, or the name of an alias'"
	Communities []string `json:"communities,omitempty"`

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

	// nodeSelectors selects the nodes that advertise the routes. A node must match at least one selector. If empty, all
	// nodes are selected.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	NodeSelectors []LabelSelector `json:"nodeSelectors,omitempty"`

	// peers lists the names of the BGPPeers that receive the routes. If empty, all peers receive them.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",messageExpression="'peers: \"' + self + '\" is not a valid BGPPeer name: use its metadata.name (lower case letters, digits, - and .)'"
	Peers []string `json:"peers,omitempty"`

	// serviceSelectors limits the advertisement to Services that match at least one selector. If empty, all Services
	// are selected. It cannot be combined with route aggregation.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	ServiceSelectors []LabelSelector `json:"serviceSelectors,omitempty"`

	// weighted controls how routers divide traffic among nodes. If set to "endpoints", each route carries a link
	// bandwidth community proportional to the number of ready endpoints on the node. It applies only to Services with
	// externalTrafficPolicy Local. By default, routes are not weighted.
	// +optional
	Weighted BGPWeighting `json:"weighted,omitempty"`
}

// BGPWeighting determines how routers divide a Service's traffic among nodes.
// +kubebuilder:validation:Enum="";endpoints
type BGPWeighting string

// BGPWeightedEndpoints weights each node by its number of ready endpoints.
const BGPWeightedEndpoints BGPWeighting = "endpoints"

// BGPAdvertisementList is a list of BGPAdvertisement.
//
// +kubebuilder:object:root=true
type BGPAdvertisementList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the advertisements.
	Items []BGPAdvertisement `json:"items"`
}
