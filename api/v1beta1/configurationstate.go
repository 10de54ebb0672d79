// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// ConfigurationState reports whether the controller or a speaker has accepted the configuration. A speaker also reports
// the state of its node. Herald creates these objects, and the metallb.io/component-type and metallb.io/node-name
// labels identify the component.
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
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// DecodeErrors is set by Herald's client. It is not part of the API.
	api.DecodeErrors `json:"-"`

	// status is the state that the component reports. The controller sets only result, errorSummary and conditions.
	// +optional
	Status ConfigurationStateStatus `json:"status,omitempty"`
}

// ConfigurationResult is the result of validating the whole configuration.
// +kubebuilder:validation:Enum=Valid;Invalid;Unknown
type ConfigurationResult string

// Values of ConfigurationResult.
const (
	// ConfigurationValid means that all configuration objects are valid.
	ConfigurationValid ConfigurationResult = "Valid"
	// ConfigurationInvalid means that at least one configuration object is invalid.
	ConfigurationInvalid ConfigurationResult = "Invalid"
	// ConfigurationUnknown means that the configuration could not be read.
	ConfigurationUnknown ConfigurationResult = "Unknown"
)

// ConfigurationStateStatus is the validation result of a component and, for a speaker, the state of
// its node.
type ConfigurationStateStatus struct {
	// result is the result of validating the configuration: Valid, Invalid if at least one object is invalid, or
	// Unknown if the configuration could not be read.
	// +optional
	Result ConfigurationResult `json:"result,omitempty"`

	// errorSummary describes the invalid objects and their errors. It is empty if the result is Valid.
	// +optional
	ErrorSummary string `json:"errorSummary,omitempty"`

	// conditions reports the validation result as a condition, of type poolReconcilerValid for the controller and
	// configReconcilerValid for a speaker.
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// unreachable lists the nodes whose speakers this speaker cannot reach, either because they are down or because the
	// memberlist port is blocked. In a large cluster, each speaker reports on only some of the others.
	// +optional
	// +listType=atomic
	Unreachable []string `json:"unreachable,omitempty"`

	// hung lists the nodes that this speaker considers hung: their kernel responds, but their speaker, kubelet and
	// kube-proxy do not.
	// +optional
	// +listType=atomic
	Hung []string `json:"hung,omitempty"`

	// arpOnly lists unreachable nodes that keep their VIPs only because they still answer ARP or NDP for them.
	// +optional
	// +listType=atomic
	ARPOnly []string `json:"arpOnly,omitempty"`

	// checksBlocked lists the nodes on which this speaker cannot run health checks, because neither kube-proxy (TCP
	// port 10256) nor the kubelet (TCP port 10250) is reachable.
	// +optional
	// +listType=atomic
	ChecksBlocked []string `json:"checksBlocked,omitempty"`

	// unmonitoredInterfaces lists the interfaces on which this node announces VIPs, but has never received a reply to
	// its link probes. If such an interface loses connectivity while its link stays up, for example because a VLAN is
	// removed from the switch, its VIPs do not fail over.
	// +optional
	// +listType=atomic
	UnmonitoredInterfaces []string `json:"unmonitoredInterfaces,omitempty"`

	// health describes the problems that health checks have found on this node. It is omitted if there are none, or if
	// health checks are disabled.
	// +optional
	Health *HealthStatus `json:"health,omitempty"`

	// waitingFor lists what has been delaying an announcement for more than two seconds: ServiceRules (kube-proxy has
	// not programmed the node yet), AnnounceDelay (speaker.announceDelay has not elapsed), or HealthCheckNodePort
	// (kube-proxy does not report a local endpoint yet).
	// +optional
	// +listType=atomic
	WaitingFor []string `json:"waitingFor,omitempty"`

	// proxyingFor lists the nodes on whose behalf this speaker answers ARP and NDP requests, because their speakers are
	// down while the nodes still serve traffic.
	// +optional
	// +listType=atomic
	ProxyingFor []string `json:"proxyingFor,omitempty"`

	// failover contains the settings that determine how soon this node's L2 VIPs move to another node after a failure.
	// +optional
	Failover *FailoverStatus `json:"failover,omitempty"`

	// port is the TCP and UDP port on which this speaker listens for other speakers (the memberlist port).
	// +optional
	Port int32 `json:"port,omitempty"`

	// lostIP is the IP address on which this speaker listens for other speakers, if the node no longer has it.
	// +optional
	LostIP string `json:"lostIP,omitempty"`

	// saveError is why this speaker cannot save its plan, which it needs to restart without the API server.
	// +optional
	SaveError string `json:"saveError,omitempty"`

	// bgpStatusLimit is the configured maximum number of ServiceBGPStatus objects in the cluster (the
	// speaker.bgpStatusLimit chart value). It is set only while the speaker has stopped writing those objects, because
	// the number of nodes times the number of BGP Services has exceeded the limit.
	// +optional
	BGPStatusLimit *int32 `json:"bgpStatusLimit,omitempty"`

	// secretErrors maps the name of each unusable BGP password Secret to what is wrong with it.
	// +optional
	SecretErrors map[string]string `json:"secretErrors,omitempty"`

	// interfaces lists the network interfaces on which this node can answer ARP and NDP requests. An empty list means
	// that there are none. The field is omitted if the speaker has not reported them.
	// +optional
	// +listType=atomic
	Interfaces []string `json:"interfaces,omitzero"`

	// nodeIPs lists the InternalIP and ExternalIP addresses of the Node that are configured on one of its interfaces.
	// +optional
	// +listType=atomic
	NodeIPs []string `json:"nodeIPs,omitempty"`

	// subnets lists the subnets, as CIDRs, of the interfaces on which this node can answer ARP and NDP requests.
	// +optional
	// +listType=atomic
	Subnets []string `json:"subnets,omitempty"`

	// downSubnets maps each subnet of an interface that has lost its link or its connectivity to that interface.
	// +optional
	DownSubnets map[string]string `json:"downSubnets,omitempty"`

	// secondarySubnets lists the subnets whose interface has no default route. Without policy routing, replies from a
	// VIP in such a subnet to a remote client leave through a different interface.
	// +optional
	// +listType=atomic
	SecondarySubnets []string `json:"secondarySubnets,omitempty"`

	// strictRPFSubnets lists the IPv4 subnets in secondarySubnets whose interface uses strict reverse path filtering
	// (rp_filter=1), which drops requests from remote clients.
	// +optional
	// +listType=atomic
	StrictRPFSubnets []string `json:"strictRPFSubnets,omitempty"`

	// preferredPrefixes lists the IPv6 prefixes in which this node has an address that is not deprecated. It is set
	// only if an IPAddressPool uses ipv6Prefix.
	// +optional
	// +listType=atomic
	PreferredPrefixes []string `json:"preferredPrefixes,omitempty"`

	// leases contains the DHCP leases that this speaker has requested, keyed by the name of the IPAddressPool.
	// +optional
	Leases map[string][]Lease `json:"leases,omitempty"`

	// dataPlane is the component that forwards Service traffic on this node: kube-proxy, Netfilter (another proxy that
	// uses netfilter or IPVS), Cilium, eBPF (another eBPF data plane), or Unknown. Connection handoff and egress IPs
	// are unavailable with Cilium and eBPF.
	// +optional
	DataPlane string `json:"dataPlane,omitempty"`

	// drained is true once a node with the heraldlb.io/drain annotation has released the VIPs and withdrawn the routes
	// of all Services. It may still be serving existing connections.
	// +optional
	Drained bool `json:"drained,omitempty"`

	// rules is the state of the nftables and routing rules that implement connection handoff, policy routing and egress
	// IPs on this node. It is set only if the speaker.netAdmin chart value is true.
	// +optional
	Rules *RulesStatus `json:"rules,omitempty"`

	// controlPlane is the state of the control-plane VIP on this node. It is set only on nodes that run "speaker vip".
	// +optional
	ControlPlane *ControlPlaneStatus `json:"controlPlane,omitempty"`
}

