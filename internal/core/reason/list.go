// SPDX-License-Identifier: Apache-2.0

package reason

import "slices"

// Reasons of the heraldlb.io/Allocated condition.
const (
	AddressAssigned      Code = "AddressAssigned"
	AddressKept          Code = "AddressKept"
	SecondFamilyMissing  Code = "SecondFamilyMissing"
	NoPools              Code = "NoPools"
	NoEligiblePool       Code = "NoEligiblePool"
	PoolsExhausted       Code = "PoolsExhausted"
	UnknownPool          Code = "UnknownPool"
	PoolNotRestored      Code = "PoolNotRestored"
	PoolNotAllowed       Code = "PoolNotAllowed"
	PoolInvalid          Code = "PoolInvalid"
	AddressNotInPool     Code = "AddressNotInPool"
	AddressInUse         Code = "AddressInUse"
	AddressReleasing     Code = "AddressReleasing"
	LeasePending         Code = "LeasePending"
	LeaseFailed          Code = "LeaseFailed"
	LeaseNotRenewed      Code = "LeaseNotRenewed"
	SharingRefused       Code = "SharingRefused"
	InvalidRequest       Code = "InvalidRequest"
	FamilyMismatch       Code = "FamilyMismatch"
	DualStackUnavailable Code = "DualStackUnavailable"
	HeadlessService      Code = "HeadlessService"
	ServiceDeleting      Code = "ServiceDeleting"
	QuotaExceeded        Code = "QuotaExceeded"
	AddressReserved      Code = "AddressReserved"
	AddressOccupied      Code = "AddressOccupied"
	OtherLoadBalancer    Code = "OtherLoadBalancer"
	Contested            Code = "Contested"
)

// Reasons of the conditions in which the controller records facts about a Service.
const (
	NeverAnnounced    Code = "NeverAnnounced"
	IPEstablished     Code = "IPEstablished"
	ExternalIP        Code = "ExternalIP"
	NodeIP            Code = "NodeIP"
	NodeIPUnconfirmed Code = "NodeIPUnconfirmed"
	NodeIPConflict    Code = "NodeIPConflict"
	SharingEnabled    Code = "SharingEnabled"
	CurrentNode       Code = "CurrentNode"
	GracefulRestart   Code = "GracefulRestart"
	LastNode          Code = "LastNode"
)

// Reasons of the heraldlb.io/Announced condition.
const (
	Announcing        Code = "Announcing"
	NoAddress         Code = "NoAddress"
	NoAdvertisement   Code = "NoAdvertisement"
	NoEndpoints       Code = "NoEndpoints"
	NoCommonNode      Code = "NoCommonNode"
	NoCandidate       Code = "NoCandidate"
	NoSpeaker         Code = "NoSpeaker"
	NoSession         Code = "NoSession"
	ProxyNotReady     Code = "ProxyNotReady"
	AddressConflict   Code = "AddressConflict"
	ReversePathFilter Code = "ReversePathFilter"
	OwnerUnreachable  Code = "OwnerUnreachable"
)

// The reason of the heraldlb.io/ClientsAnswered condition.
const (
	ClientsUnanswered Code = "ClientsUnanswered"
)

// Reasons of the events about the health of a node. NodeHung is also a reason of the heraldlb.io/Announced condition.
const (
	NodeHung      Code = "NodeHung"
	NodeHealthy   Code = "NodeHealthy"
	ForwardingOff Code = "ForwardingOff"
	KubeProxyDown Code = "KubeProxyDown"
)

// Reasons why a node does or does not announce a Service.
const (
	NodeOwner              Code = "Owner"
	NodeNotElected         Code = "NotElected"
	NodeNotSelected        Code = "NodeNotSelected"
	NodeExcluded           Code = "NodeExcluded"
	NodeDrained            Code = "NodeDrained"
	NodeLeaving            Code = "NodeLeaving"
	NodeMisspelt           Code = "MisspeltOnNode"
	NodeNetworkUnavailable Code = "NodeNetworkUnavailable"
	NodeLacksIP            Code = "IPOfOtherNode"
	NodeNoEndpoint         Code = "NoLocalEndpoint"
	NodeNoInterface        Code = "NoInterface"
	NoBackup               Code = "NoBackup"
	NodeNotAlive           Code = "NoLiveSpeaker"
	NodeNoPeer             Code = "NoPeer"
)

