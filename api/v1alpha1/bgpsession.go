// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// BGPSession reports the state of the BGP session between one node and one router. The node's speaker creates and
// updates it.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Node",type=string,JSONPath=`.status.node`
// +kubebuilder:printcolumn:name="Peer",type=string,JSONPath=`.status.peer`
// +kubebuilder:printcolumn:name="State",type=string,JSONPath=`.status.state`
// +kubebuilder:printcolumn:name="Since",type=date,JSONPath=`.status.since`
// +kubebuilder:printcolumn:name="Prefixes",type=integer,JSONPath=`.status.prefixesSent`
// +kubebuilder:printcolumn:name="Hold",type=string,JSONPath=`.status.holdTime`
// +kubebuilder:printcolumn:name="BFD",type=string,JSONPath=`.status.bfdState`
// +kubebuilder:printcolumn:name="Address",type=string,JSONPath=`.status.peerAddress`,priority=1
// +kubebuilder:printcolumn:name="Last Error",type=string,JSONPath=`.status.lastError`,priority=1
type BGPSession struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// status is the state of the session, as observed by the speaker.
	// +optional
	Status BGPSessionStatus `json:"status,omitempty"`
}

// SessionState is a state of the BGP finite state machine (RFC 4271, section 8.2.2).
// +kubebuilder:validation:Enum=Idle;Connect;Active;OpenSent;OpenConfirm;Established
type SessionState string

// SessionEstablished is the state of a session that is up.
const SessionEstablished SessionState = "Established"

// BFDState is the state of a BFD session (RFC 5880, section 4.1). It is empty if BFD is not used.
// +kubebuilder:validation:Enum="";AdminDown;Down;Init;Up
type BFDState string

// Connecting reports whether BFD has started, but is not up.
func (s BFDState) Connecting() bool { return s == "Down" || s == "Init" }

// BGPSessionStatus is the state of a session.
type BGPSessionStatus struct {
	// node is the name of the node at the local end of the session.
	// +optional
	Node string `json:"node,omitempty"`

	// peer is the name of the BGPPeer that configures the session.
	// +optional
	Peer string `json:"peer,omitempty"`

	// gateway is the default gateway that the node peers with, in the form ADDRESS%INTERFACE. It is set only if the
	// BGPPeer uses defaultGateways.
	// +optional
	Gateway string `json:"gateway,omitempty"`

	// peerAddress is the IP address of the router. It is empty until the address is known.
	// +optional
	PeerAddress string `json:"peerAddress,omitempty"`

	// state is the BGP state of the session, as defined in RFC 4271. The session is up if the state is Established.
	// +optional
	State SessionState `json:"state,omitempty"`

	// since is the time at which the session last came up or went down.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`

	// holdTime is the hold time in use: the lower of the node's proposal and the router's. 0s means that the hold
	// timer is disabled. It is set only while the session is established.
	// +optional
	HoldTime *metav1.Duration `json:"holdTime,omitempty"`

	// rejectedHoldTime is the default hold time if the router has rejected it, so that the node has proposed a longer
	// one. It is set only while the session is established.
	// +optional
	RejectedHoldTime *metav1.Duration `json:"rejectedHoldTime,omitempty"`

	// lastError describes the current problem with the session or, if there is none, why the session last closed or
	// failed to connect.
	// +optional
	LastError string `json:"lastError,omitempty"`

	// inUse is true while the speaker does not connect because another program or BGPPeer on the node has a session
	// with the router, or had one recently.
	// +optional
	InUse bool `json:"inUse,omitempty"`

	// prefixesSent is the number of prefixes advertised to the router. In clusters that exceed the
	// speaker.bgpStatusLimit chart value, it is updated only when it changes by more than 10%.
	// +optional
	PrefixesSent int32 `json:"prefixesSent"`

	// unsentFamilies lists the IP families whose routes cannot be sent on this session, because the router did not
	// negotiate the family or the node has no suitable next hop.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=IPv4;IPv6
	UnsentFamilies []string `json:"unsentFamilies,omitempty"`

	// gracefulRestartTime is how long the router keeps the node's routes while its speaker restarts. It is set only if
	// the session is up, and has negotiated graceful restart.
	// +optional
	GracefulRestartTime *metav1.Duration `json:"gracefulRestartTime,omitempty"`

	// waiting lists the Services, as namespace/name, whose routes are held back until kube-proxy can forward their
	// traffic on this node. At most 1000 are listed.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	Waiting []string `json:"waiting,omitempty"`

	// bfdState is the state of the BFD session with the router, as defined in RFC 5880. It is empty if BFD is not used.
	// +optional
	BFDState BFDState `json:"bfdState,omitempty"`
}

// BGPSessionList is a list of BGPSession.
//
// +kubebuilder:object:root=true
type BGPSessionList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the sessions.
	Items []BGPSession `json:"items"`
}
