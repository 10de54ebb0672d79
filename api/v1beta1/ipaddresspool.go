// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// IPAddressPool is a set of IP addresses for Services of type LoadBalancer.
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
// +kubebuilder:validation:XValidation:rule="!has(self.controlPlane) || has(self.addresses)",message="controlPlane needs addresses: list the control-plane VIP there"
type IPAddressPoolSpec struct {
	// addresses are the ranges of the pool, each a CIDR (192.0.2.0/24; host
	// bits are allowed and ignored) or a first and a last address
	// (192.0.2.10-192.0.2.20). IPv4 and IPv6 may be mixed. Ranges may not
	// overlap, neither in this pool nor with another one.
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

	// ipv6Prefix makes the pool track a dynamic IPv6 prefix, instead of using addresses. A Service
	// keeps its suffix when the prefix changes.
	// +optional
	IPv6Prefix *IPv6Prefix `json:"ipv6Prefix,omitempty"`

	// dhcp makes the pool lease an IPv4 address for each Service from a DHCP server, instead of
	// using addresses.
	// +optional
	DHCP *DHCP `json:"dhcp,omitempty"`

	// autoAssign allows Services to get an IP from this pool without requesting the pool.
	// +optional
	// +kubebuilder:default=true
	AutoAssign *bool `json:"autoAssign,omitempty"`

	// avoidBuggyIPs leaves out IPv4 addresses that end in .0 or .255, which
	// some old network equipment drops.
	// +optional
	// +kubebuilder:default=false
	AvoidBuggyIPs bool `json:"avoidBuggyIPs,omitempty"`

	// serviceAllocation reserves the pool for some Services. These Services get
	// addresses from this pool first. If the selectors and names match no
	// Service, no Service gets an address.
	// +optional
	AllocateTo *ServiceAllocation `json:"serviceAllocation,omitempty"`

	// quotas limit the number of addresses that each namespace can have from
	// this pool, including reserved addresses. The most specific quota counts:
	// first one that names the namespace, then one that selects its labels,
	// then one for all namespaces. Of two equally specific quotas, the lower
	// one counts. If you lower a quota, Services keep their addresses.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	Quotas []NamespaceQuota `json:"quotas,omitempty"`

	// sharing says which Services can share an address of this pool, if they
	// have the same sharing key (annotation metallb.io/allow-shared-ip): those
	// of the whole cluster (Cluster), or of one namespace (Namespace). Anybody
	// who can guess the key can use it. If you change this to Namespace,
	// Services that share an address already keep it.
	// +optional
	// +kubebuilder:default=Cluster
	Sharing Sharing `json:"sharing,omitempty"`

	// allowEgress lets the Pods of a Service use its LoadBalancer IP from this pool as their source
	// IP (SNAT), if the Service has the annotation heraldlb.io/egress: "true".
	// +optional
	AllowEgress bool `json:"allowEgress,omitempty"`

	// controlPlane says that the addresses are the control-plane VIPs, and lets Services with
	// externalTrafficPolicy Cluster use their other ports. A Service must request the IP or the pool,
	// whatever autoAssign says. "speaker vip" announces these IPs, and no advertisement applies to them.
	// +optional
	ControlPlane *ControlPlanePool `json:"controlPlane,omitempty"`
}