// Reasons of the events about dead nodes. NodeDead is also the reason of the Ready condition of their Pods.
const (
	NodeDead            Code = "NodeDead"
	NodeRecovered       Code = "NodeRecovered"
	TooManyDeadNodes    Code = "TooManyDeadNodes"
	DeadNodeUnconfirmed Code = "DeadNodeUnconfirmed"
	LastReadyPods       Code = "LastReadyPods"
)

// Reasons of the heraldlb.io/Egress condition.
const (
	EgressApplied Code = "EgressApplied"
	NeedsNetAdmin Code = "NeedsNetAdmin"
	EgressRefused Code = "EgressRefused"
	EgressFailed  Code = "EgressFailed"
	PodNotOnOwner Code = "PodNotOnOwner"
	EgressPending Code = "EgressPending"

	NetfilterBypassed Code = "NetfilterBypassed"
	DataPlaneUnknown  Code = "DataPlaneUnknown"
)

// Reasons of the Valid condition of configuration objects.
const (
	ObjectValid        Code = "Valid"
	BadAddress         Code = "BadAddress"
	PoolOverlap        Code = "PoolOverlap"
	BadSelector        Code = "BadSelector"
	UnknownReference   Code = "UnknownReference"
	UnusableSecret     Code = "UnusableSecret"
	UnknownCommunity   Code = "UnknownCommunity"
	DuplicateCommunity Code = "DuplicateCommunity"
	DuplicatePeer      Code = "DuplicatePeer"
	ConflictingLocal   Code = "ConflictingLocalPref"
	AggregateTooWide   Code = "AggregateTooWide"
	BadField           Code = "BadField"
	AddressOutsidePool Code = "AddressOutsidePools"
	ReservedByOther    Code = "ReservedByOther"
	UsedByOther        Code = "UsedByOtherNamespace"
	MissingTarget      Code = "MissingTarget"
	InvalidName        Code = "InvalidName"
	NoNodeSelected     Code = "NoNodeSelected"
	NoInterfaceFound   Code = "NoInterfaceFound"
	OutsideNodeSubnets Code = "OutsideNodeSubnets"
	BGPOnlyInSubnet    Code = "BGPOnlyInNodeSubnet"
	OverlapsPodCIDR    Code = "OverlapsPodCIDR"
	CoversNodeSubnet   Code = "CoversNodeSubnet"
	AddressListed      Code = "ListedInExternalIPs"
	AddressLeased      Code = "AddressLeased"
	NoPrefix           Code = "NoPrefix"
	GatewayUnused      Code = "GatewayUnused"
	ReservationShort   Code = "ReservationIncomplete"
	ReservationQuota   Code = "ReservationOverQuota"
	ReservationPending Code = "ReservationPending"
)

// list returns all reasons in the order of the documentation.
func list() []Info {
	return slices.Concat(
		allocationReasons(),
		announcementReasons(),
		healthReasons(),
		nodeReasons(),
		deadNodeReasons(),
		egressReasons(),
		objectReasons(),
	)
}

