// SPDX-License-Identifier: Apache-2.0

package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// BGPPeer configures the BGP sessions between the nodes and a router. This version is deprecated; use v1beta2, which
// has the same fields.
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
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec defines the router and the settings of the BGP sessions with it.
	// +required
	Spec BGPPeerSpec `json:"spec"`

	// status reports whether the peer's configuration is valid. BGPSession objects report the state of its sessions.
	// +optional
	Status ConfigurationStatus `json:"status,omitempty"`
}

// DynamicASN determines which AS numbers are accepted from a peer: only the local one (internal), or any other
// (external).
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
// +kubebuilder:validation:XValidation:rule="!(has(self.peerAddress) && size(self.peerAddress) > 0) || !(has(self.interface) && size(self.interface) > 0) || (isIP(self.peerAddress) && ip(self.peerAddress).family() == 6 && ip(self.peerAddress).isLinkLocalUnicast())",fieldPath=".interface",messageExpression="'interface ' + self.interface + ' and peerAddress ' + self.peerAddress + ' are mutually exclusive: remove one of them, or use an IPv6 link-local address without a zone, such as fe80::1'"
// +kubebuilder:validation:XValidation:rule="!(has(self.password) && size(self.password) > 0) || !(has(self.passwordSecret) && has(self.passwordSecret.name) && size(self.passwordSecret.name) > 0)",fieldPath=".passwordSecret",messageExpression="'passwordSecret ' + self.passwordSecret.name + ' and password are mutually exclusive: remove password'"
// +kubebuilder:validation:XValidation:rule="!(has(self.ebgpMultiHop) && self.ebgpMultiHop) || !(has(self.peerASN) && has(self.myASN) && self.peerASN == self.myASN)",fieldPath=".ebgpMultiHop",message="ebgpMultiHop true requires an eBGP peer, but peerASN is the same as myASN: remove ebgpMultiHop, or change peerASN"
// +kubebuilder:validation:XValidation:rule="!has(self.keepaliveTime) || !self.keepaliveTime.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$') || (has(self.holdTime) && !self.holdTime.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')) || duration(self.keepaliveTime) <= (has(self.holdTime) ? duration(self.holdTime) : duration('90s'))",fieldPath=".keepaliveTime",messageExpression="'keepaliveTime ' + self.keepaliveTime + ' is longer than holdTime ' + (has(self.holdTime) ? self.holdTime : '90s') + ': make it a third of holdTime, or remove it'"
type BGPPeerSpec struct {
	// myASN is the AS number of the local end of the session. It is required unless fromNode.myASN is set.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	MyASN uint32 `json:"myASN,omitempty"`

	// peerASN is the AS number that the router is expected to use. Exactly one of peerASN, dynamicASN and
	// fromNode.peerASN must be set.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	PeerASN uint32 `json:"peerASN,omitempty"`

	// dynamicASN accepts the router's AS number without specifying it in peerASN. With "internal", it must equal the
	// local AS number (iBGP). With "external", it must differ (eBGP).
	// +optional
	DynamicASN DynamicASN `json:"dynamicASN,omitempty"`

	// localASN is an AS number to present to this router in place of myASN, both when opening the session and in the AS
	// path. By default, myASN is used.
	// +optional
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	LocalASN uint32 `json:"localASN,omitempty"`

	// peerAddress is the IP address of the router. Exactly one of peerAddress, interface, defaultGateways and
	// fromNode.peerAddress must be set, except that an IPv6 link-local address needs interface too.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || isIP(self)",messageExpression="'peerAddress \"' + self + '\" is not an IP address: use a value such as 192.0.2.1 or 2001:db8::1, without a prefix length; for a link-local address, omit the zone and set interface too'"
	PeerAddress string `json:"peerAddress,omitempty"`

	// interface is the name of the node's network interface on which the router has an IPv6 link-local address. Without
	// peerAddress, the node discovers that address from Router Advertisements (unnumbered BGP).
	// +optional
	// +kubebuilder:validation:MaxLength=64
	Interface string `json:"interface,omitempty"`

	// defaultGateways makes each node peer with its own default gateways instead of a fixed peerAddress. An existing
	// session stays up if its default route is removed.
	// +optional
	DefaultGateways *DefaultGateways `json:"defaultGateways,omitempty"`

	// fromNode reads addresses and AS numbers from each node's labels or annotations, so that one BGPPeer can describe
	// a different session for each node or rack.
	// +optional
	FromNode *PeerFromNode `json:"fromNode,omitempty"`

	// sourceAddress is the local IP address from which the node connects to the router. By default, the kernel chooses
	// it.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || isIP(self)",messageExpression="'sourceAddress \"' + self + '\" is not an IP address: use a value such as 192.0.2.1 or 2001:db8::1'"
	SourceAddress string `json:"sourceAddress,omitempty"`

	// peerPort is the TCP port on which the router accepts BGP connections. Defaults to 179.
	// +optional
	// +kubebuilder:default=179
	// +kubebuilder:validation:Format=int32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=16384
	PeerPort uint16 `json:"peerPort,omitempty"`

	// holdTime is the BGP hold time proposed to the router: how long either side waits for a message before it closes
	// the session. It is a duration from 3s to 65535s, in whole seconds, or 0s to disable the timer. A session uses the
	// lower of this value and the router's. An edit that changes the result resets the session, on all nodes at once.
	// By default, a node proposes 9s, or 90s if the router rejects that, and itself waits 90s for a router that is
	// silent but reachable. If keepaliveTime is set, the default is 90s.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$') && (duration(self) == duration('0s') || (duration(self) >= duration('3s') && duration(self) < duration('65536s')))",messageExpression="'holdTime \"' + self + '\" is invalid: use 0s (never), or 3s to 65535s, such as 90s'"
	HoldTime *metav1.Duration `json:"holdTime,omitempty"`

	// keepaliveTime is the interval between BGP KEEPALIVE messages, as a duration such as 30s. It must not exceed
	// holdTime. Defaults to a third of the hold time, or to 1.5s with the default hold time of 9s.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')",messageExpression="'keepaliveTime \"' + self + '\" is not a duration: use a value such as 30s'"
	KeepaliveTime *metav1.Duration `json:"keepaliveTime,omitempty"`

	// connectTime is the interval between attempts to connect to the router. It is a duration from 1s to 65535s, in
	// whole seconds. By default, Herald retries with an exponential backoff of up to 20s.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$') && duration(self) >= duration('1s') && duration(self) <= duration('65535s') && duration(self).getMilliseconds() % 1000 == 0",messageExpression="'connectTime \"' + self + '\" is invalid: use whole seconds from 1s to 65535s, such as 10s'"
	ConnectTime *metav1.Duration `json:"connectTime,omitempty"`

	// routerID is the BGP identifier that the node sends to the router, written as an IPv4 address. Defaults to the
	// node's first IPv4 address or, if it has none, a hash of the node's name.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || (isIP(self) && ip(self).family() == 4)",messageExpression="'routerID \"' + self + '\" is not an IPv4 address: use a value such as 192.0.2.1, or remove routerID'"
	RouterID string `json:"routerID,omitempty"`

	// nodeSelectors selects the nodes that peer with the router. A node must match at least one selector. If empty, all
	// nodes are selected.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	NodeSelectors []LabelSelector `json:"nodeSelectors,omitempty"`

	// password is the password for TCP MD5 authentication (RFC 2385), in plain text. It cannot be combined with
	// passwordSecret. If neither is set, the session is not authenticated.
	// +optional
	// +kubebuilder:validation:MaxLength=1024
	Password string `json:"password,omitempty"`

	// passwordSecret refers to a Secret that contains the password for TCP MD5 authentication. The Secret must be in
	// Herald's namespace, be of type kubernetes.io/basic-auth, and have a "password" key. Trailing whitespace is
	// ignored, and an empty password disables authentication.
	// +optional
	PasswordSecret SecretReference `json:"passwordSecret,omitzero"`

	// bfdProfile is the name of the BFDProfile to use for the session. If empty, BFD is disabled.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	BFDProfile string `json:"bfdProfile,omitempty"`

	// enableGracefulRestart asks the router to keep a node's routes while its speaker restarts (RFC 4724). If unset,
	// graceful restart is enabled unless the peer has a bfdProfile. An edit that changes the result resets the session,
	// on all nodes at once.
	// +optional
	EnableGracefulRestart *bool `json:"enableGracefulRestart,omitempty"`

	// gracefulRestartTime is how long the router keeps a node's routes during a graceful restart. It must cover a
	// restart of the speaker, but can also apply when a node dies. It is a duration from 1s to 4095s, in whole seconds,
	// and a change applies to the next connection. Defaults to 30s, or to 120s if enableGracefulRestart is true.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$') && duration(self) >= duration('1s') && duration(self) <= duration('4095s') && duration(self).getMilliseconds() % 1000 == 0",messageExpression="'gracefulRestartTime \"' + self + '\" is invalid: use whole seconds from 1s to 4095s, such as 60s'"
	GracefulRestartTime *metav1.Duration `json:"gracefulRestartTime,omitempty"`

	// ebgpMultiHop allows an eBGP session with a router that is more than one hop away. It cannot be used if peerASN
	// equals myASN, and has no effect on other iBGP sessions.
	// Defaults to false.
	// +optional
	EBGPMultiHop bool `json:"ebgpMultiHop,omitempty"`

	// vrf is the name of the VRF device on the node to which the session is bound. If empty, the default VRF is used.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	VRF string `json:"vrf,omitempty"`

	// dualStackAddressFamily advertises both IPv4 and IPv6 routes on the session. Defaults to false, which advertises
	// only the family of the router's address. Unnumbered sessions always carry both families.
	// +optional
	// +kubebuilder:default=false
	DualStackAddressFamily bool `json:"dualStackAddressFamily,omitempty"`

	// disableMP is a deprecated MetalLB setting that has no effect. Use dualStackAddressFamily to choose the address
	// families. Defaults to false.
	// +optional
	// +kubebuilder:default=false
	DisableMP bool `json:"disableMP,omitempty"`
}

