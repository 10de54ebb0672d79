// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// ServiceL2Status reports that a node announces a Service with ARP or NDP, or why the elected node cannot. The node's
// speaker creates and updates it.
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
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec is always empty, because this kind only reports status.
	// +optional
	Spec EmptySpec `json:"spec,omitzero"`

	// status identifies the Service, and the node and interfaces that announce it.
	// +optional
	Status ServiceL2StatusStatus `json:"status,omitempty"`
}

// EmptySpec is the spec of a kind that has only a status.
type EmptySpec struct{}

// ServiceL2StatusStatus names a Service and the node that announces it with ARP and NDP.
type ServiceL2StatusStatus struct {
	// node is the name of the node that was elected to announce the Service.
	// +optional
	Node string `json:"node,omitempty"`

	// serviceName is the name of the Service.
	// +optional
	ServiceName string `json:"serviceName,omitempty"`

	// serviceNamespace is the namespace of the Service.
	// +optional
	ServiceNamespace string `json:"serviceNamespace,omitempty"`

	// address is the IP address that this object describes. It is set only if the Service's IPs are announced
	// separately, possibly by different nodes. If empty, the object describes all of them.
	// +optional
	// +kubebuilder:validation:MaxLength=45
	Address string `json:"address,omitempty"`

	// interfaces lists the network interfaces on which the node answers ARP and NDP requests for the Service. If it is
	// empty, the node does not announce the Service, and reason explains why.
	// +optional
	// +listType=atomic
	Interfaces []InterfaceInfo `json:"interfaces,omitempty"`

	// reason identifies a problem with the announcement: AddressConflict if another host uses the IP, or
	// ReversePathFilter if rp_filter drops the clients' requests. It is empty if there is no known problem.
	// +optional
	Reason string `json:"reason,omitempty"`

	// message is a human-readable description of the problem and how to fix it. It is set together with reason.
	// +optional
	Message string `json:"message,omitempty"`

	// conflictingNodes lists the other nodes in the cluster that also answer ARP or NDP requests for the IP.
	// +optional
	// +listType=atomic
	ConflictingNodes []string `json:"conflictingNodes,omitempty"`

	// conflicts lists the Service's IPs that the node does not announce because another host uses them.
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
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the objects.
	Items []ServiceL2Status `json:"items"`
}

// ServiceBGPStatus reports the BGP peers to which a node advertises a Service. The node's speaker creates it for
// information only, unless the number of nodes times the number of BGP Services exceeds the speaker.bgpStatusLimit
// chart value.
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
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// spec is always empty, because this kind only reports status.
	// +optional
	Spec EmptySpec `json:"spec,omitzero"`

	// status identifies the Service, the node that advertises it, and the peers.
	// +optional
	Status ServiceBGPStatusStatus `json:"status,omitempty"`
}

// ServiceBGPStatusStatus names a Service, a node that advertises it, and the BGP peers.
type ServiceBGPStatusStatus struct {
	// node is the name of the node that advertises the Service.
	// +optional
	Node string `json:"node,omitempty"`

	// serviceName is the name of the Service.
	// +optional
	ServiceName string `json:"serviceName,omitempty"`

	// serviceNamespace is the namespace of the Service.
	// +optional
	ServiceNamespace string `json:"serviceNamespace,omitempty"`

	// peers lists the names of the BGPPeers to which the node is configured to advertise the Service. BGPSession
	// objects report whether those sessions are up.
	// +optional
	// +listType=atomic
	Peers []string `json:"peers,omitempty"`

	// message identifies the Service's IPs that are not advertised because no BGP session carries their IP family. It
	// is empty if there are none.
	// +optional
	Message string `json:"message,omitempty"`
}

// ServiceBGPStatusList is a list of ServiceBGPStatus.
//
// +kubebuilder:object:root=true
type ServiceBGPStatusList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the objects.
	Items []ServiceBGPStatus `json:"items"`
}