// allocationReasons documents the conditions that IP allocation sets on a Service.
func allocationReasons() []Info {
	return []Info{
		{
			Code: AddressAssigned, Subject: Allocated, Good: true,
			Meaning: "The Service has been assigned all the IPs that it needs.",
		},
		{
			Code: AddressKept, Subject: Allocated, Good: true,
			Meaning: "The Service keeps its IP, but the pool is invalid, not ready, or being deleted.",
			Fix:     "Fix the pool, or recreate it once it is deleted.",
		},
		{
			Code: SecondFamilyMissing, Subject: Allocated, Good: true,
			Meaning: "A PreferDualStack Service received only one IP family.",
			Fix: "If the Service requests an IP of the missing family, request one that is available. " +
				"Otherwise, add addresses of that family to a pool.",
		},
		{
			Code: NoPools, Subject: Allocated,
			Meaning: "There is no IPAddressPool.",
			Fix:     "Create an IPAddressPool in Herald's namespace.",
		},
		{
			Code: NoEligiblePool, Subject: Allocated,
			Meaning: "No pool is eligible for the Service.",
			Fix: "Create a pool, or change a pool's serviceAllocation or IP families. Request autoAssign: " +
				"false pools with the metallb.io/address-pool annotation.",
		},
		{
			Code: PoolsExhausted, Subject: Allocated,
			Meaning: "Every eligible pool is full.",
			Fix:     "Add addresses to a pool, or delete unused Services.",
		},
		{
			Code: UnknownPool, Subject: Allocated,
			Meaning: "The requested pool does not exist.",
			Fix:     "Fix the metallb.io/address-pool annotation, or create the pool.",
		},
		{
			Code: PoolNotRestored, Subject: Allocated,
			Meaning: "The Service was restored or copied, and the pool of its former IP is missing, invalid or empty.",
			Fix:     "Restore the pool, or remove the heraldlb.io/assigned-at annotation to get a new IP.",
		},
		{
			Code: PoolNotAllowed, Subject: Allocated,
			Meaning: "The requested pool does not select the Service.",
			Fix:     "Request another pool, or change its serviceAllocation.",
		},
		{
			Code: PoolInvalid, Subject: Allocated,
			Meaning: "The requested pool is invalid, not ready, or being deleted.",
			Fix:     "Check the pool's Valid condition.",
		},
		{
			Code: AddressNotInPool, Subject: Allocated,
			Meaning: "No eligible pool contains the requested IP.",
			Fix:     "Request another IP, or add it to a pool.",
		},
		{
			Code: AddressInUse, Subject: Allocated,
			Meaning: "Another Service uses the requested IP.",
			Fix:     "Request another IP, or set metallb.io/allow-shared-ip on both Services.",
		},
		{
			Code: AddressReleasing, Subject: Allocated,
			Meaning: "The Service is waiting for another Service to release the IP, or to free up quota.",
			Fix:     "If this persists, check the controller's log.",
		},
		{
			Code: LeasePending, Subject: Allocated,
			Meaning: "The Service is waiting for a DHCP lease.",
			Fix:     "Wait a few seconds.",
		},
		{
			Code: LeaseFailed, Subject: Allocated,
			Meaning: "No DHCP server offered a usable address. Herald retries every 10 seconds.",
			Fix:     "Search the DHCP server's log for the MAC address in the pool's status.dhcp.",
		},
		{
			Code: LeaseNotRenewed, Subject: Allocated, Good: true,
			Meaning: "DHCP renewal is failing, so the Service will lose its IP.",
			Fix:     "Search the DHCP server's log for the MAC address in the pool's status.dhcp.",
		},
		{
			Code: SharingRefused, Subject: Allocated,
			Meaning: "The Service cannot share the IP with another Service, because their settings are incompatible.",
			Fix:     "Make the Services compatible, or use separate IPs.",
		},
		{
			Code: InvalidRequest, Subject: Allocated,
			Meaning: "An annotation or spec.loadBalancerIP is invalid.",
			Fix:     "Fix the reported value.",
		},
		{
			Code: FamilyMismatch, Subject: Allocated,
			Meaning: "The requested IPs do not match spec.ipFamilies.",
			Fix:     "Request only families in spec.ipFamilies; with RequireDualStack, one IP of each.",
		},
		{
			Code: DualStackUnavailable, Subject: Allocated,
			Meaning: "The Service uses RequireDualStack, but the pools cannot provide an IP of each family.",
			Fix:     "Add addresses of the missing family, or use PreferDualStack.",
		},
		{
			Code: HeadlessService, Subject: Allocated,
			Meaning: "The Service is headless.",
			Fix:     "Remove clusterIP: None.",
		},
		{
			Code: ServiceDeleting, Subject: Allocated,
			Meaning: "The Service is being deleted and gets no new IPs.",
			Fix:     "Wait for its finalizers, then recreate the Service.",
		},
		{
			Code: QuotaExceeded, Subject: Allocated,
			Meaning: "The namespace's quota is exhausted.",
			Fix:     "Delete unused Services, or raise the pool's spec.quotas or the namespace's ResourceQuota.",
		},
		{
			Code: AddressReserved, Subject: Allocated,
			Meaning: "The requested IP is reserved for other Services.",
			Fix:     "Request another IP, or change the IPReservation.",
		},
		{
			Code: AddressOccupied, Subject: Allocated,
			Meaning: "The cluster itself uses the requested IP or port, or another load balancer has assigned the IP.",
			Fix:     "Request another IP, or change the reported port.",
		},
		{
			Code: OtherLoadBalancer, Subject: Allocated, Good: true,
			Meaning: "Another load balancer assigned the IP and no pool matches, so Herald ignores it.",
		},
		{
			Code: Contested, Subject: Allocated,
			Meaning: "Another controller keeps writing its own IP, so Herald has backed off.",
			Fix:     "Disable the other load balancer, or set a loadBalancerClass for one of the two.",
		},
		{
			Code: NeverAnnounced, Subject: Record, Good: true,
			Meaning: "The IP has never been announced, and will not be while another host uses it.",
		},
		{
			Code: IPEstablished, Subject: Record, Good: true,
			Meaning: "The IP has been announced, or predates Herald.",
		},
		{
			Code: ExternalIP, Subject: Record, Good: true,
			Meaning: "The IP was requested in spec.externalIPs, and is replaced if that field changes.",
		},
		{
			Code: NodeIP, Subject: Record, Good: true,
			Meaning: "The IP is the node's own. No other node answers for it, even if the Node object is deleted.",
		},
		{
			Code: NodeIPUnconfirmed, Subject: Record, Good: true,
			Meaning: "The IP is the Node's ExternalIP or former IP, but no speaker finds it on an interface.",
		},
		{
			Code: NodeIPConflict, Subject: Record, Good: true,
			Meaning: "The node has taken a VIP as its own IP. No other node answers for it while that node is alive.",
		},
		{
			Code: SharingEnabled, Subject: Record, Good: true,
			Meaning: "The Service allows IP sharing. If an edit makes it conflict with another Service, " +
				"it loses the IP.",
		},
		{
			Code: CurrentNode, Subject: Record, Good: true,
			Meaning: "The node announces the Service. With BGP, others may too.",
		},
		{
			Code: GracefulRestart, Subject: Record, Good: true,
			Meaning: "Routers keep the node's routes for this long while its speaker restarts.",
		},
		{
			Code: LastNode, Subject: Record, Good: true,
			Meaning: "The node was the last to answer ARP and NDP.",
		},
	}
}

