// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
)

// IPReservation reserves addresses for Services of its own namespace, before
// the Services exist and after they are deleted.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=ipres
// +kubebuilder:printcolumn:name="Held",type=string,JSONPath=`.status.held`,description="reserved/requested"
// +kubebuilder:printcolumn:name="In Use",type=integer,JSONPath=`.status.inUse`
// +kubebuilder:printcolumn:name="Addresses",type=string,JSONPath=`.status.addressList`
// +kubebuilder:printcolumn:name="Valid",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Pool",type=string,JSONPath=`.spec.pool`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].message`,priority=1
type IPReservation struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec is the desired state.
	// +required
	Spec IPReservationSpec `json:"spec"`

	// status is the observed state.
	// +optional
	Status IPReservationStatus `json:"status,omitempty"`
}

// IPReservationSpec lists the addresses to reserve, or a pool and the number of
// addresses, and selects the Services that may use them.
//
// +kubebuilder:validation:XValidation:rule="has(self.addresses) != (has(self.ipv4) || has(self.ipv6))",message="give either addresses, or pool together with ipv4, ipv6 or both: the number of addresses of each family"
// +kubebuilder:validation:XValidation:rule="has(self.pool) == (has(self.ipv4) || has(self.ipv6))",fieldPath=".pool",message="pool goes together with ipv4, ipv6 or both: the number of addresses of each family that are taken from it"
// +kubebuilder:validation:XValidation:rule="!(has(self.ipv4) || has(self.ipv6)) || (has(self.ipv4) ? self.ipv4 : 0) + (has(self.ipv6) ? self.ipv6 : 0) > 0",message="ipv4 and ipv6 are both 0: ask for at least one address"
type IPReservationSpec struct {
	// addresses are the addresses to reserve, each one address such as
	// 192.0.2.10 or 2001:db8::10. They must be in pools that the namespace may
	// use.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=45
	// +kubebuilder:validation:items:XValidation:rule="isIP(self)",messageExpression="'addresses: \"' + self + '\" is no address: write each one as 192.0.2.10 or 2001:db8::10, without a prefix length'"
	Addresses []string `json:"addresses,omitempty"`

	// pool is the IPAddressPool from which Herald chooses addresses. The status
	// shows the chosen addresses. They do not change later.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Pool string `json:"pool,omitempty"`

	// ipv4 is the number of IPv4 addresses to reserve from the pool.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=256
	IPv4 *int32 `json:"ipv4,omitempty"`

	// ipv6 is the number of IPv6 addresses to reserve from the pool.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=256
	IPv6 *int32 `json:"ipv6,omitempty"`

	// services are the names of the Services that may use the addresses. The
	// Services need not exist yet.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	Services []string `json:"services,omitempty"`

	// serviceSelectors select further Services by their labels. If services and
	// serviceSelectors are empty, all Services of the namespace may use the
	// addresses.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	ServiceSelectors []v1beta1.LabelSelector `json:"serviceSelectors,omitempty"`
}

// ReservedState is the state of a reserved IP.
// +kubebuilder:validation:Enum=Free;InUse;Waiting
type ReservedState string

// The states of a reserved address.
const (
	// ReservedFree: ready for a Service of the reservation.
	ReservedFree ReservedState = "Free"
	// ReservedInUse: a Service of the reservation has it.
	ReservedInUse ReservedState = "InUse"
	// ReservedWaiting: another Service had it before, and keeps it as long as
	// it wants it. Nobody else gets it afterwards.
	ReservedWaiting ReservedState = "Waiting"
)

// IPReservationStatus says what the reservation holds.
type IPReservationStatus struct {
	// held is the number of IPs as "reserved/requested".
	// +optional
	Held string `json:"held,omitempty"`

	// inUse is the number of addresses that Services use.
	// +optional
	InUse int32 `json:"inUse"`

	// addressList is an abbreviated list of the reserved IPs, for kubectl get.
	// +optional
	AddressList string `json:"addressList,omitempty"`

	// addresses are the reserved addresses. If you remove this list, Herald may
	// choose other addresses.
	// +optional
	// +listType=map
	// +listMapKey=address
	Addresses []ReservedAddress `json:"addresses,omitempty"`

	// conditions holds the condition Valid, which says whether the reservation
	// has all its addresses.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ReservedAddress is an address that a reservation holds.
type ReservedAddress struct {
	// address is the reserved IP.
	// +required
	// +kubebuilder:validation:MaxLength=45
	Address string `json:"address"`

	// pool is the IPAddressPool of the address. It is empty if no valid pool
	// has the address.
	// +optional
	Pool string `json:"pool,omitempty"`

	// state is Free, InUse (by a Service of the reservation) or Waiting
	// (another Service still has it).
	// +optional
	State ReservedState `json:"state,omitempty"`

	// usedBy are the Services that have the address, as namespace/name.
	// +optional
	// +listType=atomic
	UsedBy []string `json:"usedBy,omitempty"`

	// lastUsedBy are the names of the Services that had the address last. They
	// get it again when you create them again.
	// +optional
	// +listType=atomic
	LastUsedBy []string `json:"lastUsedBy,omitempty"`
}

// IPReservationList is a list of IPReservation.
//
// +kubebuilder:object:root=true
type IPReservationList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of a list.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the reservations.
	Items []IPReservation `json:"items"`
}
