// SPDX-License-Identifier: Apache-2.0

package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// ConfigurationState reports whether one component (the controller, or the speaker of a node) could
// apply the whole configuration. The labels metallb.io/component-type and metallb.io/node-name
// identify the component.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Result",type=string,JSONPath=`.status.result`
// +kubebuilder:printcolumn:name="ErrorSummary",type=string,JSONPath=`.status.errorSummary`
// +kubebuilder:printcolumn:name="Unreachable",type=string,JSONPath=`.status.unreachable`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Hung",type=string,JSONPath=`.status.hung`,priority=1
// +kubebuilder:printcolumn:name="KubeProxy",type=string,JSONPath=`.status.health.kubeProxy`,priority=1
// +kubebuilder:printcolumn:name="FailedVIPs",type=integer,JSONPath=`.status.health.failedVIPCount`,priority=1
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
	// result is Valid, Invalid (some object is not used) or Unknown.
	// +optional
	Result ConfigurationResult `json:"result,omitempty"`

	// errorSummary lists the invalid objects and their errors; empty if Valid.
	// +optional
	ErrorSummary string `json:"errorSummary,omitempty"`

	// conditions holds poolReconcilerValid (controller) or
	// configReconcilerValid (speaker).
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// unreachable lists the nodes from whose speakers this speaker receives no heartbeats, sorted.
	// They are down, or the memberlist port (--ml-bindport, TCP and UDP) is blocked. In a large
	// cluster, each speaker monitors 16 nodes.
	// +optional
	// +listType=atomic
	Unreachable []string `json:"unreachable,omitempty"`

	// hung lists the nodes whose kernels still answer this speaker, while their speakers, kubelets
	// and kube-proxies do not, sorted.
	// +optional
	// +listType=atomic
	Hung []string `json:"hung,omitempty"`

	// checksBlocked lists the nodes whose speakers run, while neither kube-proxy (TCP port 10256) nor
	// the kubelet (10250) responds to this speaker, sorted. It would not notice if they hung.
	// +optional
	// +listType=atomic
	ChecksBlocked []string `json:"checksBlocked,omitempty"`

	// unmonitoredInterfaces lists the interfaces on which this speaker announces VIPs, while no other
	// node has ever answered its liveness probes there, sorted. The VIPs would stay if such an
	// interface lost its VLAN, which may have happened already.
	// +optional
	// +listType=atomic
	UnmonitoredInterfaces []string `json:"unmonitoredInterfaces,omitempty"`

	// health is what the health checks have found wrong on this node. It is absent if they have
	// found nothing, or are turned off.
	// +optional
	Health *HealthStatus `json:"health,omitempty"`

	// proxyingFor lists the nodes for which this speaker does proxy ARP/NDP, sorted. Their speakers
	// are unavailable, so this one answers for their VIPs with their MAC addresses.
	// +optional
	// +listType=atomic
	ProxyingFor []string `json:"proxyingFor,omitempty"`

	// failover says how long the backups of this node wait before they take over its L2 VIPs.
	// +optional
	Failover *FailoverStatus `json:"failover,omitempty"`

	// port is the memberlist port of this speaker.
	// +optional
	Port int32 `json:"port,omitempty"`

	// bgpStatusLimit is set if this speaker writes no ServiceBGPStatus objects, because the number
	// of nodes times the number of BGP Services exceeds this limit.
	// +optional
	BGPStatusLimit *int32 `json:"bgpStatusLimit,omitempty"`

	// interfaces lists the network interfaces on which this speaker can answer ARP and NDP, sorted.
	// An empty list means none; an absent list means unknown.
	// +optional
	// +listType=atomic
	Interfaces []string `json:"interfaces,omitzero"`

	// subnets lists the subnets of these interfaces in CIDR notation, sorted.
	// +optional
	// +listType=atomic
	Subnets []string `json:"subnets,omitempty"`

	// secondarySubnets lists the subnets whose interface does not have the default route, while
	// another interface does. Replies to remote clients are routed asymmetrically there.
	// +optional
	// +listType=atomic
	SecondarySubnets []string `json:"secondarySubnets,omitempty"`

	// strictRPFSubnets lists the secondarySubnets whose interface has strict reverse path filtering
	// (rp_filter=1), and so drops requests that arrive through a router.
	// +optional
	// +listType=atomic
	StrictRPFSubnets []string `json:"strictRPFSubnets,omitempty"`

	// preferredPrefixes lists the IPv6 prefixes among subnets whose preferred lifetime has not
	// expired, sorted. It is only reported while a pool has spec.ipv6Prefix.
	// +optional
	// +listType=atomic
	PreferredPrefixes []string `json:"preferredPrefixes,omitempty"`

	// leases holds the DHCP leases that this speaker has requested, by pool name.
	// +optional
	Leases map[string][]Lease `json:"leases,omitempty"`

	// dataPlane is what forwards this node's Service traffic: kube-proxy, Netfilter (an unidentified
	// proxy that uses netfilter or IPVS), Cilium, eBPF (any other eBPF data plane) or Unknown. With
	// Cilium and eBPF, connection draining, connection reset and egress IPs are off.
	// +optional
	DataPlane string `json:"dataPlane,omitempty"`

	// drained means that this speaker has seen the annotation heraldlb.io/drain on its node, and has
	// given up the VIPs and routes of all Services. The node may still serve connections.
	// +optional
	Drained bool `json:"drained,omitempty"`

	// rules is set if this speaker may program nftables and routing rules (speaker.netAdmin).
	// +optional
	Rules *RulesStatus `json:"rules,omitempty"`

	// ipvs means that the node has the interface kube-ipvs0, which kube-proxy creates in IPVS mode.
	// While any node has it, no further Service gets the control-plane VIP.
	// +optional
	IPVS bool `json:"ipvs,omitempty"`

	// controlPlane is set if this node is a candidate for the control-plane VIP.
	// +optional
	ControlPlane *ControlPlaneStatus `json:"controlPlane,omitempty"`
}