// announcementReasons documents the heraldlb.io/Announced condition.
func announcementReasons() []Info {
	return []Info{
		{
			Code: Announcing, Subject: Announced, Good: true,
			Meaning: "Every IP is announced.",
		},
		{
			Code: NoAddress, Subject: Announced,
			Meaning: "The Service has no IP yet.",
			Fix:     "Check the heraldlb.io/Allocated condition.",
		},
		{
			Code: NoAdvertisement, Subject: Announced,
			Meaning: "No advertisement selects both the Service and its pool.",
			Fix:     "Create an L2Advertisement or BGPAdvertisement that selects the Service and its pool.",
		},
		{
			Code: NoEndpoints, Subject: Announced,
			Meaning: "The Service has no ready endpoint that can receive its traffic.",
			Fix: "Check Pod readiness and the Service's selector and targetPort. If it needs no Pods, " +
				"set the heraldlb.io/announce-without-endpoints annotation to \"true\".",
		},
		{
			Code: NoCommonNode, Subject: Announced,
			Meaning: "The Service shares its IP with another one, and the traffic goes to a node without its Pods.",
			Fix: "Run Pods of all these Services on the same nodes, and set heraldlb.io/allow-different-pods " +
				"to \"true\" on each. Otherwise, use separate IPs.",
		},
		{
			Code: NoCandidate, Subject: Announced,
			Meaning: "No node is eligible to announce the Service.",
			Fix:     "Fix the reported problem on at least one node.",
		},
		{
			Code: NoSpeaker, Subject: Announced,
			Meaning: "No eligible node has a working speaker.",
			Fix:     "Check that these nodes are up and connected, then check their speaker Pods.",
		},
		{
			Code: NoSession, Subject: Announced,
			Meaning: "No eligible node has an established BGP session that carries the IP's family.",
			Fix:     "Run heraldctl bgp explain NAMESPACE/NAME to see what each session lacks.",
		},
		{
			Code: ProxyNotReady, Subject: Announced,
			Meaning: "The announcement is delayed, for a limited time, until the node can forward the Service.",
			Fix:     "Check kube-proxy or its replacement on the node.",
		},
		{
			Code: AddressConflict, Subject: Announced,
			Meaning: "Another host uses the IP.",
			Fix:     "Find the host by its MAC address, or remove the IP from the pool.",
		},
		{
			Code: ReversePathFilter, Subject: Announced,
			Meaning: "rp_filter drops requests on an interface without an IPv4 address.",
			Fix: "On eligible nodes, set rp_filter=0 for the interface and for \"all\", " +
				"or add an IPv4 address and set rp_filter=2.",
		},
		{
			Code: OwnerUnreachable, Subject: Announced,
			Meaning: "The owning node still answers ARP or NDP, " +
				"but is otherwise unreachable and may not serve clients.",
			Fix: "Check the node's firewall and routes, or power it off to force a failover.",
		},
	}
}

