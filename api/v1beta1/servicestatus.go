// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// ServiceL2Status reports which node announces a Service in L2 mode, or why it cannot.
// ---
// It has no status subresource, so that one request creates the whole object.
//
// +kubebuilder:object:root=true
// +kubebuilder:printcolumn:name="Allocated Node",type=string,JSONPath=`.status.node`
// +kubebuilder:printcolumn:name="Service Name",type=string,JSONPath=`.status.serviceName`
// +kubebuilder:printcolumn:name="Service Namespace",type=string,JSONPath=`.status.serviceNamespace`
// +kubebuilder:printcolumn:name="Problem",type=string,JSONPath=`.status.reason`
// +kubebuilder:printcolumn:name="Address",type=string,JSONPath=`.status.address`,priority=1
type ServiceL2Status struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec is empty.
	// +optional
	Spec EmptySpec `json:"spec,omitzero"`

	// status is the observed state.
	// +optional
	Status ServiceL2StatusStatus `json:"status,omitempty"`
}

// EmptySpec is the spec of a kind that has only a status.
type EmptySpec struct{}

// ServiceL2StatusStatus names a Service and the node that announces it with ARP and NDP.
type ServiceL2StatusStatus struct {
	// node is the announcing node.
	// +optional
	Node string `json:"node,omitempty"`

	// serviceName is the name of the Service.
	// +optional
	ServiceName string `json:"serviceName,omitempty"`

	// serviceNamespace is the namespace of the Service.
	// +optional
	ServiceNamespace string `json:"serviceNamespace,omitempty"`

	// address is the IP that this status is about, if the Service's IPs have separate owners. Empty means all of them.
	// +optional
	// +kubebuilder:validation:MaxLength=45
	Address string `json:"address,omitempty"`

	// interfaces lists the announcing interfaces. If empty, see reason.
	// +optional
	// +listType=atomic
	Interfaces []InterfaceInfo `json:"interfaces,omitempty"`

	// reason is AddressConflict, ReversePathFilter or empty.
	// +optional
	Reason string `json:"reason,omitempty"`

	// message explains reason.
	// +optional
	Message string `json:"message,omitempty"`

	// conflictingNodes lists other nodes answering for the IP.
	// +optional
	// +listType=atomic
	ConflictingNodes []string `json:"conflictingNodes,omitempty"`

	// conflicts lists IPs withheld because another host uses them.
	// +optional
	// +listType=map
	// +listMapKey=address
	Conflicts []AddressConflict `json:"conflicts,omitempty"`
}

// AddressConflict is an IP that another host on the L2 segment uses.
type AddressConflict struct {
	// address is the conflicting IP.
	// +required
	// +kubebuilder:validation:MaxLength=45
	Address string `json:"address"`

	// mac is the other host's MAC address.
	// +optional
	MAC string `json:"mac,omitempty"`
}

// InterfaceInfo is a network interface of a node.
type InterfaceInfo struct {
	// name is the name of the interface.
	// +optional
	Name string `json:"name,omitempty"`
}

// ServiceL2StatusList is a list of ServiceL2Status.
//
// +kubebuilder:object:root=true
type ServiceL2StatusList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of a list.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the objects.
	Items []ServiceL2Status `json:"items"`
}

// ServiceBGPStatus reports the peers that a node advertises a Service to. It is informational, and not written
// above speaker.bgpStatusLimit.
// ---
// It has no status subresource, like ServiceL2Status.
//
// +kubebuilder:object:root=true
// +kubebuilder:printcolumn:name="Node",type=string,JSONPath=`.status.node`
// +kubebuilder:printcolumn:name="Service Name",type=string,JSONPath=`.status.serviceName`
// +kubebuilder:printcolumn:name="Service Namespace",type=string,JSONPath=`.status.serviceNamespace`
// +kubebuilder:printcolumn:name="Peers",type=string,JSONPath=`.status.peers`,priority=1
type ServiceBGPStatus struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec is empty.
	// +optional
	Spec EmptySpec `json:"spec,omitzero"`

	// status is the observed state.
	// +optional
	Status ServiceBGPStatusStatus `json:"status,omitempty"`
}

// ServiceBGPStatusStatus names a Service, a node that advertises it, and the BGP peers.
type ServiceBGPStatusStatus struct {
	// node is the node that announces.
	// +optional
	Node string `json:"node,omitempty"`

	// serviceName is the name of the Service.
	// +optional
	ServiceName string `json:"serviceName,omitempty"`

	// serviceNamespace is the namespace of the Service.
	// +optional
	ServiceNamespace string `json:"serviceNamespace,omitempty"`

	// peers names BGPPeers. See BGPSession for their state.
	// +optional
	// +listType=atomic
	Peers []string `json:"peers,omitempty"`

	// message lists IPs that no session carries.
	// +optional
	Message string `json:"message,omitempty"`
}

// ServiceBGPStatusList is a list of ServiceBGPStatus.
//
// +kubebuilder:object:root=true
type ServiceBGPStatusList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of a list.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the objects.
	Items []ServiceBGPStatus `json:"items"`
}