// MaxFailedVIPs is the most entries that HealthStatus.FailedVIPs has.
const MaxFailedVIPs = 100

// FailoverStatus has the parts of a node's failover time.
type FailoverStatus struct {
	// deadInterval is how long a node on a plain NIC may be silent (--failover-after).
	// +required
	DeadInterval metav1.Duration `json:"deadInterval"`

	// bonds lists the bonds below the interfaces on which this speaker can answer, sorted by name.
	// +optional
	// +listType=atomic
	Bonds []BondStatus `json:"bonds,omitempty"`
}

// BondStatus describes a bond of a node.
type BondStatus struct {
	// name is the name of the bond's interface.
	// +required
	Name string `json:"name"`

	// mode is the mode of the bond, as the kernel names it, such as active-backup.
	// +optional
	Mode string `json:"mode,omitempty"`

	// settings is the bond's mode and timers, for people.
	// +required
	Settings string `json:"settings"`

	// recoveryTime is added to the dead interval, so that the bond can replace a failed member.
	// +required
	RecoveryTime metav1.Duration `json:"recoveryTime"`

	// balancesLoad is true if several members carry traffic at the same time. As a backup, this node
	// then waits for recoveryTime before it takes over from any node.
	// +optional
	BalancesLoad bool `json:"balancesLoad,omitempty"`

	// warning says for which failure the bond is too slow to wait for, and what to change.
	// +optional
	Warning string `json:"warning,omitempty"`
}

// HealthStatus is what the health checks have found wrong on one node.
type HealthStatus struct {
	// kubeProxy is Hung if the node's kube-proxy does not respond or says that it is unhealthy, and
	// Down if it has ended. It is set after ten seconds, also for a replacement that serves port 10256.
	// +optional
	KubeProxy string `json:"kubeProxy,omitempty"`

	// failedVIPs lists the VIPs whose clients fail on this node. Those that it still announces come
	// first.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	FailedVIPs []FailedVIP `json:"failedVIPs,omitempty"`

	// failedVIPCount is the number of such VIPs, including those that do not fit in the list.
	// +optional
	FailedVIPCount int32 `json:"failedVIPCount,omitempty"`

	// forwardingOff lists the sysctls that are 0 and must be 1, because this node may have to
	// forward the traffic of a VIP to a Pod, sorted. It is only reported where kube-proxy runs.
	// +optional
	// +listType=atomic
	ForwardingOff []string `json:"forwardingOff,omitempty"`

	// conntrackFull means that the node's conntrack table has reached net.netfilter.nf_conntrack_max,
	// so the kernel drops new connections. It is only reported together with failedVIPs.
	// +optional
	ConntrackFull bool `json:"conntrackFull,omitempty"`
}

// FailedVIP is a VIP whose clients get no answer through one node.
type FailedVIP struct {
	// service is the Service that has the port, as namespace/name.
	Service string `json:"service"`

	// target is the VIP and a port on which clients fail, such as 192.0.2.1:80 or [2001:db8::1]:80.
	Target string `json:"target"`

	// announced means that this node still announces the VIP. Otherwise it has handed the VIP over,
	// or has withdrawn its route.
	// +optional
	Announced bool `json:"announced,omitempty"`

	// passesThrough is another node, through which probes pass while they fail through this one. So
	// the fault is on this node. If it is absent, no node is known to do better.
	// +optional
	PassesThrough string `json:"passesThrough,omitempty"`
}