// healthReasons documents the results of the health checks: first for a Service, then for a node.
func healthReasons() []Info {
	return []Info{
		{
			Code: NodeHung, Subject: Announced,
			Meaning: "The node's kernel responds, but its speaker, kubelet and kube-proxy do not. " +
				"This is also reported as an event on the Node.",
			Fix: "Check the node's disk and memory, or reboot it.",
		},
		{
			Code: ClientsUnanswered, Subject: ClientsAnswered,
			Meaning: "Most new TCP connections get no answer on a node. The cause may be a Pod, a policy or the node.",
			Fix: "Check the Pods, NetworkPolicies and firewalls. For an IPv6 VIP, the node's interface needs " +
				"a link-local address. If only the node is at fault, run heraldctl drain NODE.",
		},
		{
			Code: NodeHealthy, Subject: NodeHealth, Good: true,
			Meaning: "The node passes its health checks again.",
		},
		{
			Code: ForwardingOff, Subject: NodeHealth,
			Meaning: "IP forwarding is disabled on an eligible node.",
			Fix:     "Set the reported sysctl to 1, and persist it in /etc/sysctl.d.",
		},
		{
			Code: KubeProxyDown, Subject: NodeHealth,
			Meaning: "The service proxy has been unhealthy for 10 seconds. The node's rules may be out of date.",
			Fix:     "Check the service proxy's log. If you removed it, restart the speakers.",
		},
	}
}

