// SPDX-License-Identifier: Apache-2.0

package reason

import "slices"

// Reasons of the Service condition heraldlb.io/Allocated.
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
)

// Reasons of the conditions in which the controller records facts about a Service.
const (
	NeverAnnounced  Code = "NeverAnnounced"
	IPEstablished   Code = "IPEstablished"
	ControlPlaneVIP Code = "ControlPlaneVIP"
	SharingEnabled  Code = "SharingEnabled"
	CurrentNode     Code = "CurrentNode"
	LastNode        Code = "LastNode"
)

// Reasons of the Service condition heraldlb.io/Announced.
const (
	Announcing        Code = "Announcing"
	NoAddress         Code = "NoAddress"
	NoAdvertisement   Code = "NoAdvertisement"
	NoEndpoints       Code = "NoEndpoints"
	NoCandidate       Code = "NoCandidate"
	NoSpeaker         Code = "NoSpeaker"
	NoSession         Code = "NoSession"
	ProxyNotReady     Code = "ProxyNotReady"
	AddressConflict   Code = "AddressConflict"
	ReversePathFilter Code = "ReversePathFilter"

	ControlPlaneNotServing Code = "ControlPlaneNotServing"
)

// Reasons of the Service condition heraldlb.io/Announced that come from health checks. All but ConnectionsUnanswered
// are faults of a node, too.
const (
	DataPathFailed        Code = "DataPathFailed"
	ConnectionsUnanswered Code = "ConnectionsUnanswered"
	NodeHung              Code = "NodeHung"
)

// Further reasons of the events about the health of a node.
const (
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
	NodeNetworkUnavailable Code = "NodeNetworkUnavailable"
	NodeNoEndpoint         Code = "NoLocalEndpoint"
	NodeNoInterface        Code = "NoInterface"
	NodeNotAlive           Code = "NoLiveSpeaker"
	NodeNoPeer             Code = "NoPeer"
	NodeWithdrawn          Code = "RoutesWithdrawn"
)

// Reasons of the events about dead nodes. NodeDead is also the reason of the condition Ready of their Pods.
const (
	NodeDead            Code = "NodeDead"
	NodeRecovered       Code = "NodeRecovered"
	TooManyDeadNodes    Code = "TooManyDeadNodes"
	DeadNodeUnconfirmed Code = "DeadNodeUnconfirmed"
	LastReadyPods       Code = "LastReadyPods"
)

// Reasons of the Service condition heraldlb.io/Rules.
const (
	RulesApplied  Code = "RulesApplied"
	NeedsNetAdmin Code = "NeedsNetAdmin"
	RulesRefused  Code = "RulesRefused"
	RulesFailed   Code = "RulesFailed"
	PodNotOnOwner Code = "PodNotOnOwner"
	EgressPending Code = "EgressPending"

	NetfilterBypassed Code = "NetfilterBypassed"
	DataPlaneUnknown  Code = "DataPlaneUnknown"
)

// Reasons of the condition Valid of configuration objects.
const (
	ObjectValid        Code = "Valid"
	BadAddress         Code = "BadAddress"
	PoolOverlap        Code = "PoolOverlap"
	BadSelector        Code = "BadSelector"
	UnknownReference   Code = "UnknownReference"
	UnknownCommunity   Code = "UnknownCommunity"
	DuplicateCommunity Code = "DuplicateCommunity"
	ConflictingLocal   Code = "ConflictingLocalPref"
	BadField           Code = "BadField"
	AddressOutsidePool Code = "AddressOutsidePools"
	ReservedByOther    Code = "ReservedByOther"
	UsedByOther        Code = "UsedByOtherNamespace"
	NoNodeSelected     Code = "NoNodeSelected"
	NoInterfaceFound   Code = "NoInterfaceFound"
	OutsideNodeSubnets Code = "OutsideNodeSubnets"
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
		rulesReasons(),
		objectReasons(),
	)
}

