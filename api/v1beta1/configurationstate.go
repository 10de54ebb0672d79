// SPDX-License-Identifier: Apache-2.0

package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ConfigurationState says whether one program (the controller, or the speaker
// of a node) could use the whole configuration. The labels
// metallb.io/component-type and metallb.io/node-name say which program.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Result",type=string,JSONPath=`.status.result`
// +kubebuilder:printcolumn:name="ErrorSummary",type=string,JSONPath=`.status.errorSummary`
// +kubebuilder:printcolumn:name="Unreachable",type=string,JSONPath=`.status.unreachable`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type ConfigurationState struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// status is what the program says.
	// +optional
	Status ConfigurationStateStatus `json:"status,omitempty"`
}

// ConfigurationResult is the judgement over the whole configuration.
// +kubebuilder:validation:Enum=Valid;Invalid;Unknown
type ConfigurationResult string

// The judgements.
const (
	// ConfigurationValid: every object is used.
	ConfigurationValid ConfigurationResult = "Valid"
	// ConfigurationInvalid: at least one object is not used.
	ConfigurationInvalid ConfigurationResult = "Invalid"
	// ConfigurationUnknown: the configuration could not be read.
	ConfigurationUnknown ConfigurationResult = "Unknown"
)

// ConfigurationStateStatus is the judgement and its reasons.
type ConfigurationStateStatus struct {
	// result is Valid, Invalid (some object is not used) or Unknown.
	// +optional
	Result ConfigurationResult `json:"result,omitempty"`

	// errorSummary holds what is wrong with which object; empty if Valid.
	// +optional
	ErrorSummary string `json:"errorSummary,omitempty"`

	// conditions holds poolReconcilerValid (controller) or
	// configReconcilerValid (speaker).
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// unreachable are the nodes whose speakers this speaker does not hear, sorted.
	// They are dead, or packets to the memberlist port (--ml-bindport, TCP and UDP)
	// do not get through. In a large cluster, each speaker looks after 16 nodes.
	// +optional
	// +listType=atomic
	Unreachable []string `json:"unreachable,omitempty"`

	// standingIn are the nodes whose speakers are away, and for whose addresses this
	// speaker answers with the MAC address of that node, sorted.
	// +optional
	// +listType=atomic
	ProxyingFor []string `json:"standingIn,omitempty"`

	// port is the memberlist port of this speaker.
	// +optional
	Port int32 `json:"port,omitempty"`

	// bgpStatusLimit is set if this speaker writes no ServiceBGPStatus objects:
	// nodes times Services with BGP are more than this limit.
	// +optional
	BGPStatusLimit *int32 `json:"bgpStatusLimit,omitempty"`

	// interfaces are the network interfaces on which this speaker can answer,
	// sorted. An empty list means none; no list means that it is not known.
	// +optional
	// +listType=atomic
	Interfaces []string `json:"interfaces,omitzero"`

	// networks are the networks of these interfaces, sorted.
	// +optional
	// +listType=atomic
	Subnets []string `json:"networks,omitempty"`

	// sideNetworks are those of networks whose interface does not have the default
	// route, while another one does.
	// +optional
	// +listType=atomic
	SecondarySubnets []string `json:"sideNetworks,omitempty"`

	// strictNetworks are those of sideNetworks whose interface has rp_filter=1, and so
	// drops requests that come through a router.
	// +optional
	// +listType=atomic
	StrictRPFSubnets []string `json:"strictNetworks,omitempty"`

	// preferredPrefixes are the IPv6 prefixes among networks that routers prefer,
	// sorted. They are only reported while a pool follows a prefix.
	// +optional
	// +listType=atomic
	PreferredPrefixes []string `json:"preferredPrefixes,omitempty"`

	// leases are those that this speaker has asked a DHCP server for, by the name
	// of their pool.
	// +optional
	Leases map[string][]Lease `json:"leases,omitempty"`

	// rules is set if this speaker may set rules in the kernel (speaker.netAdmin).
	// +optional
	Rules *RulesStatus `json:"rules,omitempty"`

	// controlPlane is set if this node takes part in serving the address of the control plane.
	// +optional
	ControlPlane *ControlPlaneStatus `json:"controlPlane,omitempty"`
}

// RulesStatus is what the rules of one node do.
type RulesStatus struct {
	// connections is the number of TCP connections that this node still serves for
	// addresses that have left it. It may be ten seconds old.
	// +optional
	Connections int32 `json:"connections"`

	// idle means that this node has no address, and no such connections.
	// +optional
	Idle bool `json:"idle,omitempty"`

	// problem says which rules do not work, and how to mend that.
	// +optional
	Problem string `json:"problem,omitempty"`
}

// ControlPlaneStatus is what one node does for the address of the control plane.
type ControlPlaneStatus struct {
	// addresses are those of the control plane. No pool gives them out.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=2
	Addresses []string `json:"addresses"`

	// serves means that this node answers ARP and NDP for the addresses, or wants
	// routers to send it their clients.
	// +optional
	Serving bool `json:"serves,omitempty"`

	// apiServer is how the API server of this node answers /readyz: Ready, Answering
	// (with anything but 200), Silent or NotListening.
	// +optional
	APIServer string `json:"apiServer,omitempty"`

	// unheard are the host names of the other nodes that this one no longer hears.
	// +optional
	// +listType=atomic
	Unreachable []string `json:"unheard,omitempty"`

	// problem says what is wrong on this node, and how to mend it.
	// +optional
	Problem string `json:"problem,omitempty"`
}

// ConfigurationStateList is a list of ConfigurationState.
//
// +kubebuilder:object:root=true
type ConfigurationStateList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of a list.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the objects.
	Items []ConfigurationState `json:"items"`
}