// nodeReasons documents why a node does or does not announce a Service.
func nodeReasons() []Info {
	return []Info{
		{
			Code: NodeOwner, Subject: Node, Good: true,
			Meaning: "The node announces the Service.",
		},
		{
			Code: NoBackup, Subject: Node, Good: true,
			Meaning: "Only this node can announce the Service, although its Pods would allow more.",
			Fix: "Make a second node available. Check the advertisement's nodeSelectors, " +
				"and the other nodes' speakers, interfaces and BGP sessions.",
		},
		{
			Code: NodeNotElected, Subject: Node, Good: true,
			Meaning: "The node is eligible, but another was elected.",
		},
		{
			Code: NodeNotSelected, Subject: Node,
			Meaning: "No matching advertisement selects the node.",
			Fix:     "Change the advertisement's nodeSelectors.",
		},
		{
			Code: NodeExcluded, Subject: Node,
			Meaning: "The node has the node.kubernetes.io/exclude-from-external-load-balancers label.",
			Fix:     "Remove the label, or set speaker.ignoreExcludeLB: true in the chart values.",
		},
		{
			Code: NodeDrained, Subject: Node,
			Meaning: "The node has the heraldlb.io/drain annotation.",
			Fix:     "After maintenance, run heraldctl drain NODE --undo.",
		},
		{
			Code: NodeLeaving, Subject: Node, Good: true,
			Meaning: "Kubernetes reports that the node is leaving, so it gets only the traffic that no other " +
				"node can take.",
			Fix: "After maintenance, remove the taint or condition, or uncordon the node.",
		},
		{
			Code: NodeMisspelt, Subject: Node, Good: true,
			Meaning: "An annotation or label that seems meant to drain or exclude the node has no effect.",
			Fix:     "Correct it, or remove it.",
		},
		{
			Code: NodeNetworkUnavailable, Subject: Node,
			Meaning: "The node's NetworkUnavailable condition is True.",
			Fix:     "Check the node's network and CNI plugin.",
		},
		{
			Code: NodeLacksIP, Subject: Node,
			Meaning: "The VIP is another node's own IP, so only that node answers for it.",
			Fix:     "For failover, use an IP that belongs to no node.",
		},
		{
			Code: NodeNoEndpoint, Subject: Node,
			Meaning: "externalTrafficPolicy is Local, and the node has no ready endpoint.",
		},
		{
			Code: NodeNoInterface, Subject: Node,
			Meaning: "The node's interfaces for the VIP are missing or down.",
			Fix: "Restore the link, connect the node to the VIP's subnet, " +
				"or fix the L2Advertisement's interfaces if it lists any.",
		},
		{
			Code: NodeNotAlive, Subject: Node,
			Meaning: "No heartbeats arrive from the node's speaker.",
			Fix:     "Check that the node is up and connected to the network, then check its speaker Pod and log.",
		},
		{
			Code: NodeNoPeer, Subject: Node,
			Meaning: "No valid, matching BGPPeer selects the node.",
			Fix:     "Change the BGPPeer's nodeSelectors or the BGPAdvertisement's peers.",
		},
	}
}

// deadNodeReasons documents the events about dead nodes.
func deadNodeReasons() []Info {
	return []Info{
		{
			Code: NodeRecovered, Subject: DeadNode, Good: true,
			Meaning: "The node has recovered.",
		},
		{
			Code: NodeDead, Subject: DeadNode,
			Meaning: "The node is unreachable or hung. Its LoadBalancer Pods are marked not ready.",
			Fix:     "Repair the node.",
		},
		{
			Code: TooManyDeadNodes, Subject: DeadNode,
			Meaning: "More than a third of the nodes appear dead, which suggests a network failure. Pods stay ready.",
			Fix:     "Check the network and the nodes.",
		},
		{
			Code: DeadNodeUnconfirmed, Subject: DeadNode,
			Meaning: "The controller reaches too few other nodes to confirm the failure. Pods stay ready.",
			Fix:     "Allow the controller to reach the kubelet port (10250).",
		},
		{
			Code: LastReadyPods, Subject: DeadNode,
			Meaning: "The dead node's Pods stay ready because they are a Service's last endpoints.",
			Fix:     "Spread more replicas across nodes.",
		},
	}
}