// MaxUnansweredPorts is the maximum length of HealthStatus.Unanswered.
const MaxUnansweredPorts = 100

// FailoverStatus contains the settings that determine a node's failover time.
type FailoverStatus struct {
	// deadInterval is how long a node may be silent before its VIPs move, as a duration such as 2s. It is the value of
	// the speaker.failoverAfter chart value.
	// +required
	DeadInterval metav1.Duration `json:"deadInterval"`

	// bonds lists the Linux bonds that carry the traffic of this node's L2 interfaces.
	// +optional
	// +listType=atomic
	Bonds []BondStatus `json:"bonds,omitempty"`
}

// BondStatus describes a bond of a node.
type BondStatus struct {
	// name is the name of the bond interface, such as bond0.
	// +required
	Name string `json:"name"`

	// mode is the bonding mode, such as active-backup or 802.3ad.
	// +optional
	Mode string `json:"mode,omitempty"`

	// settings summarizes the bond's mode and link monitoring options, such as "active-backup, miimon 100".
	// +required
	Settings string `json:"settings"`

	// recoveryTime is how long Herald waits for the bond to recover from the failure of a member before it moves the
	// node's VIPs, as a duration of up to 5s. This wait runs concurrently with the dead interval.
	// +required
	RecoveryTime metav1.Duration `json:"recoveryTime"`

	// balancesLoad is true if several members carry traffic at the same time. A failed member can then make healthy
	// nodes appear dead, so this node waits for recoveryTime before it takes over their VIPs.
	// +optional
	BalancesLoad bool `json:"balancesLoad,omitempty"`

	// warning explains why the bond recovers too slowly for Herald to wait for it, and which setting to change. It is
	// empty if the bond recovers in time.
	// +optional
	Warning string `json:"warning,omitempty"`
}