// RulesStatus is the state of the nftables and routing rules of one node.
type RulesStatus struct {
	// connections is the number of TCP connections that this node still drains: to VIPs that have
	// moved to another node, or that it no longer announces with BGP. It may be ten seconds old.
	// +optional
	Connections int32 `json:"connections"`

	// idle means that this node owns no VIP, announces none with BGP, and drains no connections.
	// +optional
	Idle bool `json:"idle,omitempty"`

	// longestChain is the highest number of nodes, with this one, that pass the connections of one
	// BGP VIP on to each other. It is absent if this node is in no such chain.
	// +optional
	LongestChain int32 `json:"longestChain,omitempty"`

	// tunnel means that this node has a VXLAN tunnel for connection draining, because it shares no
	// subnet with some node of its chains.
	// +optional
	Tunnel bool `json:"tunnel,omitempty"`

	// limits lists the limits of connection draining that this node has met, now or within the last
	// ten minutes.
	// +optional
	// +listType=atomic
	Limits []HandoffLimit `json:"limits,omitempty"`

	// problem says which rules do not work, and how to fix that.
	// +optional
	Problem string `json:"problem,omitempty"`

	// unsupported lists the features that the node's kernel lacks, once for each IP family that the
	// node uses. The speaker tries them when it starts, and leaves their rules out.
	// +optional
	// +listType=atomic
	Unsupported []UnsupportedFeature `json:"unsupported,omitempty"`

	// egress lists the Services whose Pods on this node use their egress IP, also in UDP flows that
	// began earlier.
	// +optional
	// +listType=atomic
	Egress []EgressStatus `json:"egress,omitempty"`

	// firewall says how other software on this node defeats the rules, and how to fix that: it drops
	// their packets, or removes the rules again and again.
	// +optional
	// +listType=atomic
	Firewall []string `json:"firewall,omitempty"`

	// handoffBlocked means that the packets of connection draining do not pass between this node and another one.
	// firewall says how to fix that.
	// +optional
	HandoffBlocked bool `json:"handoffBlocked,omitempty"`
}

// HandoffLimit is a limit of connection draining that a node has met.
type HandoffLimit struct {
	// limit is ChainLength (too many nodes announce a VIP), Timeout (connections have outlasted the
	// drain timeout) or Rate (too many packets were to be forwarded).
	Limit string `json:"limit"`

	// problem says what happens to the connections, and how to fix that.
	Problem string `json:"problem"`
}

// UnsupportedFeature is a feature that the kernel of a node lacks.
type UnsupportedFeature struct {
	// feature is ConnectionHandoff, ConnectionReset, PolicyRouting or Egress.
	Feature string `json:"feature"`

	// problem names the IP family, and the kernel version or modules that the feature needs.
	Problem string `json:"problem"`
}

// EgressStatus is a Service whose Pods on one node use its LoadBalancer IP as their source IP.
type EgressStatus struct {
	// service is the Service, as namespace/name.
	Service string `json:"service"`

	// problem says which connections of the Pods are dropped, and how to fix that.
	// +optional
	Problem string `json:"problem,omitempty"`
}

// ControlPlaneStatus is the state of the control-plane VIP on one node.
type ControlPlaneStatus struct {
	// addresses lists the control-plane VIPs. Only a pool with spec.controlPlane allocates them.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=2
	Addresses []string `json:"addresses"`

	// apiPort is the TCP port of the VIPs that leads to the API server.
	// +optional
	APIPort int32 `json:"apiPort,omitempty"`

	// apiPortBlocked means that a Service shares a VIP, and that this node gets no answer at apiPort of
	// that VIP, although the VIP answers ping and the owner's API server responds at the owner's own IP.
	// +optional
	APIPortBlocked bool `json:"apiPortBlocked,omitempty"`

	// firstNodePort begins the range of ports of the VIPs that lead to the NodePorts of this node.
	// +optional
	FirstNodePort int32 `json:"firstNodePort,omitempty"`

	// lastNodePort ends that range.
	// +optional
	LastNodePort int32 `json:"lastNodePort,omitempty"`

	// serving means that this node answers ARP and NDP for the VIPs, or advertises them with BGP.
	// +optional
	Serving bool `json:"serving,omitempty"`

	// apiServer is the result of probing /readyz on the API server of this node: Ready, Responding
	// (any status but 200), NotResponding (timeout) or NotListening.
	// +optional
	APIServer string `json:"apiServer,omitempty"`

	// unreachable lists the host names of the other control-plane nodes from which this one no
	// longer receives heartbeats.
	// +optional
	// +listType=atomic
	Unreachable []string `json:"unreachable,omitempty"`

	// problem says what is wrong on this node, and how to fix it.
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