// egressReasons documents the heraldlb.io/Egress condition.
func egressReasons() []Info {
	return []Info{
		{
			Code: EgressApplied, Subject: Egress, Good: true,
			Meaning: "The egress annotation is in effect.",
		},
		{
			Code: NeedsNetAdmin, Subject: Egress,
			Meaning: "The speakers lack NET_ADMIN.",
			Fix:     "Set speaker.netAdmin: true in the chart values.",
		},
		{
			Code: EgressRefused, Subject: Egress,
			Meaning: "The egress annotation is invalid or not allowed.",
			Fix:     "Change the field or annotation named in the EgressRefused message.",
		},
		{
			Code: EgressFailed, Subject: Egress,
			Meaning: "The node that owns the VIP cannot program its egress rules.",
			Fix:     "Fix the reported error.",
		},
		{
			Code: PodNotOnOwner, Subject: Egress,
			Meaning: "A Pod does not run on the node that owns the VIP, so its egress traffic is dropped.",
			Fix:     "Run one replica, or co-locate them with podAffinity.",
		},
		{
			Code: NetfilterBypassed, Subject: Egress,
			Meaning: "The node's eBPF data plane bypasses Herald's rules, so egress is neither translated nor blocked.",
			Fix:     "Remove the annotation, and use the suggested alternative.",
		},
		{
			Code: DataPlaneUnknown, Subject: Egress,
			Meaning: "The speaker cannot confirm that netfilter handles Service traffic.",
			Fix: "Check that the speaker can reach the API server's ClusterIP and the kernel has " +
				"nf_conntrack_netlink. With eBPF, remove the annotation.",
		},
		{
			Code: EgressPending, Subject: Egress,
			Meaning: "The egress IP is not active yet, so egress traffic is dropped.",
			Fix:     "Check that the Service has an IP, and a Pod on an eligible node with a speaker.",
		},
	}
}

