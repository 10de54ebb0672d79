// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// BGPAdvertisement advertises LoadBalancer IPs over BGP.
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
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec is the desired state.
	// +optional
	Spec BGPAdvertisementSpec `json:"spec,omitempty"`

	// status is the observed state.
	// +optional
	Status ConfigurationStatus `json:"status,omitempty"`
}

// BGPAdvertisementSpec selects addresses, nodes and peers, and sets route attributes.
//
// +kubebuilder:validation:XValidation:rule="!has(self.serviceSelectors) || size(self.serviceSelectors) == 0 || !has(self.aggregationLength) || self.aggregationLength == 32",fieldPath=".aggregationLength",messageExpression="'aggregationLength ' + '0123456789'.substring(self.aggregationLength / 10 % 10, self.aggregationLength / 10 % 10 + (self.aggregationLength < 10 ? 0 : 1)) + '0123456789'.substring(self.aggregationLength % 10, self.aggregationLength % 10 + 1) + ' advertises addresses of Services that serviceSelectors does not select: use 32, or remove serviceSelectors'"
// +kubebuilder:validation:XValidation:rule="!has(self.serviceSelectors) || size(self.serviceSelectors) == 0 || !has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128",fieldPath=".aggregationLengthV6",messageExpression="'aggregationLengthV6 ' + '0123456789'.substring(self.aggregationLengthV6 / 100 % 10, self.aggregationLengthV6 / 100 % 10 + (self.aggregationLengthV6 < 100 ? 0 : 1)) + '0123456789'.substring(self.aggregationLengthV6 / 10 % 10, self.aggregationLengthV6 / 10 % 10 + (self.aggregationLengthV6 < 10 ? 0 : 1)) + '0123456789'.substring(self.aggregationLengthV6 % 10, self.aggregationLengthV6 % 10 + 1) + ' advertises addresses of Services that serviceSelectors does not select: use 128, or remove serviceSelectors'"
type BGPAdvertisementSpec struct {
	// aggregationLength is the advertised IPv4 prefix length. The minimum is that of each range's enclosing CIDR.
	// +optional
	// +kubebuilder:default=32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=32
	AggregationLength *int32 `json:"aggregationLength,omitempty"`

	// aggregationLengthV6 is the advertised IPv6 prefix length. The minimum is that of each range's enclosing CIDR.
	// +optional
	// +kubebuilder:default=128
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=128
	AggregationLengthV6 *int32 `json:"aggregationLengthV6,omitempty"`

	// localPref is LOCAL_PREF for iBGP peers. Defaults to 100. Among advertisements, the highest wins.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	LocalPref *uint32 `json:"localPref,omitempty"`

	// asPathPrepend is how often to repeat the local ASN for eBGP peers. Among advertisements, the highest wins.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=32
	ASPathPrepend int32 `json:"asPathPrepend,omitempty"`

	// med is MULTI_EXIT_DISC; 0 omits it. Among advertisements, the highest wins.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	MED uint32 `json:"med,omitempty"`

	// communities are standard (64512:100), large (large:64512:1:2), well-known (no-export) or Community aliases.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=250
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:XValidation:rule="!self.matches('^(large:)?[0-9:]+$') || (self.matches('^[0-9]{1,9}:[0-9]{1,9}$') && self.split(':').all(n, int(n) <= 65535)) || (self.matches('^large(:[0-9]{1,10}){3}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295))",messageExpression="'communities: \"' + self + '\" is not a valid community: use n:n with numbers up to 65535, large:n:n:n with numbers up to 4294967295, or the name of an alias'"
	Communities []string `json:"communities,omitempty"`

	// ipAddressPools names pools, in addition to ipAddressPoolSelectors. If both are empty, all pools match.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=253
	IPAddressPools []string `json:"ipAddressPools,omitempty"`

	// ipAddressPoolSelectors select pools by their labels.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	IPAddressPoolSelectors []LabelSelector `json:"ipAddressPoolSelectors,omitempty"`

	// nodeSelectors selects nodes matching any selector. Empty means all.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	NodeSelectors []LabelSelector `json:"nodeSelectors,omitempty"`

	// peers names BGPPeers. Empty means all.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",messageExpression="'peers: \"' + self + '\" is not a valid BGPPeer name: use its metadata.name (lower case letters, digits, - and .)'"
	Peers []string `json:"peers,omitempty"`

	// serviceSelectors selects Services matching any selector. Empty means all. Incompatible with aggregation.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	ServiceSelectors []LabelSelector `json:"serviceSelectors,omitempty"`

	// weighted set to endpoints adds a link bandwidth community proportional to the node's ready endpoints, for
	// externalTrafficPolicy Local.
	// +optional
	Weighted BGPWeighting `json:"weighted,omitempty"`
}

// BGPWeighting says what the share of a node depends on.
// +kubebuilder:validation:Enum="";endpoints
type BGPWeighting string

// BGPWeightedEndpoints gives a node its share by its ready endpoints.
const BGPWeightedEndpoints BGPWeighting = "endpoints"

// BGPAdvertisementList is a list of BGPAdvertisement.
//
// +kubebuilder:object:root=true
type BGPAdvertisementList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of a list.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the advertisements.
	Items []BGPAdvertisement `json:"items"`
}