// ControlPlanePool says how Services can share the control-plane VIP with the API servers.
type ControlPlanePool struct {
	// reservedPorts are the TCP ports that the control plane uses at the VIP. No Service with one of
	// them gets the VIP, because kube-proxy would send the connections of the nodes to its Pods.
	// +optional
	// +listType=set
	// +kubebuilder:default={6443}
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=65535
	ReservedPorts []int32 `json:"reservedPorts,omitempty"`

	// allowEBPF lets Services get the VIP even if the data plane uses eBPF, or is not known yet. By default,
	// Cilium drops traffic to all other ports of a LoadBalancer IP, including the API port. Set Cilium's
	// defaultLBServiceIPAM Helm value to none before you set this field.
	// +optional
	AllowEBPF bool `json:"allowEBPF,omitempty"`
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
// +kubebuilder:validation:XValidation:rule="has(self.ipv4) || has(self.ipv6)",message="a quota needs ipv4, ipv6 or both: the most addresses of that family that a namespace may hold"
type NamespaceQuota struct {
	// namespaces are names of namespaces.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	Namespaces []string `json:"namespaces,omitempty"`

	// namespaceSelectors select namespaces by their labels, in addition to
	// those in namespaces.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	NamespaceSelectors []LabelSelector `json:"namespaceSelectors,omitempty"`

	// ipv4 is the maximum number of IPv4 addresses of the pool that a namespace may hold;
	// without it, this quota does not limit them.
	// +optional
	// +kubebuilder:validation:Minimum=0
	IPv4 *int32 `json:"ipv4,omitempty"`

	// ipv6 is the maximum number of IPv6 addresses of the pool that a namespace may hold;
	// without it, this quota does not limit them.
	// +optional
	// +kubebuilder:validation:Minimum=0
	IPv6 *int32 `json:"ipv6,omitempty"`
}

// ServiceAllocation says which Services may use a pool: those in one of the
// namespaces (if any is named or selected) and selected by one of the service
// selectors (if there are any).
type ServiceAllocation struct {
	// priority orders the pools that are eligible for a Service: the lowest number is tried first.
	// 0 means last.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Priority int `json:"priority,omitempty"`

	// namespaces are names of namespaces.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	Namespaces []string `json:"namespaces,omitempty"`

	// namespaceSelectors select namespaces by their labels, in addition to
	// those in namespaces.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	NamespaceSelectors []LabelSelector `json:"namespaceSelectors,omitempty"`

	// serviceSelectors select Services by their labels; one of them must
	// match.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	ServiceSelectors []LabelSelector `json:"serviceSelectors,omitempty"`
}

// IPAddressPoolStatus says how much of the pool is in use. Counts stop at the
// largest number they can hold.
type IPAddressPoolStatus struct {
	// assignedIPv4 is the number of IPv4 addresses in use.
	// +optional
	AssignedIPv4 int64 `json:"assignedIPv4"`

	// assignedIPv6 is the number of IPv6 addresses in use.
	// +optional
	AssignedIPv6 int64 `json:"assignedIPv6"`

	// availableIPv4 is the number of IPv4 addresses still free.
	// +optional
	AvailableIPv4 int64 `json:"availableIPv4"`

	// availableIPv6 is the number of IPv6 addresses still free.
	// +optional
	AvailableIPv6 int64 `json:"availableIPv6"`

	// reservedIPv4 is the number of unused IPv4 addresses that are reserved by
	// IPReservations. They do not count as available.
	// +optional
	ReservedIPv4 int64 `json:"reservedIPv4,omitempty"`

	// reservedIPv6 is the number of unused IPv6 addresses that are reserved by IPReservations. They
	// do not count as available.
	// +optional
	ReservedIPv6 int64 `json:"reservedIPv6,omitempty"`

	// usedIPv4 is "assigned/total" for IPv4. It is empty if the pool has no
	// IPv4 addresses.
	// +optional
	UsedIPv4 string `json:"usedIPv4,omitempty"`

	// usedIPv6 is "assigned/total" for IPv6. It is empty if the pool has no
	// IPv6 addresses.
	// +optional
	UsedIPv6 string `json:"usedIPv6,omitempty"`

	// ipv6Prefix shows the prefix that the pool currently uses.
	// +optional
	IPv6Prefix *IPv6PrefixStatus `json:"ipv6Prefix,omitempty"`

	// dhcp lists the leases of the pool.
	// +optional
	DHCP *DHCPStatus `json:"dhcp,omitempty"`

	// conditions holds the condition Valid, which says what is wrong with the
	// pool. If a pool becomes invalid, Services keep their addresses, and the
	// pool allocates no new ones. A pool with spec.controlPlane may also have
	// the APIPortBlocked condition.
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
