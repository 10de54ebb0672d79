// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// IPAddressPool is a set of IP addresses that Herald assigns to Services of type LoadBalancer. An L2Advertisement or a
// BGPAdvertisement makes the assigned addresses reachable.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Auto Assign",type=boolean,JSONPath=`.spec.autoAssign`
// +kubebuilder:printcolumn:name="Avoid Buggy IPs",type=boolean,JSONPath=`.spec.avoidBuggyIPs`
// +kubebuilder:printcolumn:name="Addresses",type=string,JSONPath=`.spec.addresses`
// +kubebuilder:printcolumn:name="Used IPv4",type=string,JSONPath=`.status.usedIPv4`,description="assigned/total"
// +kubebuilder:printcolumn:name="Used IPv6",type=string,JSONPath=`.status.usedIPv6`,description="assigned/total"
// +kubebuilder:printcolumn:name="Valid",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].reason`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].message`,priority=1
// +kubebuilder:printcolumn:name="Prefix",type=string,JSONPath=`.status.ipv6Prefix.current`,priority=1
// +kubebuilder:printcolumn:name="DHCP Clients",type=string,JSONPath=`.status.dhcp.clients`,priority=1
// +kubebuilder:printcolumn:name="Reserved IPv4",type=integer,JSONPath=`.status.reservedIPv4`,priority=1
// +kubebuilder:printcolumn:name="Reserved IPv6",type=integer,JSONPath=`.status.reservedIPv6`,priority=1
type IPAddressPool struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec defines the addresses in the pool, and which Services may use them.
	// +required
	Spec IPAddressPoolSpec `json:"spec"`

	// status reports whether the pool is valid, and how many of its addresses are in use.
	// +optional
	Status IPAddressPoolStatus `json:"status,omitempty"`
}

// IPAddressPoolSpec defines the addresses in a pool, and which Services may use them.
//
// +kubebuilder:validation:XValidation:rule="[has(self.addresses), has(self.ipv6Prefix), has(self.dhcp)].exists_one(x, x)",message="a pool needs exactly one of addresses, ipv6Prefix and dhcp"
type IPAddressPoolSpec struct {
	// addresses lists the IPv4 and IPv6 addresses in the pool, as CIDRs (192.0.2.0/24) or inclusive ranges
	// (192.0.2.10-192.0.2.20). Entries must not overlap each other or another pool. Exactly one of addresses,
	// ipv6Prefix and dhcp must be set.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=90
	// +kubebuilder:validation:items:XValidation:rule="@addressSyntax",messageExpression="@addressSyntaxMessage"
	// +kubebuilder:validation:items:XValidation:rule="@addressFamily",messageExpression="@addressFamilyMessage"
	// +kubebuilder:validation:items:XValidation:rule="@addressOrder",messageExpression="@addressOrderMessage"
	// +kubebuilder:validation:XValidation:rule="@addressOverlap",messageExpression="@addressOverlapMessage"
	Addresses []string `json:"addresses,omitempty"`

	// ipv6Prefix derives the pool's addresses from the nodes' current IPv6 prefix. When the prefix changes, each
	// Service gets an address with the same suffix in the new prefix.
	// +optional
	IPv6Prefix *IPv6Prefix `json:"ipv6Prefix,omitempty"`

	// dhcp makes the pool lease an IPv4 address for each Service from a DHCP server.
	// +optional
	DHCP *DHCP `json:"dhcp,omitempty"`

	// autoAssign allows Herald to assign addresses from this pool automatically. If false, a Service must request the
	// pool or one of its addresses. Defaults to true.
	// +optional
	// +kubebuilder:default=true
	AutoAssign *bool `json:"autoAssign,omitempty"`

	// avoidBuggyIPs excludes IPv4 addresses that end in .0 or .255, which some network devices mistake for broadcast
	// addresses. Defaults to false.
	// +optional
	// +kubebuilder:default=false
	AvoidBuggyIPs bool `json:"avoidBuggyIPs,omitempty"`

	// serviceAllocation restricts the pool to certain namespaces and Services. If both are specified, a Service must
	// match both. Matching Services prefer this pool to unrestricted ones. By default, any Service may use the pool.
	// +optional
	AllocateTo *ServiceAllocation `json:"serviceAllocation,omitempty"`

	// quotas limits how many of the pool's addresses each namespace may use or reserve. A quota that names a namespace
	// takes precedence over one that selects it by label, which takes precedence over one for all namespaces. Among
	// equally specific quotas, the lowest limit applies. Lowering a quota does not revoke assigned addresses. By
	// default, there is no limit.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	Quotas []NamespaceQuota `json:"quotas,omitempty"`

	// sharing determines which Services may share an address by using the same metallb.io/allow-shared-ip key. With
	// Cluster, a Service in any namespace can join if it knows or guesses the key. With Namespace, the Services must be
	// in the same namespace. A change does not affect Services that already share an address. Defaults to Cluster.
	// +optional
	// +kubebuilder:default=Cluster
	Sharing Sharing `json:"sharing,omitempty"`

	// allowEgress allows Services with an address from this pool to use the heraldlb.io/egress annotation, which makes
	// that address the source IP of their Pods' outbound connections. Defaults to false.
	// +optional
	AllowEgress bool `json:"allowEgress,omitempty"`
}

