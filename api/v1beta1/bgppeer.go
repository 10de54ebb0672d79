// SPDX-License-Identifier: Apache-2.0

package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// BGPPeer is a router that nodes peer with. It is stored as v1beta2, which has the same fields.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:deprecatedversion:warning="metallb.io/v1beta1 BGPPeer is deprecated, write it as metallb.io/v1beta2: the fields are the same"
// +kubebuilder:printcolumn:name="Address",type=string,JSONPath=`.spec.peerAddress`
// +kubebuilder:printcolumn:name="ASN",type=string,JSONPath=`.spec.peerASN`
// +kubebuilder:printcolumn:name="BFD Profile",type=string,JSONPath=`.spec.bfdProfile`
// +kubebuilder:printcolumn:name="Multi Hops",type=string,JSONPath=`.spec.ebgpMultiHop`
// +kubebuilder:printcolumn:name="Valid",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].reason`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Valid")].message`,priority=1
type BGPPeer struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired state.
	// +required
	Spec BGPPeerSpec `json:"spec"`

	// status is the observed state.
	// +optional
	Status ConfigurationStatus `json:"status,omitempty"`
}

// DynamicASN says what AS number to accept from a peer: internal is only the
// local one, external is any but the local one.
// +kubebuilder:validation:Enum=internal;external
type DynamicASN string

