// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
)

// IPReservation reserves IP addresses for Services in its namespace. The addresses stay reserved while those Services
// do not exist, and are not assigned to any other Service.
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
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec defines which addresses to reserve, and which Services may use them.
	// +required
	Spec IPReservationSpec `json:"spec"`

	// status lists the reserved addresses and the Services that use them.
	// +optional
	Status IPReservationStatus `json:"status,omitempty"`
}

// IPReservationSpec lists the addresses to reserve, or a pool and the number of
// addresses, and selects the Services that may use them.
//
// +kubebuilder:validation:XValidation:rule="has(self.addresses) != (has(self.ipv4) || has(self.ipv6))",message="specify either addresses, or pool together with ipv4, ipv6 or both: the number of addresses of each family"
// +kubebuilder:validation:XValidation:rule="has(self.pool) == (has(self.ipv4) || has(self.ipv6))",fieldPath=".pool",message="pool must be set together with ipv4, ipv6 or both: the number of addresses of each family to reserve"
// +kubebuilder:validation:XValidation:rule="!(has(self.ipv4) || has(self.ipv6)) || (has(self.ipv4) ? self.ipv4 : 0) + (has(self.ipv6) ? self.ipv6 : 0) > 0",message="ipv4 and ipv6 are both 0: request at least one address"
type IPReservationSpec struct {
	// addresses lists the IP addresses to reserve, without prefix lengths. Each must be in a pool that the namespace
	// may use. Exactly one of addresses and pool must be set.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=45
	// +kubebuilder:validation:items:XValidation:rule="isIP(self)",messageExpression="@reservedAddressMessage"
	Addresses []string `json:"addresses,omitempty"`

	// pool is the name of the IPAddressPool from which Herald picks the addresses to reserve. It requires ipv4, ipv6 or
	// both.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Pool string `json:"pool,omitempty"`

	// ipv4 is the number of IPv4 addresses to reserve from the pool. Defaults to 0.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=256
	IPv4 *int32 `json:"ipv4,omitempty"`

	// ipv6 is the number of IPv6 addresses to reserve from the pool. Defaults to 0.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=256
	IPv6 *int32 `json:"ipv6,omitempty"`

	// services lists the names of the Services that may use the reserved addresses. If both services and
	// serviceSelectors are empty, every Service in the namespace may use them.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	Services []string `json:"services,omitempty"`

	// serviceSelectors selects the Services that may use the reserved addresses by label, in addition to those listed
	// in services. A Service is selected if it matches any of the selectors.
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
	// ReservedFree means that the address is available to the reservation's Services.
	ReservedFree ReservedState = "Free"
	// ReservedInUse means that the address is assigned to one of the reservation's Services.
	ReservedInUse ReservedState = "InUse"
	// ReservedWaiting means that the address was already assigned to another Service. That Service keeps it, and the
	// reservation takes effect when it is released.
	ReservedWaiting ReservedState = "Waiting"
)

// IPReservationStatus is the observed state of an IPReservation.
type IPReservationStatus struct {
	// held is the number of reserved addresses out of the number requested, such as "2/3".
	// +optional
	Held string `json:"held,omitempty"`

	// inUse is the number of reserved addresses that the reservation's Services use.
	// +optional
	InUse int32 `json:"inUse"`

	// addressList is a short list of the reserved addresses, for display by kubectl get.
	// +optional
	AddressList string `json:"addressList,omitempty"`

	// addresses lists the reserved addresses and their states. This is Herald's record of the addresses that it picked
	// from the pool; if it is cleared, Herald may pick different ones.
	// +optional
	// +listType=map
	// +listMapKey=address
	Addresses []ReservedAddress `json:"addresses,omitempty"`

	// conditions contains the Valid condition, which reports whether the requested addresses are reserved and, if not,
	// why.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ReservedAddress is an address that a reservation holds.
type ReservedAddress struct {
	// address is the reserved IP address.
	// +required
	// +kubebuilder:validation:MaxLength=45
	Address string `json:"address"`

	// pool is the name of the IPAddressPool that contains the address. It is empty if no valid pool does.
	// +optional
	Pool string `json:"pool,omitempty"`

	// state is the state of the address: Free if no Service uses it, InUse if one of the reservation's Services does,
	// or Waiting if another Service has yet to release it.
	// +optional
	State ReservedState `json:"state,omitempty"`

	// usedBy lists the Services that use the address, as namespace/name.
	// +optional
	// +listType=atomic
	UsedBy []string `json:"usedBy,omitempty"`

	// lastUsedBy lists the Services that most recently used the address. If they are recreated, they get the same
	// address again.
	// +optional
	// +listType=atomic
	LastUsedBy []string `json:"lastUsedBy,omitempty"`
}

// IPReservationList is a list of IPReservation.
//
// +kubebuilder:object:root=true
type IPReservationList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the reservations.
	Items []IPReservation `json:"items"`
}
