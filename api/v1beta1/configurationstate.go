// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// ConfigurationState reports the state of the controller or a speaker, identified by the
// metallb.io/component-type and metallb.io/node-name labels.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Result",type=string,JSONPath=`.status.result`
// +kubebuilder:printcolumn:name="ErrorSummary",type=string,JSONPath=`.status.errorSummary`
// +kubebuilder:printcolumn:name="Unreachable",type=string,JSONPath=`.status.unreachable`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Hung",type=string,JSONPath=`.status.hung`,priority=1
// +kubebuilder:printcolumn:name="KubeProxy",type=string,JSONPath=`.status.health.kubeProxy`,priority=1
// +kubebuilder:printcolumn:name="Unanswered",type=integer,JSONPath=`.status.health.unansweredCount`,priority=1
type ConfigurationState struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard metadata of an object.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// status is the state that the component reports.
	// +optional
	Status ConfigurationStateStatus `json:"status,omitempty"`
}

// ConfigurationResult is the result of validating the whole configuration.
// +kubebuilder:validation:Enum=Valid;Invalid;Unknown
type ConfigurationResult string

// Values of ConfigurationResult.
const (
	// ConfigurationValid: every object is used.
	ConfigurationValid ConfigurationResult = "Valid"
	// ConfigurationInvalid: at least one object is not used.
	ConfigurationInvalid ConfigurationResult = "Invalid"
	// ConfigurationUnknown: the configuration could not be read.
	ConfigurationUnknown ConfigurationResult = "Unknown"
)

// ConfigurationStateStatus is the validation result of a component and, for a speaker, the state of
// its node.
type ConfigurationStateStatus struct {
	// result is Valid, Invalid or Unknown.
	// +optional
	Result ConfigurationResult `json:"result,omitempty"`

	// errorSummary lists invalid objects and their errors.
	// +optional
	ErrorSummary string `json:"errorSummary,omitempty"`

	// conditions holds poolReconcilerValid (controller) or
	// configReconcilerValid (speaker).
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// unreachable lists monitored nodes whose heartbeats are missing: they are down, or the memberlist port is
	// blocked.
	// +optional
	// +listType=atomic
	Unreachable []string `json:"unreachable,omitempty"`

	// hung lists nodes where only the kernel responds.
	// +optional
	// +listType=atomic
	Hung []string `json:"hung,omitempty"`

	// arpOnly lists unreachable nodes that keep their VIPs only because they still answer ARP or NDP for them.
	// +optional
	// +listType=atomic
	ARPOnly []string `json:"arpOnly,omitempty"`

	// checksBlocked lists nodes that cannot be health checked: TCP ports 10256 and 10250 do not respond.
	// +optional
	// +listType=atomic
	ChecksBlocked []string `json:"checksBlocked,omitempty"`

	// unmonitoredInterfaces lists interfaces whose probes were never answered. Their VIPs would not fail over on
	// VLAN loss.
	// +optional
	// +listType=atomic
	UnmonitoredInterfaces []string `json:"unmonitoredInterfaces,omitempty"`

	// health reports failing health checks.
	// +optional
	Health *HealthStatus `json:"health,omitempty"`

	// waitingFor lists what has delayed an announcement for more than two seconds: ServiceRules, AnnounceDelay or
	// HealthCheckNodePort.
	// +optional
	// +listType=atomic
	WaitingFor []string `json:"waitingFor,omitempty"`

	// proxyingFor lists nodes for which this speaker proxies ARP and NDP.
	// +optional
	// +listType=atomic
	ProxyingFor []string `json:"proxyingFor,omitempty"`

	// failover reports L2 failover timing.
	// +optional
	Failover *FailoverStatus `json:"failover,omitempty"`

	// port is the memberlist port.
	// +optional
	Port int32 `json:"port,omitempty"`

	// bgpStatusLimit is set when exceeded, which disables ServiceBGPStatus objects.
	// +optional
	BGPStatusLimit *int32 `json:"bgpStatusLimit,omitempty"`

	// secretErrors maps the name of each missing or malformed BGP password Secret to what is wrong with it.
	// +optional
	SecretErrors map[string]string `json:"secretErrors,omitempty"`

	// interfaces lists usable L2 interfaces. Empty means none; absent means unknown.
	// +optional
	// +listType=atomic
	Interfaces []string `json:"interfaces,omitzero"`

	// externalIPs lists the ExternalIP addresses of the Node that are configured on one of its interfaces.
	// +optional
	// +listType=atomic
	ExternalIPs []string `json:"externalIPs,omitempty"`

	// subnets lists the CIDRs of the usable interfaces.
	// +optional
	// +listType=atomic
	Subnets []string `json:"subnets,omitempty"`

	// secondarySubnets lists subnets off the default route's interface.
	// +optional
	// +listType=atomic
	SecondarySubnets []string `json:"secondarySubnets,omitempty"`

	// strictRPFSubnets lists secondarySubnets where rp_filter=1 drops routed requests.
	// +optional
	// +listType=atomic
	StrictRPFSubnets []string `json:"strictRPFSubnets,omitempty"`

	// preferredPrefixes lists non-deprecated IPv6 prefixes, if a pool uses ipv6Prefix.
	// +optional
	// +listType=atomic
	PreferredPrefixes []string `json:"preferredPrefixes,omitempty"`

	// leases holds DHCP leases by pool.
	// +optional
	Leases map[string][]Lease `json:"leases,omitempty"`

	// dataPlane is kube-proxy, Netfilter (another proxy), Cilium, eBPF or Unknown. Cilium and eBPF disable
	// connection handoff and egress IPs.
	// +optional
	DataPlane string `json:"dataPlane,omitempty"`

	// drained means the node has released its VIPs and routes. Connections may remain.
	// +optional
	Drained bool `json:"drained,omitempty"`

	// rules is set with speaker.netAdmin.
	// +optional
	Rules *RulesStatus `json:"rules,omitempty"`

	// controlPlane is set on control-plane VIP candidates.
	// +optional
	ControlPlane *ControlPlaneStatus `json:"controlPlane,omitempty"`
}