// BGPPeerSpec holds the settings of the BGP session. Both versions of BGPPeer
// use it.
//
// +kubebuilder:validation:XValidation:rule="has(self.myASN) || (has(self.fromNode) && has(self.fromNode.myASN))",fieldPath=".myASN",reason="FieldValueRequired",message="set myASN to the local ASN, or set fromNode.myASN"
// +kubebuilder:validation:XValidation:rule="!(has(self.fromNode) && has(self.fromNode.myASN)) || !(has(self.myASN) || (has(self.localASN) && self.localASN != 0))",fieldPath=".fromNode.myASN",message="fromNode.myASN cannot be combined with myASN and localASN: remove them"
// +kubebuilder:validation:XValidation:rule="!(has(self.fromNode) && has(self.fromNode.peerASN)) || !((has(self.peerASN) && self.peerASN != 0) || has(self.dynamicASN))",fieldPath=".fromNode.peerASN",message="fromNode.peerASN cannot be combined with peerASN and dynamicASN: remove them"
// +kubebuilder:validation:XValidation:rule="!(has(self.fromNode) && has(self.fromNode.sourceAddress)) || !(has(self.sourceAddress) && size(self.sourceAddress) > 0)",fieldPath=".fromNode.sourceAddress",message="fromNode.sourceAddress cannot be combined with sourceAddress: remove one of them"
// +kubebuilder:validation:XValidation:rule="!(has(self.fromNode) && has(self.fromNode.peerAddress)) || !((has(self.peerAddress) && size(self.peerAddress) > 0) || (has(self.interface) && size(self.interface) > 0) || has(self.defaultGateways))",fieldPath=".fromNode.peerAddress",message="fromNode.peerAddress cannot be combined with peerAddress, interface and defaultGateways: remove them"
// +kubebuilder:validation:XValidation:rule="!has(self.defaultGateways) || !((has(self.peerAddress) && size(self.peerAddress) > 0) || (has(self.interface) && size(self.interface) > 0) || (has(self.vrf) && size(self.vrf) > 0))",fieldPath=".defaultGateways",message="defaultGateways cannot be combined with peerAddress, interface and vrf: remove them"
// +kubebuilder:validation:XValidation:rule="(has(self.peerASN) && self.peerASN != 0) || has(self.dynamicASN) || (has(self.fromNode) && has(self.fromNode.peerASN))",message="neither peerASN nor dynamicASN is set: set peerASN to the router's ASN, or dynamicASN to internal or external"
// +kubebuilder:validation:XValidation:rule="!(has(self.peerASN) && self.peerASN != 0) || !has(self.dynamicASN)",fieldPath=".dynamicASN",messageExpression="'dynamicASN ' + self.dynamicASN + ' and peerASN are mutually exclusive: remove one of them'"
// +kubebuilder:validation:XValidation:rule="(has(self.peerAddress) && size(self.peerAddress) > 0) || (has(self.interface) && size(self.interface) > 0) || has(self.defaultGateways) || (has(self.fromNode) && has(self.fromNode.peerAddress))",message="neither peerAddress nor interface is set: set peerAddress to the router's IP, or use interface, defaultGateways or fromNode.peerAddress"
// +kubebuilder:validation:XValidation:rule="!(has(self.peerAddress) && size(self.peerAddress) > 0) || !(has(self.interface) && size(self.interface) > 0)",fieldPath=".interface",messageExpression="'interface ' + self.interface + ' and peerAddress ' + self.peerAddress + ' are mutually exclusive: remove one of them'"
// +kubebuilder:validation:XValidation:rule="!(has(self.password) && size(self.password) > 0) || !(has(self.passwordSecret) && has(self.passwordSecret.name) && size(self.passwordSecret.name) > 0)",fieldPath=".passwordSecret",messageExpression="'passwordSecret ' + self.passwordSecret.name + ' and password are mutually exclusive: remove password'"
// +kubebuilder:validation:XValidation:rule="!(has(self.ebgpMultiHop) && self.ebgpMultiHop) || !((has(self.peerASN) && has(self.myASN) && self.peerASN == self.myASN) || (has(self.dynamicASN) && self.dynamicASN == 'internal'))",fieldPath=".ebgpMultiHop",message="ebgpMultiHop true requires an eBGP peer, but peerASN is the same as myASN (or dynamicASN is internal): remove ebgpMultiHop, or change peerASN"
// +kubebuilder:validation:XValidation:rule="!has(self.keepaliveTime) || !self.keepaliveTime.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$') || (has(self.holdTime) && !self.holdTime.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')) || duration(self.keepaliveTime) <= (has(self.holdTime) ? duration(self.holdTime) : duration('90s'))",fieldPath=".keepaliveTime",messageExpression="'keepaliveTime ' + self.keepaliveTime + ' is longer than holdTime ' + (has(self.holdTime) ? self.holdTime : '90s') + ': make it a third of holdTime, or remove it'"
type BGPPeerSpec struct {
	// myASN is the local ASN. Required unless fromNode.myASN is set.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	MyASN uint32 `json:"myASN,omitempty"`

	// peerASN is the router's ASN. Alternatives: dynamicASN, fromNode.peerASN.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	PeerASN uint32 `json:"peerASN,omitempty"`

	// dynamicASN accepts myASN (internal) or any other ASN (external).
	// +optional
	DynamicASN DynamicASN `json:"dynamicASN,omitempty"`

	// localASN replaces myASN, including in the AS path.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	LocalASN uint32 `json:"localASN,omitempty"`

	// peerAddress is the router's IP. Alternatives: interface, defaultGateways, fromNode.peerAddress.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || isIP(self)",messageExpression="'peerAddress \"' + self + '\" is not an IP address: use a value such as 192.0.2.1 or 2001:db8::1, without a prefix length; for a link-local address use interface'"
	PeerAddress string `json:"peerAddress,omitempty"`

	// interface is the node's interface for unnumbered BGP.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	Interface string `json:"interface,omitempty"`

	// defaultGateways peers with each default gateway. Sessions outlive the default route.
	// +optional
	DefaultGateways *DefaultGateways `json:"defaultGateways,omitempty"`

	// fromNode reads settings from node labels or annotations.
	// +optional
	FromNode *PeerFromNode `json:"fromNode,omitempty"`

	// sourceAddress is the local IP.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || isIP(self)",messageExpression="'sourceAddress \"' + self + '\" is not an IP address: use a value such as 192.0.2.1 or 2001:db8::1'"
	SourceAddress string `json:"sourceAddress,omitempty"`

	// peerPort is the router's TCP port.
	// +optional
	// +kubebuilder:default=179
	// +kubebuilder:validation:Format=int32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=16384
	PeerPort uint16 `json:"peerPort,omitempty"`

	// holdTime is 0s (disabled) or at least 3s, in whole seconds. Defaults to 90s.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$') && (duration(self) == duration('0s') || (duration(self) >= duration('3s') && duration(self) < duration('65536s')))",messageExpression="'holdTime \"' + self + '\" is invalid: use 0s (never), or 3s to 65535s, such as 90s'"
	HoldTime *metav1.Duration `json:"holdTime,omitempty"`

	// keepaliveTime is at most holdTime. Defaults to a third of it.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')",messageExpression="'keepaliveTime \"' + self + '\" is not a duration: use a value such as 30s'"
	KeepaliveTime *metav1.Duration `json:"keepaliveTime,omitempty"`

	// connectTime is the connect retry interval: 1s to 65535s, in whole seconds.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$') && duration(self) >= duration('1s') && duration(self) <= duration('65535s') && duration(self).getMilliseconds() % 1000 == 0",messageExpression="'connectTime \"' + self + '\" is invalid: use whole seconds from 1s to 65535s, such as 10s'"
	ConnectTime *metav1.Duration `json:"connectTime,omitempty"`

	// routerID is an IPv4 address. Defaults to the node's first, or a hash of its name.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || (isIP(self) && ip(self).family() == 4)",messageExpression="'routerID \"' + self + '\" is not an IPv4 address: use a value such as 192.0.2.1, or remove routerID'"
	RouterID string `json:"routerID,omitempty"`

	// nodeSelectors selects nodes matching any selector. Empty means all.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	NodeSelectors []LabelSelector `json:"nodeSelectors,omitempty"`

	// password is the TCP MD5 password. Incompatible with passwordSecret.
	// +optional
	// +kubebuilder:validation:MaxLength=1024
	Password string `json:"password,omitempty"`

	// passwordSecret names a kubernetes.io/basic-auth Secret with a "password" key.
	// +optional
	PasswordSecret SecretReference `json:"passwordSecret,omitzero"`

	// bfdProfile names a BFDProfile. Empty disables BFD.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	BFDProfile string `json:"bfdProfile,omitempty"`

	// enableGracefulRestart keeps routes during speaker restarts (RFC 4724). Immutable.
	// +optional
	// +kubebuilder:default=false
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",messageExpression="(oldSelf ? 'enableGracefulRestart cannot change from true to false, since' : 'enableGracefulRestart cannot change from false to true, since') + ' it is negotiated when the session opens: delete and recreate the BGPPeer'"
	EnableGracefulRestart bool `json:"enableGracefulRestart,omitempty"`

	// ebgpMultiHop allows an eBGP peer that is not directly connected.
	// +optional
	EBGPMultiHop bool `json:"ebgpMultiHop,omitempty"`

	// vrf is the VRF device.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	VRF string `json:"vrf,omitempty"`

	// dualStackAddressFamily advertises both IP families, not only peerAddress's.
	// +optional
	// +kubebuilder:default=false
	DualStackAddressFamily bool `json:"dualStackAddressFamily,omitempty"`

	// disableMP has no effect any more.
	// +optional
	// +kubebuilder:default=false
	DisableMP bool `json:"disableMP,omitempty"`
}