// objectReasons documents the Valid condition of configuration objects.
func objectReasons() []Info {
	return []Info{
		{
			Code: ObjectValid, Subject: Object, Good: true,
			Meaning: "The object is valid and in effect.",
		},
		{
			Code: BadAddress, Subject: Object,
			Meaning: "An entry in spec.addresses is malformed.",
			Fix:     "Use the form 192.0.2.0/24 or 192.0.2.10-192.0.2.20.",
		},
		{
			Code: PoolOverlap, Subject: Object,
			Meaning: "The pool overlaps another one.",
			Fix:     "Remove the overlap from either pool.",
		},
		{
			Code: BadSelector, Subject: Object,
			Meaning: "A label selector is invalid.",
			Fix:     "Fix the selector.",
		},
		{
			Code: UnknownReference, Subject: Object,
			Meaning: "A referenced object does not exist.",
			Fix:     "Create the object, or fix the name.",
		},
		{
			Code: UnusableSecret, Subject: Object,
			Meaning: "The password Secret is missing, malformed or unreadable. " +
				"Existing sessions stay up until a speaker restarts.",
			Fix: "Create a Secret of type kubernetes.io/basic-auth with a password key, or fix the name.",
		},
		{
			Code: DuplicatePeer, Subject: Object, Good: true,
			Meaning: "An older BGPPeer connects a node to the same router, which accepts only one session per IP.",
			Fix:     "Delete one of the BGPPeers, and name the other in the BGPAdvertisements.",
		},
		{
			Code: UnknownCommunity, Subject: Object,
			Meaning: "A community is neither a valid value nor a known alias.",
			Fix:     "Use n:n, large:n:n:n, a well-known name or an alias from a Community object.",
		},
		{
			Code: DuplicateCommunity, Subject: Object,
			Meaning: "Another Community object defines the same name.",
			Fix:     "Rename one of them.",
		},
		{
			Code: AggregateTooWide, Subject: Object,
			Meaning: "An aggregate is wider than the smallest prefix that covers a pool's range.",
			Fix:     "Increase the aggregation length, or select other pools.",
		},
		{
			Code: ConflictingLocal, Subject: Object, Good: true,
			Meaning: "Another BGPAdvertisement sets a different localPref for the same route. The highest applies.",
			Fix:     "Use the same localPref, or separate their nodes or peers.",
		},
		{
			Code: BadField, Subject: Object,
			Meaning: "A field has an invalid value.",
			Fix:     "Fix the reported value.",
		},
		{
			Code: MissingTarget, Subject: Object, Good: true,
			Meaning: "The advertisement names a pool or peer that does not exist. It applies to the others.",
			Fix:     "Fix the name, or create that object.",
		},
		{
			Code: InvalidName, Subject: Object, Good: true,
			Meaning: "A field has a name that no namespace, Service, Secret, interface or label can have.",
			Fix:     "Fix the name. Each entry is one exact name, without wildcards.",
		},
		{
			Code: NoNodeSelected, Subject: Object, Good: true,
			Meaning: "The advertisement selects no node.",
			Fix:     "Fix nodeSelectors, or label a node.",
		},
		{
			Code: NoInterfaceFound, Subject: Object,
			Meaning: "None of the listed interfaces is up on any selected node.",
			Fix:     "Fix or remove spec.interfaces.",
		},
		{
			Code: AddressLeased, Subject: Object, Good: true,
			Meaning: "The pool skips an IP that another pool leased by DHCP.",
			Fix:     "Separate the pool from the DHCP server's range.",
		},
		{
			Code: GatewayUnused, Subject: Object, Good: true,
			Meaning: "The gateway is ignored because the speakers lack NET_ADMIN.",
			Fix:     "Set speaker.netAdmin: true in the chart values.",
		},
		{
			Code: NoPrefix, Subject: Object,
			Meaning: "Most nodes have no matching IPv6 prefix yet.",
			Fix:     "If this persists, set accept_ra=2 on the nodes and check spec.ipv6Prefix.within.",
		},
		{
			Code: OutsideNodeSubnets, Subject: Object, Good: true,
			Meaning: "No node is on the subnet of this L2-only or DHCP pool.",
			Fix:     "Use the nodes' subnet, a static route or BGP. With DHCP, fix spec.dhcp.subnet.",
		},
		{
			Code: OverlapsPodCIDR, Subject: Object, Good: true,
			Meaning: "The pool overlaps a Node's podCIDR. Herald still assigns these IPs.",
			Fix:     "If your CNI assigns Pod IPs from podCIDRs, use other addresses.",
		},
		{
			Code: CoversNodeSubnet, Subject: Object, Good: true,
			Meaning: "The pool assigns IPs automatically from a node's whole subnet, including those of the router " +
				"and other hosts.",
			Fix: "Narrow spec.addresses to a range that no host or DHCP server uses, or set autoAssign: false.",
		},
		{
			Code: AddressListed, Subject: Object, Good: true,
			Meaning: "A Service that Herald does not serve lists an IP of the pool in spec.externalIPs, and " +
				"receives the traffic to its ports. Herald prefers other IPs, but still assigns this one.",
			Fix: "Remove the entry, or make that Service a LoadBalancer that requests or shares the IP.",
		},
		{
			Code: BGPOnlyInSubnet, Subject: Object, Good: true,
			Meaning: "A pool or a Service's IP is in a node's subnet, but is advertised only with BGP. Clients in " +
				"that subnet use ARP or NDP instead of the router, and no node replies.",
			Fix: "If that subnet has clients, cover the IPs with an L2Advertisement too, or use addresses outside " +
				"the subnet.",
		},
		{
			Code: AddressOutsidePool, Subject: Object,
			Meaning: "No pool available to the namespace contains the IP.",
			Fix:     "Choose another IP, or change the pool's serviceAllocation.",
		},
		{
			Code: ReservedByOther, Subject: Object,
			Meaning: "Another IPReservation holds the IP.",
			Fix:     "Choose another IP, or delete the other IPReservation.",
		},
		{
			Code: UsedByOther, Subject: Object,
			Meaning: "A Service in another namespace uses the IP.",
			Fix:     "Choose another IP.",
		},
		{
			Code: ReservationShort, Subject: Object,
			Meaning: "The pool has too few free IPs.",
			Fix:     "Reserve fewer IPs, or extend the pool.",
		},
		{
			Code: ReservationQuota, Subject: Object,
			Meaning: "The reservation exceeds a pool quota or the namespace's limit (default: 16 IPs per family).",
			Fix:     "Reserve fewer IPs, or raise the pool's spec.quotas or services.loadbalancers in a ResourceQuota.",
		},
		{
			Code: ReservationPending, Subject: Object, Good: true,
			Meaning: "The reservation is waiting for another Service to release the IP.",
			Fix:     "Wait, or delete that Service.",
		},
	}
}