// HealthStatus describes the problems that health checks have found on a node.
type HealthStatus struct {
	// kubeProxy is the way in which kube-proxy has failed: Hung if it is unresponsive or unhealthy, or Down if it has
	// exited. It is set once the failure has lasted for ten seconds.
	// +optional
	KubeProxy string `json:"kubeProxy,omitempty"`

	// unanswered lists the Service ports on which most new TCP connections to this node get no response. At most 100
	// are listed.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	Unanswered []UnansweredPort `json:"unanswered,omitempty"`

	// unansweredCount is the total number of unanswered ports, including any that do not fit in the unanswered list.
	// +optional
	UnansweredCount int32 `json:"unansweredCount,omitempty"`

	// forwardingOff lists the IP forwarding sysctls that are disabled, and must be set to 1 for this node to forward
	// Service traffic.
	// +optional
	// +listType=atomic
	ForwardingOff []string `json:"forwardingOff,omitempty"`

	// conntrackFull is true if the node's conntrack table has reached nf_conntrack_max. It is reported only while there
	// are unanswered ports.
	// +optional
	ConntrackFull bool `json:"conntrackFull,omitempty"`
}

// UnansweredPort is a port of a VIP whose clients get no answer on one node.
type UnansweredPort struct {
	// service is the Service that the port belongs to, as namespace/name.
	Service string `json:"service"`

	// target is the VIP and port that the clients connect to, as IP:port.
	Target string `json:"target"`
}