// DefaultGateways selects the default gateways in a node's main routing table to peer with.
type DefaultGateways struct {
	// within lists allowed CIDRs of one family; fe80::/64 for link-local gateways.
	// +required
	Within Networks `json:"within"`

	// interfaces lists the uplinks. Empty means all. Required for link-local gateways.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=15
	Interfaces []string `json:"interfaces,omitempty"`
}

// Networks is a list of CIDRs of one IP family.
// +listType=atomic
// +kubebuilder:validation:MinItems=1
// +kubebuilder:validation:MaxItems=64
// +kubebuilder:validation:items:MaxLength=64
// +kubebuilder:validation:items:XValidation:rule="isCIDR(self)",messageExpression="'within: \"' + self + '\" is not a CIDR: use a value such as 10.0.0.0/16 or 2001:db8::/48'"
// +kubebuilder:validation:XValidation:rule="self.all(n, n.contains(':')) || self.all(n, !n.contains(':'))",message="within has IPv4 and IPv6 subnets: use one family, and dualStackAddressFamily or a second BGPPeer for the other one"
type Networks []string

// PeerFromNode names the labels or annotations of a node that provide values for fields of the
// BGPPeer. A kubelet can label its own node, so each value is restricted to a range.
type PeerFromNode struct {
	// peerAddress is the address of the router.
	// +optional
	PeerAddress *AddressFromNode `json:"peerAddress,omitempty"`

	// sourceAddress is the local IP.
	// +optional
	SourceAddress *AddressFromNode `json:"sourceAddress,omitempty"`

	// myASN is the local ASN.
	// +optional
	MyASN *ASNFromNode `json:"myASN,omitempty"`

	// peerASN is the router's ASN.
	// +optional
	PeerASN *ASNFromNode `json:"peerASN,omitempty"`
}

// AddressFromNode is an address in a label or an annotation of a node.
type AddressFromNode struct {
	// key names a label, or a heraldlb.io/ annotation, which takes precedence. IPv6 requires an annotation.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	Key string `json:"key"`

	// within lists allowed CIDRs of one family.
	// +required
	Within Networks `json:"within"`
}

// ASNFromNode is an AS number in a label or an annotation of a node.
// +kubebuilder:validation:XValidation:rule="self.min <= self.max",fieldPath=".max",message="max is less than min: swap them"
type ASNFromNode struct {
	// key names a label, or a heraldlb.io/ annotation, which takes precedence.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	Key string `json:"key"`

	// min is the lowest allowed ASN.
	// +required
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	Min uint32 `json:"min"`

	// max is the highest allowed ASN.
	// +required
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	Max uint32 `json:"max"`
}

// SecretReference names a Secret.
// +structType=atomic
type SecretReference struct {
	// name is the name of the Secret.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`

	// namespace must be Herald's namespace.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Namespace string `json:"namespace,omitempty"`
}

// BGPPeerList is a list of BGPPeer.
//
// +kubebuilder:object:root=true
type BGPPeerList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of a list.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the peers.
	Items []BGPPeer `json:"items"`
}