// Sharing is the scope within which Services can share an IP.
//
// +kubebuilder:validation:Enum=Cluster;Namespace
type Sharing string

// SharingNamespace lets only Services of one namespace share an address.
const SharingNamespace Sharing = "Namespace"

// NamespaceQuota limits how many addresses of a pool a namespace may use or reserve. The limit applies to each selected
// namespace separately.
//
// +kubebuilder:validation:XValidation:rule="has(self.ipv4) || has(self.ipv6)",message="a quota needs ipv4, ipv6 or both: the maximum number of addresses per namespace"
type NamespaceQuota struct {
	// namespaces lists the names of the namespaces that the quota applies to. If both namespaces and namespaceSelectors
	// are empty, it applies to every namespace.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	Namespaces []string `json:"namespaces,omitempty"`

	// namespaceSelectors selects namespaces by label, in addition to those listed in namespaces. A namespace must match
	// at least one selector.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	NamespaceSelectors []LabelSelector `json:"namespaceSelectors,omitempty"`

	// ipv4 is the maximum number of IPv4 addresses per namespace. If omitted, this quota does not limit IPv4 addresses.
	// +optional
	// +kubebuilder:validation:Minimum=0
	IPv4 *int32 `json:"ipv4,omitempty"`

	// ipv6 is the maximum number of IPv6 addresses per namespace. If omitted, this quota does not limit IPv6 addresses.
	// +optional
	// +kubebuilder:validation:Minimum=0
	IPv6 *int32 `json:"ipv6,omitempty"`
}

// ServiceAllocation restricts a pool to Services that match both its namespace criteria and its Service selectors.
// Criteria that are empty match everything.
type ServiceAllocation struct {
	// priority determines which pool is tried first when several match a Service. Lower values are tried first,
	// starting at 1. Defaults to 0, which is tried after all other priorities.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Priority int `json:"priority,omitempty"`

	// namespaces lists the names of the namespaces whose Services may use the pool. If both namespaces and
	// namespaceSelectors are empty, all namespaces are allowed.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	Namespaces []string `json:"namespaces,omitempty"`

	// namespaceSelectors selects namespaces by label, in addition to those listed in namespaces. A namespace must match
	// at least one selector.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	NamespaceSelectors []LabelSelector `json:"namespaceSelectors,omitempty"`

	// serviceSelectors restricts the pool to Services that match at least one selector. If empty, all Services in the
	// allowed namespaces may use it.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	ServiceSelectors []LabelSelector `json:"serviceSelectors,omitempty"`
}

// IPAddressPoolStatus is the observed state of a pool. Counts are capped at the maximum value of an int64.
type IPAddressPoolStatus struct {
	// assignedIPv4 is the number of IPv4 addresses that are assigned to Services.
	// +optional
	AssignedIPv4 int64 `json:"assignedIPv4"`

	// assignedIPv6 is the number of IPv6 addresses that are assigned to Services.
	// +optional
	AssignedIPv6 int64 `json:"assignedIPv6"`

	// availableIPv4 is the number of IPv4 addresses that are free to be assigned.
	// +optional
	AvailableIPv4 int64 `json:"availableIPv4"`

	// availableIPv6 is the number of IPv6 addresses that are free to be assigned, capped at the maximum value of an
	// int64.
	// +optional
	AvailableIPv6 int64 `json:"availableIPv6"`

	// reservedIPv4 is the number of IPv4 addresses that IPReservations hold and no Service uses.
	// +optional
	ReservedIPv4 int64 `json:"reservedIPv4,omitempty"`

	// reservedIPv6 is the number of IPv6 addresses that IPReservations hold and no Service uses.
	// +optional
	ReservedIPv6 int64 `json:"reservedIPv6,omitempty"`

	// usedIPv4 is the number of assigned IPv4 addresses out of the total, such as "3/16", for display by kubectl get.
	// +optional
	UsedIPv4 string `json:"usedIPv4,omitempty"`

	// usedIPv6 is the number of assigned IPv6 addresses out of the total, such as "3/16", for display by kubectl get.
	// +optional
	UsedIPv6 string `json:"usedIPv6,omitempty"`

	// ipv6Prefix reports the IPv6 prefix from which the pool assigns addresses. It is set only if spec.ipv6Prefix is
	// set.
	// +optional
	IPv6Prefix *IPv6PrefixStatus `json:"ipv6Prefix,omitempty"`

	// dhcp reports the pool's DHCP leases. It is set only if spec.dhcp is set.
	// +optional
	DHCP *DHCPStatus `json:"dhcp,omitempty"`

	// accepted is the last valid version of the spec. If an edit makes the spec unusable, Herald keeps using this
	// version.
	// +optional
	Accepted AcceptedVersion `json:"accepted,omitzero"`

	// conditions contains the Valid condition, which reports whether Herald can use the object and explains any problem
	// with it.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// IPAddressPoolList is a list of IPAddressPool.
//
// +kubebuilder:object:root=true
type IPAddressPoolList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the pools.
	Items []IPAddressPool `json:"items"`
}
