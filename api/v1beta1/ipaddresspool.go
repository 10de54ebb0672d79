// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// IPAddressPool provides IPs for LoadBalancer Services.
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
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec is the desired state.
	// +required
	Spec IPAddressPoolSpec `json:"spec"`

	// status is the observed state.
	// +optional
	Status IPAddressPoolStatus `json:"status,omitempty"`
}

// IPAddressPoolSpec lists the addresses of the pool, and says which Services
// may get them.
//
// +kubebuilder:validation:XValidation:rule="[has(self.addresses), has(self.ipv6Prefix), has(self.dhcp)].exists_one(x, x)",message="a pool needs exactly one of addresses, ipv6Prefix and dhcp"
type IPAddressPoolSpec struct {
	// addresses lists IPv4 or IPv6 CIDRs (192.0.2.0/24) or ranges (192.0.2.10-192.0.2.20). They must not overlap,
	// even across pools.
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

	// ipv6Prefix tracks a dynamic prefix instead of addresses. Services keep their suffixes.
	// +optional
	IPv6Prefix *IPv6Prefix `json:"ipv6Prefix,omitempty"`

	// dhcp leases IPv4 addresses instead of using addresses.
	// +optional
	DHCP *DHCP `json:"dhcp,omitempty"`

	// autoAssign serves Services that do not request this pool.
	// +optional
	// +kubebuilder:default=true
	AutoAssign *bool `json:"autoAssign,omitempty"`

	// avoidBuggyIPs skips IPv4 addresses ending in .0 or .255.
	// +optional
	// +kubebuilder:default=false
	AvoidBuggyIPs bool `json:"avoidBuggyIPs,omitempty"`

	// serviceAllocation restricts the pool to matching Services, which prefer it.
	// +optional
	AllocateTo *ServiceAllocation `json:"serviceAllocation,omitempty"`

	// quotas limits used and reserved IPs per namespace. Name matches override selectors, which override catch-all
	// quotas; ties use the lower limit. Existing IPs are kept.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	Quotas []NamespaceQuota `json:"quotas,omitempty"`

	// sharing scopes metallb.io/allow-shared-ip keys to the Cluster or a Namespace. Anyone in scope who guesses a
	// key can use it. Existing sharing is kept.
	// +optional
	// +kubebuilder:default=Cluster
	Sharing Sharing `json:"sharing,omitempty"`

	// allowEgress permits the heraldlb.io/egress annotation (SNAT to the LoadBalancer IP).
	// +optional
	AllowEgress bool `json:"allowEgress,omitempty"`
}

// Sharing is the scope within which Services can share an IP.
//
// +kubebuilder:validation:Enum=Cluster;Namespace
type Sharing string

// SharingNamespace lets only Services of one namespace share an address.
const SharingNamespace Sharing = "Namespace"

// NamespaceQuota is how many addresses of a pool a namespace may hold. Without
// namespaces and namespaceSelectors it is for every namespace, each on its own.
//
// +kubebuilder:validation:XValidation:rule="has(self.ipv4) || has(self.ipv6)",message="a quota needs ipv4, ipv6 or both: the maximum number of addresses per namespace"
type NamespaceQuota struct {
	// namespaces are names of namespaces.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	Namespaces []string `json:"namespaces,omitempty"`

	// namespaceSelectors adds namespaces by label.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	NamespaceSelectors []LabelSelector `json:"namespaceSelectors,omitempty"`

	// ipv4 is the IPv4 limit, if any.
	// +optional
	// +kubebuilder:validation:Minimum=0
	IPv4 *int32 `json:"ipv4,omitempty"`

	// ipv6 is the IPv6 limit, if any.
	// +optional
	// +kubebuilder:validation:Minimum=0
	IPv6 *int32 `json:"ipv6,omitempty"`
}

// ServiceAllocation says which Services may use a pool: those in one of the
// namespaces (if any is named or selected) and selected by one of the service
// selectors (if there are any).
type ServiceAllocation struct {
	// priority orders eligible pools, lowest first. 0 means last.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Priority int `json:"priority,omitempty"`

	// namespaces are names of namespaces.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	Namespaces []string `json:"namespaces,omitempty"`

	// namespaceSelectors adds namespaces by label.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	NamespaceSelectors []LabelSelector `json:"namespaceSelectors,omitempty"`

	// serviceSelectors selects Services matching any selector.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	ServiceSelectors []LabelSelector `json:"serviceSelectors,omitempty"`
}

// IPAddressPoolStatus says how much of the pool is in use. Counts stop at the
// largest number they can hold.
type IPAddressPoolStatus struct {
	// assignedIPv4 counts used IPv4 addresses.
	// +optional
	AssignedIPv4 int64 `json:"assignedIPv4"`

	// assignedIPv6 counts used IPv6 addresses.
	// +optional
	AssignedIPv6 int64 `json:"assignedIPv6"`

	// availableIPv4 counts free IPv4 addresses.
	// +optional
	AvailableIPv4 int64 `json:"availableIPv4"`

	// availableIPv6 counts free IPv6 addresses.
	// +optional
	AvailableIPv6 int64 `json:"availableIPv6"`

	// reservedIPv4 counts reserved, unused IPv4 addresses.
	// +optional
	ReservedIPv4 int64 `json:"reservedIPv4,omitempty"`

	// reservedIPv6 counts reserved, unused IPv6 addresses.
	// +optional
	ReservedIPv6 int64 `json:"reservedIPv6,omitempty"`

	// usedIPv4 is "assigned/total".
	// +optional
	UsedIPv4 string `json:"usedIPv4,omitempty"`

	// usedIPv6 is "assigned/total".
	// +optional
	UsedIPv6 string `json:"usedIPv6,omitempty"`

	// ipv6Prefix reports the tracked prefix.
	// +optional
	IPv6Prefix *IPv6PrefixStatus `json:"ipv6Prefix,omitempty"`

	// dhcp lists the leases of the pool.
	// +optional
	DHCP *DHCPStatus `json:"dhcp,omitempty"`

	// accepted is the version in effect. It stays in effect after an invalid edit.
	// +optional
	Accepted AcceptedVersion `json:"accepted,omitzero"`

	// conditions contains Valid.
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
	// metadata is the standard metadata of a list.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the pools.
	Items []IPAddressPool `json:"items"`
}