// allocationReasons documents the conditions that IP allocation sets on a Service.
func allocationReasons() []Info {
	return []Info{
		{
			Code: AddressAssigned, Subject: Allocated, Good: true,
			Meaning: "The Service has all the LoadBalancer IPs that it needs.",
		},
		{
			Code: AddressKept, Subject: Allocated, Good: true,
			Meaning: "The Service keeps its IP, although Herald cannot use the pool now: the pool is invalid, or " +
				"Herald cannot read any pool.",
			Fix: "Repair the pool that the message names.",
		},
		{
			Code: SecondFamilyMissing, Subject: Allocated, Good: true,
			Meaning: "The Service has ipFamilyPolicy PreferDualStack and an IP of one family. No IP of the other " +
				"family is free.",
			Fix: "If you want both families, add addresses of the missing family to a pool.",
		},
		{
			Code: NoPools, Subject: Allocated,
			Meaning: "There is no IPAddressPool.",
			Fix:     "Create an IPAddressPool in Herald's namespace.",
		},
		{
			Code: NoEligiblePool, Subject: Allocated,
			Meaning: "No pool is eligible for this Service. The message gives the reason for each pool.",
			Fix: "Change what the message says of one pool: its serviceAllocation, or the families of its " +
				"addresses. For a pool with autoAssign: false, ask with the annotation metallb.io/address-pool.",
		},
		{
			Code: PoolsExhausted, Subject: Allocated,
			Meaning: "Every eligible pool is full.",
			Fix: "Add addresses to one of the pools that the message names, or delete Services that you do not " +
				"need. The Service that has waited longest is served first.",
		},
		{
			Code: UnknownPool, Subject: Allocated,
			Meaning: "The Service requests a pool that does not exist.",
			Fix:     "Correct the annotation metallb.io/address-pool, or create the pool.",
		},
		{
			Code: PoolNotRestored, Subject: Allocated,
			Meaning: "The Service was restored from a backup or copied, and the pool of its former IP is missing, " +
				"invalid or empty.",
			Fix: "Restore the pool. To get another IP, remove the heraldlb.io/assigned-at annotation from the Service.",
		},
		{
			Code: PoolNotAllowed, Subject: Allocated,
			Meaning: "The Service requests a pool whose serviceAllocation does not select it.",
			Fix:     "Ask for another pool, or change the pool's serviceAllocation.",
		},
		{
			Code: PoolInvalid, Subject: Allocated,
			Meaning: "The Service requests a pool that is invalid.",
			Fix:     "Repair the pool: its condition Valid says what is wrong.",
		},
		{
			Code: AddressNotInPool, Subject: Allocated,
			Meaning: "The Service requests an IP that is in no eligible pool.",
			Fix:     "Ask for another address, or add the address to a pool.",
		},
		{
			Code: AddressInUse, Subject: Allocated,
			Meaning: "The Service requests an IP that another Service has and does not share.",
			Fix:     "Ask for another address, or let both Services share it with metallb.io/allow-shared-ip.",
		},
		{
			Code: AddressReleasing, Subject: Allocated,
			Meaning: "The controller is releasing the IP, or an IP that counts for the same quota, from another " +
				"Service.",
			Fix: "Wait a moment. If the reason stays, the controller cannot update the Service that the message " +
				"names: see the log of the controller.",
		},
		{
			Code: LeasePending, Subject: Allocated,
			Meaning: "The pool is requesting a lease from the DHCP server.",
			Fix:     "Wait a few seconds.",
		},
		{
			Code: LeaseFailed, Subject: Allocated,
			Meaning: "No DHCP server answers, or it offers an IP that the Service cannot use. Herald retries every " +
				"10 seconds.",
			Fix: "Do what the message says. status.dhcp of the pool has the MAC address to look for in the log " +
				"of the server.",
		},
		{
			Code: LeaseNotRenewed, Subject: Allocated, Good: true,
			Meaning: "The Service has an IP from DHCP, but will lose it, because its lease is not renewed. The " +
				"message says when, and why.",
			Fix: "Before the lease ends, see that the DHCP server answers the nodes. status.dhcp of the pool has " +
				"the MAC address to look for in its log.",
		},
		{
			Code: SharingRefused, Subject: Allocated,
			Meaning: "The Service requests a shared IP, but its sharing key, ports or Pods are incompatible. The " +
				"message names the other Service, and the rule.",
			Fix: "Change what the message names, in one of the two Services, or let the Service have an address " +
				"of its own.",
		},
		{
			Code: InvalidRequest, Subject: Allocated,
			Meaning: "An annotation or spec.loadBalancerIP of the Service is invalid.",
			Fix:     "Correct the value that the message names.",
		},
		{
			Code: FamilyMismatch, Subject: Allocated,
			Meaning: "The Service requests IPs of a family that is not in its spec.ipFamilies.",
			Fix:     "Ask only for families in spec.ipFamilies. With RequireDualStack, ask for one address of each.",
		},
		{
			Code: DualStackUnavailable, Subject: Allocated,
			Meaning: "The Service has ipFamilyPolicy RequireDualStack, but the pools cannot allocate an IP of each " +
				"family.",
			Fix: "Add addresses of the missing family to a pool, or use PreferDualStack.",
		},
		{
			Code: HeadlessService, Subject: Allocated,
			Meaning: "The Service is headless: it has no ClusterIP to which Herald could send traffic.",
			Fix:     "Remove clusterIP: None.",
		},
		{
			Code: ServiceDeleting, Subject: Allocated,
			Meaning: "The Service is being deleted and waits for a finalizer. It keeps its IPs until then, but gets " +
				"no new ones.",
			Fix: "Wait until the Service is gone, and create it again.",
		},
		{
			Code: QuotaExceeded, Subject: Allocated,
			Meaning: "A pool has free IPs, but the quota of the namespace is used up. The message shows the quota.",
			Fix: "Delete a Service of the namespace that you do not need, or raise the quota in spec.quotas of " +
				"the pool.",
		},
		{
			Code: AddressReserved, Subject: Allocated,
			Meaning: "The Service requests an IP that is reserved for other Services.",
			Fix:     "Ask for another address, or change the IPReservation that the message names.",
		},
		{
			Code: AddressOccupied, Subject: Allocated,
			Meaning: "The Service requests an IP that the cluster itself uses. The message names the node, the API " +
				"server or the CIDR. Or it requests the IP of a node, and uses a port that the node needs. " +
				"Or it requests the control-plane VIP, with a reserved port or the port of the API server, " +
				"with externalTrafficPolicy Local, or while kube-proxy runs in IPVS mode. " +
				"Or the data plane may block the API port of that VIP, or has done so.",
			Fix: "Ask for another address, or change the port, policy or setting that the message names.",
		},
		{
			Code: OtherLoadBalancer, Subject: Allocated, Good: true,
			Meaning: "Another load balancer has allocated the IP of the Service, and no pool is eligible for the " +
				"Service. Herald does not change or announce the IP.",
		},
		{
			Code: NeverAnnounced, Subject: Record, Good: true,
			Meaning: "No node has announced the IP yet, and none does while another host uses it.",
		},
		{
			Code: IPEstablished, Subject: Record, Good: true,
			Meaning: "A node has announced the IP, or the Service had it before Herald was installed.",
		},
		{
			Code: ControlPlaneVIP, Subject: Record, Good: true,
			Meaning: "The IP is the control-plane VIP. The Service shares it, but never owns it.",
		},
		{
			Code: SharingEnabled, Subject: Record, Good: true,
			Meaning: "The Service has a sharing key. The message shows the key and ports with which it got its IP. " +
				"If you make it incompatible with the other Services on this IP, this Service gets another IP.",
		},
		{
			Code: CurrentNode, Subject: Record, Good: true,
			Meaning: "The node announces the Service. With BGP, other nodes may advertise it too.",
		},
		{
			Code: LastNode, Subject: Record, Good: true,
			Meaning: "The node was the last one to answer ARP and NDP for the Service, so clients still send to it.",
		},
	}
}