// DefaultGateways selects the default gateways in a node's main routing table to peer with.
type DefaultGateways struct {
	// within lists CIDRs, all of the same IP family. The node peers only with gateways inside one of them. Use
	// fe80::/64 for link-local gateways.
	// +required
	Within Networks `json:"within"`

	// interfaces limits peering to gateways on the named interfaces. If empty, all interfaces are allowed. It is
	// required for link-local gateways.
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
	// peerAddress specifies the node label or annotation that contains the router's IP address. It replaces
	// spec.peerAddress.
	// +optional
	PeerAddress *AddressFromNode `json:"peerAddress,omitempty"`

	// sourceAddress specifies the node label or annotation that contains the local IP address. It replaces
	// spec.sourceAddress.
	// +optional
	SourceAddress *AddressFromNode `json:"sourceAddress,omitempty"`

	// myASN specifies the node label or annotation that contains the local AS number. It replaces spec.myASN.
	// +optional
	MyASN *ASNFromNode `json:"myASN,omitempty"`

	// peerASN specifies the node label or annotation that contains the router's AS number. It replaces spec.peerASN.
	// +optional
	PeerASN *ASNFromNode `json:"peerASN,omitempty"`
}

// AddressFromNode is an address in a label or an annotation of a node.
type AddressFromNode struct {
	// key is the key of the node label or annotation that contains the address. An annotation is read only if the key
	// starts with heraldlb.io/, and takes precedence over a label. IPv6 addresses require an annotation, because label
	// values cannot contain colons.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	Key string `json:"key"`

	// within lists CIDRs, all of the same IP family. A node's value is rejected unless it is inside one of them.
	// +required
	Within Networks `json:"within"`
}

// ASNFromNode is an AS number in a label or an annotation of a node.
// +kubebuilder:validation:XValidation:rule="self.min <= self.max",fieldPath=".max",message="max is less than min: swap them"
type ASNFromNode struct {
	// key is the key of the node label or annotation that contains the AS number. An annotation is read only if the key
	// starts with heraldlb.io/, and takes precedence over a label.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	Key string `json:"key"`

	// min is the lowest AS number that a node may specify.
	// +required
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	Min uint32 `json:"min"`

	// max is the highest AS number that a node may specify.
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

	// namespace is the namespace of the Secret. Herald reads Secrets only from its own namespace, so this field can be
	// omitted.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Namespace string `json:"namespace,omitempty"`
}

// BGPPeerList is a list of BGPPeer.
//
// +kubebuilder:object:root=true
type BGPPeerList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the peers.
	Items []BGPPeer `json:"items"`
}
