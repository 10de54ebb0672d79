// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// BGPSession reports a node's session with a router.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Node",type=string,JSONPath=`.status.node`
// +kubebuilder:printcolumn:name="Peer",type=string,JSONPath=`.status.peer`
// +kubebuilder:printcolumn:name="State",type=string,JSONPath=`.status.state`
// +kubebuilder:printcolumn:name="Since",type=date,JSONPath=`.status.since`
// +kubebuilder:printcolumn:name="Prefixes",type=integer,JSONPath=`.status.prefixesSent`
// +kubebuilder:printcolumn:name="BFD",type=string,JSONPath=`.status.bfdState`
// +kubebuilder:printcolumn:name="Address",type=string,JSONPath=`.status.peerAddress`,priority=1
// +kubebuilder:printcolumn:name="Last Error",type=string,JSONPath=`.status.lastError`,priority=1
type BGPSession struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// status is the observed state.
	// +optional
	Status BGPSessionStatus `json:"status,omitempty"`
}

// SessionState is a state of RFC 4271, section 8.2.2.
// +kubebuilder:validation:Enum=Idle;Connect;Active;OpenSent;OpenConfirm;Established
type SessionState string

// SessionEstablished is the state of a session that is up.
const SessionEstablished SessionState = "Established"

// BFDState is a state of RFC 5880, section 4.1, or empty without BFD.
// +kubebuilder:validation:Enum="";AdminDown;Down;Init;Up
type BFDState string

// Connecting reports whether BFD has started, but is not up.
func (s BFDState) Connecting() bool { return s == "Down" || s == "Init" }

// BGPSessionStatus is the state of a session.
type BGPSessionStatus struct {
	// node is the name of the node.
	// +optional
	Node string `json:"node,omitempty"`

	// peer is the BGPPeer's name.
	// +optional
	Peer string `json:"peer,omitempty"`

	// gateway is the peer as ADDRESS%INTERFACE, with defaultGateways.
	// +optional
	Gateway string `json:"gateway,omitempty"`

	// peerAddress is the router's address.
	// +optional
	PeerAddress string `json:"peerAddress,omitempty"`

	// state is the state of the session.
	// +optional
	State SessionState `json:"state,omitempty"`

	// since is the last up or down transition.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`

	// lastError is why the session closed or failed.
	// +optional
	LastError string `json:"lastError,omitempty"`

	// prefixesSent counts advertised prefixes, to within 10% above speaker.bgpStatusLimit.
	// +optional
	PrefixesSent int32 `json:"prefixesSent"`

	// unsentFamilies lists families that were not negotiated or lack a next hop.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=IPv4;IPv6
	UnsentFamilies []string `json:"unsentFamilies,omitempty"`

	// waiting lists Services whose routes await kube-proxy.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	Waiting []string `json:"waiting,omitempty"`

	// bfdState is empty without BFD.
	// +optional
	BFDState BFDState `json:"bfdState,omitempty"`
}

// BGPSessionList is a list of BGPSession.
//
// +kubebuilder:object:root=true
type BGPSessionList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of a list.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the sessions.
	Items []BGPSession `json:"items"`
}