// RulesStatus is the state of the nftables and routing rules of one node.
type RulesStatus struct {
	// connections is the number of TCP connections that this node still serves for VIPs that have moved to other nodes.
	// It can be up to ten seconds out of date.
	// +optional
	Connections int32 `json:"connections"`

	// idle is true if this node announces no VIPs, advertises no routes, and has no remaining connections.
	// +optional
	Idle bool `json:"idle,omitempty"`

	// longestChain is the number of nodes in the longest BGP handoff chain that includes this node. A handoff chain is
	// the sequence of nodes through which a packet is forwarded until it reaches the node that has its connection.
	// +optional
	LongestChain int32 `json:"longestChain,omitempty"`

	// nodesInOtherSubnets lists nodes that advertise the same VIP as this node from a different subnet, which prevents
	// connection handoff. One node is listed for each affected VIP.
	// +optional
	// +listType=atomic
	NodesInOtherSubnets []string `json:"nodesInOtherSubnets,omitempty"`

	// limits lists the connection handoff limits that this node is exceeding, or has exceeded in the last ten minutes.
	// +optional
	// +listType=atomic
	Limits []HandoffLimit `json:"limits,omitempty"`

	// problem describes why some of the rules are not in effect. It is empty if all of them are.
	// +optional
	Problem string `json:"problem,omitempty"`

	// unsupported lists the features that are disabled, for one or both IP families, because the kernel did not support
	// them when the speaker started.
	// +optional
	// +listType=atomic
	Unsupported []UnsupportedFeature `json:"unsupported,omitempty"`

	// egress lists the Services whose Pods on this node use the LoadBalancer IP as the source address of outbound
	// connections.
	// +optional
	// +listType=atomic
	Egress []EgressStatus `json:"egress,omitempty"`

	// firewall lists the ways in which a firewall or other software interferes with Herald's rules, each with a
	// suggested fix.
	// +optional
	// +listType=atomic
	Firewall []string `json:"firewall,omitempty"`

	// handoffBlocked is true if packets forwarded between nodes for connection handoff are being dropped. The firewall
	// field contains the details.
	// +optional
	HandoffBlocked bool `json:"handoffBlocked,omitempty"`
}

// HandoffLimit is a connection handoff limit that a node has reached.
type HandoffLimit struct {
	// limit identifies the limit: ChainLength (too many nodes serve a VIP), Subnets (those nodes are in different
	// subnets), Timeout (connections outlasted the handoff timeout), or Rate (too many packets per second had to be
	// forwarded).
	Limit string `json:"limit"`

	// problem describes the effect on connections, and how to avoid it.
	Problem string `json:"problem"`
}

// UnsupportedFeature is a feature that the kernel of a node lacks.
type UnsupportedFeature struct {
	// feature is the name of the disabled feature: ConnectionHandoff, PolicyRouting or Egress.
	Feature string `json:"feature"`

	// problem describes the kernel version or modules that the feature requires.
	Problem string `json:"problem"`
}

// EgressStatus is a Service whose Pods on one node use its LoadBalancer IP as their source IP.
type EgressStatus struct {
	// service is the Service, as namespace/name.
	Service string `json:"service"`

	// problem describes which outbound connections of the Pods are dropped, and why. It is empty if there is no known
	// problem.
	// +optional
	Problem string `json:"problem,omitempty"`
}

// ControlPlaneStatus is the state of the control-plane VIP on one node.
type ControlPlaneStatus struct {
	// addresses lists the control-plane VIPs, at most one per IP family.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=2
	Addresses []string `json:"addresses"`

	// serving is true if this node currently announces the control-plane VIPs.
	// +optional
	Serving bool `json:"serving,omitempty"`

	// apiServer is the state of this node's API server, according to its /readyz endpoint: Ready, Responding (with a
	// status other than 200), NotResponding or NotListening.
	// +optional
	APIServer string `json:"apiServer,omitempty"`

	// unreachable lists the other control-plane nodes from which this node receives no heartbeats.
	// +optional
	// +listType=atomic
	Unreachable []string `json:"unreachable,omitempty"`

	// problem describes what is wrong with the control-plane VIP on this node. It is empty if there is no known
	// problem.
	// +optional
	Problem string `json:"problem,omitempty"`
}

// ConfigurationStateList is a list of ConfigurationState.
//
// +kubebuilder:object:root=true
type ConfigurationStateList struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard list metadata.
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`

	// items are the objects.
	Items []ConfigurationState `json:"items"`
}