// MaxUnansweredPorts is the most entries that HealthStatus.Unanswered has.
const MaxUnansweredPorts = 100

// FailoverStatus has the parts of a node's failover time.
type FailoverStatus struct {
	// deadInterval is the value of --failover-after.
	// +required
	DeadInterval metav1.Duration `json:"deadInterval"`

	// bonds lists bonds under the L2 interfaces.
	// +optional
	// +listType=atomic
	Bonds []BondStatus `json:"bonds,omitempty"`
}

// BondStatus describes a bond of a node.
type BondStatus struct {
	// name is the interface name.
	// +required
	Name string `json:"name"`

	// mode is the bonding mode.
	// +optional
	Mode string `json:"mode,omitempty"`

	// settings summarizes the mode and timers.
	// +required
	Settings string `json:"settings"`

	// recoveryTime overlaps with the dead interval.
	// +required
	RecoveryTime metav1.Duration `json:"recoveryTime"`

	// balancesLoad means several members are active, so this node waits recoveryTime before any takeover.
	// +optional
	BalancesLoad bool `json:"balancesLoad,omitempty"`

	// warning explains a bond that recovers too slowly.
	// +optional
	Warning string `json:"warning,omitempty"`
}

// HealthStatus is what the health checks have found wrong on one node.
type HealthStatus struct {
	// kubeProxy is Hung (unhealthy) or Down (exited), after ten seconds.
	// +optional
	KubeProxy string `json:"kubeProxy,omitempty"`

	// unanswered lists ports where most new TCP connections get no answer.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	Unanswered []UnansweredPort `json:"unanswered,omitempty"`

	// unansweredCount is the total, even if unanswered is truncated.
	// +optional
	UnansweredCount int32 `json:"unansweredCount,omitempty"`

	// forwardingOff lists forwarding sysctls that must be set to 1.
	// +optional
	// +listType=atomic
	ForwardingOff []string `json:"forwardingOff,omitempty"`

	// conntrackFull means nf_conntrack_max was reached. Only set with unanswered.
	// +optional
	ConntrackFull bool `json:"conntrackFull,omitempty"`
}

