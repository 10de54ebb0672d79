// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
)

// IPReservation holds addresses for Services in its namespace, whether or not they exist.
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
// +kubebuilder:validation:XValidation:rule="has(self.addresses) != (has(self.ipv4) || has(self.ipv6))",message="specify either addresses, or pool together with ipv4, ipv6 or both: the number of addresses of each family"
// +kubebuilder:validation:XValidation:rule="has(self.pool) == (has(self.ipv4) || has(self.ipv6))",fieldPath=".pool",message="pool must be set together with ipv4, ipv6 or both: the number of addresses of each family to reserve"
// +kubebuilder:validation:XValidation:rule="!(has(self.ipv4) || has(self.ipv6)) || (has(self.ipv4) ? self.ipv4 : 0) + (has(self.ipv6) ? self.ipv6 : 0) > 0",message="ipv4 and ipv6 are both 0: request at least one address"
type IPReservationSpec struct {
	// addresses lists individual IPs from pools available to the namespace.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=45
	// +kubebuilder:validation:items:XValidation:rule="isIP(self)",messageExpression="'addresses: \"' + self + '\" is not an IP address: use the form 192.0.2.10 or 2001:db8::10, without a prefix length'"
	Addresses []string `json:"addresses,omitempty"`

	// pool is the IPAddressPool to reserve from.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Pool string `json:"pool,omitempty"`

	// ipv4 is the number of IPv4 addresses.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=256
	IPv4 *int32 `json:"ipv4,omitempty"`

	// ipv6 is the number of IPv6 addresses.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=256
	IPv6 *int32 `json:"ipv6,omitempty"`

	// services names the eligible Services.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	Services []string `json:"services,omitempty"`

	// serviceSelectors adds Services by label. If both are empty, the whole namespace is eligible.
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
	// held is "reserved/requested".
	// +optional
	Held string `json:"held,omitempty"`

	// inUse counts addresses in use.
	// +optional
	InUse int32 `json:"inUse"`

	// addressList is a summary for kubectl get.
	// +optional
	AddressList string `json:"addressList,omitempty"`

	// addresses lists the reserved IPs. Clearing it may change them.
	// +optional
	// +listType=map
	// +listMapKey=address
	Addresses []ReservedAddress `json:"addresses,omitempty"`

	// conditions contains Valid.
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

	// pool is empty if no valid pool contains the address.
	// +optional
	Pool string `json:"pool,omitempty"`

	// state is Free, InUse or Waiting (for another Service to release it).
	// +optional
	State ReservedState `json:"state,omitempty"`

	// usedBy lists Services as namespace/name.
	// +optional
	// +listType=atomic
	UsedBy []string `json:"usedBy,omitempty"`

	// lastUsedBy lists Services that regain the address if recreated.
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