// announcementReasons documents the condition heraldlb.io/Announced.
func announcementReasons() []Info {
	return []Info{
		{
			Code: Announcing, Subject: Announced, Good: true,
			Meaning: "Each IP of the Service is announced. The message names a node that announces it.",
		},
		{
			Code: NoAddress, Subject: Announced,
			Meaning: "The Service has no LoadBalancer IP yet: its EXTERNAL-IP is pending.",
			Fix:     "See the condition heraldlb.io/Allocated.",
		},
		{
			Code: NoAdvertisement, Subject: Announced,
			Meaning: "No L2Advertisement or BGPAdvertisement selects both the Service and the pool of its IP.",
			Fix: "Let an L2Advertisement or a BGPAdvertisement select them, or create one. Without " +
				"ipAddressPools it selects all pools.",
		},
		{
			Code: NoEndpoints, Subject: Announced,
			Meaning: "The Service has no ready endpoint, or none with a port that its targetPort names.",
			Fix: "See why the Pods of the Service are not ready, and whether the selector and the targetPort of " +
				"the Service are correct. If every node serves it without Pods, set the annotation " +
				"heraldlb.io/announce-without-endpoints to \"true\".",
		},
		{
			Code: NoCandidate, Subject: Announced,
			Meaning: "There are advertisements, but no node is eligible to announce the Service. The message gives " +
				"the reason for each node.",
			Fix: "Solve the problem of at least one node.",
		},
		{
			Code: NoSpeaker, Subject: Announced,
			Meaning: "No speaker runs on the nodes that are eligible to announce the Service.",
			Fix:     "See why the speaker Pods on these nodes are not running.",
		},
		{
			Code: NoSession, Subject: Announced,
			Meaning: "No node that is eligible to announce the Service has an established BGP session.",
			Fix: "See what is wrong with the sessions: heraldctl bgp sessions, or " +
				"kubectl get bgpsessions.heraldlb.io -A -o wide.",
		},
		{
			Code: ProxyNotReady, Subject: Announced,
			Meaning: "The node does not advertise the Service until it can forward it: it needs Service rules, a " +
				"healthy kube-proxy and, with externalTrafficPolicy Local, an answer at the health check node port.",
			Fix: "See whether kube-proxy or its replacement runs on the node, and what its log says.",
		},
		{
			Code: AddressConflict, Subject: Announced,
			Meaning: "Another host on the L2 segment uses the IP. The message shows its MAC address.",
			Fix: "Find the host with this MAC address, or remove the address from the pool. If it is a node, " +
				"the message says what to change.",
		},
		{
			Code: ControlPlaneNotServing, Subject: Announced,
			Meaning: "The Service has an IP from a pool with spec.controlPlane. No speaker reports that its node " +
				"serves this IP as the control-plane VIP, or a port of the Service leads elsewhere at the VIP.",
			Fix: "If the message names a port, use another one. Otherwise compare the pool with heraldctl vip " +
				"status on a control-plane node, and see that speakers run on these nodes.",
		},
		{
			Code: ReversePathFilter, Subject: Announced,
			Meaning: "The owner answers ARP on an interface without an IPv4 address. Linux drops the requests " +
				"there, because rp_filter is not 0, and no route leads back to the clients through that interface.",
			Fix: "On all eligible nodes, set rp_filter to 0 for that interface and for all. Or give the " +
				"interface any IPv4 address, and rp_filter=2.",
		},
	}
}