// UnansweredPort is a port of a VIP whose clients get no answer on one node.
type UnansweredPort struct {
	// service is namespace/name.
	Service string `json:"service"`

	// target is IP:port.
	Target string `json:"target"`
}

// RulesStatus is the state of the nftables and routing rules of one node.
type RulesStatus struct {
	// connections counts TCP connections remaining after a handoff. It lags up to ten seconds.
	// +optional
	Connections int32 `json:"connections"`

	// idle means no VIPs, routes or connections remain.
	// +optional
	Idle bool `json:"idle,omitempty"`

	// longestChain counts the nodes in this node's longest BGP handoff chain.
	// +optional
	LongestChain int32 `json:"longestChain,omitempty"`

	// nodesInOtherSubnets lists nodes that prevent BGP handoff by being in another subnet, one per affected VIP.
	// +optional
	// +listType=atomic
	NodesInOtherSubnets []string `json:"nodesInOtherSubnets,omitempty"`

	// limits lists handoff limits reached in the last ten minutes.
	// +optional
	// +listType=atomic
	Limits []HandoffLimit `json:"limits,omitempty"`

	// problem describes failing rules.
	// +optional
	Problem string `json:"problem,omitempty"`

	// unsupported lists features the kernel lacked at startup, per IP family.
	// +optional
	// +listType=atomic
	Unsupported []UnsupportedFeature `json:"unsupported,omitempty"`

	// egress lists Services whose local Pods use their egress IP.
	// +optional
	// +listType=atomic
	Egress []EgressStatus `json:"egress,omitempty"`

	// firewall describes interference from other software.
	// +optional
	// +listType=atomic
	Firewall []string `json:"firewall,omitempty"`

	// handoffBlocked means handoff packets are dropped; see firewall.
	// +optional
	HandoffBlocked bool `json:"handoffBlocked,omitempty"`
}

// HandoffLimit is a connection handoff limit that a node has reached.
type HandoffLimit struct {
	// limit is ChainLength, Subnets, Timeout or Rate.
	Limit string `json:"limit"`

	// problem describes the impact and fix.
	Problem string `json:"problem"`
}

// UnsupportedFeature is a feature that the kernel of a node lacks.
type UnsupportedFeature struct {
	// feature is ConnectionHandoff, PolicyRouting or Egress.
	Feature string `json:"feature"`

	// problem names the required kernel version or modules.
	Problem string `json:"problem"`
}

// EgressStatus is a Service whose Pods on one node use its LoadBalancer IP as their source IP.
type EgressStatus struct {
	// service is the Service, as namespace/name.
	Service string `json:"service"`

	// problem describes dropped connections.
	// +optional
	Problem string `json:"problem,omitempty"`
}

// ControlPlaneStatus is the state of the control-plane VIP on one node.
type ControlPlaneStatus struct {
	// addresses lists the control-plane VIPs.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=2
	Addresses []string `json:"addresses"`

	// serving means this node announces the VIPs.
	// +optional
	Serving bool `json:"serving,omitempty"`

	// apiServer is the /readyz result: Ready, Responding (not 200), NotResponding or NotListening.
	// +optional
	APIServer string `json:"apiServer,omitempty"`

	// unreachable lists control-plane hosts whose heartbeats are missing.
	// +optional
	// +listType=atomic
	Unreachable []string `json:"unreachable,omitempty"`

	// problem describes any error.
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