// healthReasons documents the results of the health checks: first for a Service, then for a node.
func healthReasons() []Info {
	return []Info{
		{
			Code: DataPathFailed, Subject: Announced,
			Meaning: "Clients get no answer through one node, and probes confirm that another node serves the VIP. " +
				"The message names the cause if the speaker can see it. Also an event about that node.",
			Fix: "Repair the node: its Service rules, IP forwarding, the firewall, or the Pod network. It gets " +
				"VIPs again when the probes pass.",
		},
		{
			Code: ConnectionsUnanswered, Subject: Announced,
			Meaning: "The SYNs of clients arrive at a node, and no answer leaves it. Moving the VIP would not help, " +
				"or would break connections that still work.",
			Fix: "Check that the Pods accept new connections, that NetworkPolicies and firewalls admit the clients, " +
				"and that the node can route the replies, for example to the gateway of the L2Advertisement.",
		},
		{
			Code: NodeHung, Subject: Announced,
			Meaning: "The kernel of a node answers, but its speaker, kubelet and kube-proxy do not. Also an event " +
				"about that node.",
			Fix: "Check the disk and the memory of the node, or reboot it.",
		},
		{
			Code: NodeHealthy, Subject: NodeHealth, Good: true,
			Meaning: "The node no longer fails a health check.",
		},
		{
			Code: ForwardingOff, Subject: NodeHealth,
			Meaning: "The node may get VIPs and runs kube-proxy, but does not forward packets of their IP family.",
			Fix:     "Set the sysctl that the message names to 1, also in /etc/sysctl.d.",
		},
		{
			Code: KubeProxyDown, Subject: NodeHealth,
			Meaning: "kube-proxy or its replacement has been down or unhealthy for 10 seconds. Its rules still " +
				"work, so the node keeps its VIPs and routes, but announces no new ones.",
			Fix: "Unless it is being upgraded, check its log. If you have removed it, restart the speakers.",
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
			Code: NodeNotElected, Subject: Node, Good: true,
			Meaning: "The node could announce the Service, but another node does.",
		},
		{
			Code: NodeNotSelected, Subject: Node,
			Meaning: "No advertisement of the Service selects the node.",
			Fix:     "Change nodeSelectors of the advertisement.",
		},
		{
			Code: NodeExcluded, Subject: Node,
			Meaning: "The node has the label node.kubernetes.io/exclude-from-external-load-balancers.",
			Fix:     "Remove the label, or run Herald with --ignore-exclude-lb.",
		},
		{
			Code: NodeDrained, Subject: Node,
			Meaning: "heraldctl drain has taken the node out of service, with the annotation heraldlb.io/drain.",
			Fix:     "When the maintenance is over, run heraldctl drain NODE --undo.",
		},
		{
			Code: NodeNetworkUnavailable, Subject: Node,
			Meaning: "The condition NetworkUnavailable of the node is True.",
			Fix:     "Repair the network of the node. The CNI plugin then clears the condition.",
		},
		{
			Code: NodeNoEndpoint, Subject: Node,
			Meaning: "The Service has externalTrafficPolicy Local, and no ready endpoint on the node.",
		},
		{
			Code: NodeNoInterface, Subject: Node,
			Meaning: "The node has none of the interfaces that may announce the Service, or they are down.",
			Fix:     "Correct interfaces of the L2Advertisement, or bring the interface up.",
		},
		{
			Code: NodeWithdrawn, Subject: Node,
			Meaning: "The node has withdrawn BGP routes of the Service, because clients fail there. A healthy node " +
				"advertises them.",
			Fix: "Repair the node: heraldctl status shows what fails there. The routes return by themselves.",
		},
		{
			Code: NodeNotAlive, Subject: Node,
			Meaning: "The other speakers receive no heartbeats from a speaker on the node.",
			Fix: "See whether the speaker Pod on the node runs, and whether a firewall blocks the port of the " +
				"speakers (7946 by default) between the nodes.",
		},
		{
			Code: NodeNoPeer, Subject: Node,
			Meaning: "No valid BGPPeer selects the node, or the BGPAdvertisement does not name it.",
			Fix:     "Change nodeSelectors of the BGPPeer, or peers of the BGPAdvertisement.",
		},
	}
}

// deadNodeReasons documents the events about dead nodes.
func deadNodeReasons() []Info {
	return []Info{
		{
			Code: NodeRecovered, Subject: DeadNode, Good: true,
			Meaning: "The node has recovered. Its Pods are ready again, or the kubelet will report whether they are.",
		},
		{
			Code: NodeDead, Subject: DeadNode,
			Meaning: "No speaker receives heartbeats from the node, and the controller cannot reach it, or all " +
				"its processes hang. Its Pods behind load balancer Services are marked not ready.",
			Fix: "Repair the node. Its Pods become ready again when it is back.",
		},
		{
			Code: TooManyDeadNodes, Subject: DeadNode,
			Meaning: "The node seems dead, but so do more than a third of the nodes. Its Pods stay ready, because " +
				"the network may be the cause.",
			Fix: "Repair the network, or the nodes.",
		},
		{
			Code: DeadNodeUnconfirmed, Subject: DeadNode,
			Meaning: "No speaker receives heartbeats from the node, but the controller cannot confirm the failure, " +
				"because it reaches fewer than two of the other nodes. The Pods of the node stay ready.",
			Fix: "See whether a NetworkPolicy or a firewall keeps the controller from the kubelet port of the " +
				"nodes (10250).",
		},
		{
			Code: LastReadyPods, Subject: DeadNode,
			Meaning: "The node is dead, but a Service has no ready Pods on other nodes. The Pods stay ready.",
			Fix:     "Run more replicas, and spread them over the nodes.",
		},
	}
}

// rulesReasons documents the condition heraldlb.io/Rules.
func rulesReasons() []Info {
	return []Info{
		{
			Code: RulesApplied, Subject: Rules, Good: true,
			Meaning: "The annotations heraldlb.io/egress and heraldlb.io/reset-connections of the Service are in " +
				"effect.",
		},
		{
			Code: NeedsNetAdmin, Subject: Rules,
			Meaning: "The Service needs nftables rules, and the speakers lack the capability NET_ADMIN.",
			Fix:     "Set speaker.netAdmin: true in the values of the chart.",
		},
		{
			Code: RulesRefused, Subject: Rules,
			Meaning: "The annotations of the Service are invalid, or not allowed for it.",
			Fix:     "Change the field or the annotation that the reason RulesRefused names.",
		},
		{
			Code: RulesFailed, Subject: Rules,
			Meaning: "The node that owns the VIP cannot program all its rules.",
			Fix:     "Repair what the message names.",
		},
		{
			Code: PodNotOnOwner, Subject: Rules,
			Meaning: "A Pod does not run on the node that owns the VIP, so it cannot use the VIP as its source " +
				"IP. Its node drops its connections to the outside of the cluster.",
			Fix: "Run one replica, or keep all of them on one node with podAffinity.",
		},
		{
			Code: NetfilterBypassed, Subject: Rules,
			Meaning: "An eBPF data plane forwards the node's Service traffic, so egress IPs and connection reset " +
				"are off. The outbound connections of the Pods are neither translated nor blocked.",
			Fix: "Remove the annotation, and use the alternative that the message names.",
		},
		{
			Code: DataPlaneUnknown, Subject: Rules,
			Meaning: "The speaker writes its rules, but has not seen that netfilter handles Service traffic.",
			Fix: "Check that the speaker reaches the API server through its ClusterIP, and that the kernel has " +
				"nf_conntrack_netlink. With an eBPF data plane, remove the annotation.",
		},
		{
			Code: EgressPending, Subject: Rules,
			Meaning: "No node reports that Pods use the egress IP. Until one does, speakers drop the connections " +
				"of the Pods to the outside of the cluster.",
			Fix: "See whether the Service has an IP and a Pod, and whether the Pod's node may announce the IP " +
				"and runs a speaker.",
		},
	}
}

// objectReasons documents the condition Valid of configuration objects.
func objectReasons() []Info {
	return []Info{
		{
			Code: ObjectValid, Subject: Object, Good: true,
			Meaning: "The object is in use.",
		},
		{
			Code: BadAddress, Subject: Object,
			Meaning: "An entry in addresses is neither a CIDR nor a range.",
			Fix:     "Write it like 192.0.2.0/24 or 192.0.2.10-192.0.2.20.",
		},
		{
			Code: PoolOverlap, Subject: Object,
			Meaning: "The pool overlaps with an older pool. Services keep their IPs, but the pool allocates no new " +
				"ones.",
			Fix: "Remove the shared addresses from one of the two pools.",
		},
		{
			Code: BadSelector, Subject: Object,
			Meaning: "A label selector is invalid.",
			Fix:     "Correct the selector that the message names.",
		},
		{
			Code: UnknownReference, Subject: Object,
			Meaning: "The object names another object that does not exist. An advertisement still works for the " +
				"pools and peers that exist.",
			Fix: "Create that object, or correct the name.",
		},
		{
			Code: UnknownCommunity, Subject: Object,
			Meaning: "A community is neither n:n nor large:n:n:n, nor a name in a Community object.",
			Fix:     "Correct it, or define the name in a Community object.",
		},
		{
			Code: DuplicateCommunity, Subject: Object,
			Meaning: "An older Community object defines the same name.",
			Fix:     "Rename one of them.",
		},
		{
			Code: ConflictingLocal, Subject: Object,
			Meaning: "An older BGPAdvertisement sets another localPref for the same prefix, node and peer.",
			Fix:     "Set the same localPref in both, or limit the nodes or peers of one of them.",
		},
		{
			Code: BadField, Subject: Object,
			Meaning: "A field has an invalid value.",
			Fix:     "Correct the value that the message names.",
		},
		{
			Code: NoNodeSelected, Subject: Object,
			Meaning: "The advertisement selects no node, so it announces nothing.",
			Fix:     "Correct nodeSelectors, or label a node.",
		},
		{
			Code: NoInterfaceFound, Subject: Object,
			Meaning: "No node that the L2Advertisement selects has one of its interfaces up, so it announces nothing.",
			Fix:     "Correct spec.interfaces, or remove it to let Herald choose the interfaces.",
		},
		{
			Code: AddressLeased, Subject: Object, Good: true,
			Meaning: "Another pool has leased an IP of this pool, so the pool overlaps with the range of a DHCP " +
				"server. This pool skips that IP.",
			Fix: "Take the addresses of the pool out of the range of the DHCP server, or the other way round.",
		},
		{
			Code: GatewayUnused, Subject: Object, Good: true,
			Meaning: "The L2Advertisement names a gateway, but the speakers lack NET_ADMIN for policy routing, so " +
				"replies use the routes of the node.",
			Fix: "Set speaker.netAdmin: true in the values of the chart.",
		},
		{
			Code: NoPrefix, Subject: Object,
			Meaning: "The pool tracks a dynamic IPv6 prefix, and most nodes do not have one yet. This lasts some " +
				"seconds after you have created the pool.",
			Fix: "Let the nodes accept router advertisements: with forwarding, that needs accept_ra=2. Check " +
				"spec.ipv6Prefix.within.",
		},
		{
			Code: OutsideNodeSubnets, Subject: Object, Good: true,
			Meaning: "No node has an interface in the subnet of the pool, although the pool is announced with ARP " +
				"and NDP only, or uses a DHCP server there.",
			Fix: "If clients have no route to a node, use addresses in the subnet of the nodes, or announce the " +
				"pool with BGP. With DHCP, correct spec.dhcp.subnet.",
		},
		{
			Code: AddressOutsidePool, Subject: Object,
			Meaning: "An IP of the IPReservation is in no pool that its namespace may use.",
			Fix:     "Choose another IP, or change serviceAllocation of the pool.",
		},
		{
			Code: ReservedByOther, Subject: Object,
			Meaning: "Another IPReservation holds an IP that this one requests.",
			Fix:     "Choose another IP, or delete the other IPReservation.",
		},
		{
			Code: UsedByOther, Subject: Object,
			Meaning: "A Service of another namespace uses an IP that the IPReservation requests.",
			Fix:     "Choose another IP. A namespace can reserve only IPs that no other namespace uses.",
		},
		{
			Code: ReservationShort, Subject: Object,
			Meaning: "The pool has fewer free IPs than the IPReservation requests. The IPReservation gets more when " +
				"they become free.",
			Fix: "Lower the number, or add addresses to the pool.",
		},
		{
			Code: ReservationQuota, Subject: Object,
			Meaning: "The namespace may not reserve so many IPs. The message names the limit: a quota of the pool, " +
				"or the number of Services of type LoadBalancer that a ResourceQuota allows (16 IPs of each family " +
				"without one).",
			Fix: "Lower the number, or raise the limit that the message names: spec.quotas of the pool, or " +
				"services.loadbalancers in a ResourceQuota of the namespace.",
		},
		{
			Code: ReservationPending, Subject: Object, Good: true,
			Meaning: "Another Service has an IP of the IPReservation, and keeps it. When it releases the IP, the " +
				"IPReservation gets it.",
			Fix: "Wait, or delete that Service.",
		},
	}
}
