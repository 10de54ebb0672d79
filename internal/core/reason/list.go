// SPDX-License-Identifier: Apache-2.0

package reason

// Reasons of the Service condition heraldlb.io/Allocated.
const (
	AddressAssigned      Code = "AddressAssigned"
	AddressKept          Code = "AddressKept"
	SecondFamilyMissing  Code = "SecondFamilyMissing"
	NoPools              Code = "NoPools"
	NoEligiblePool       Code = "NoPoolFits"
	PoolsExhausted       Code = "PoolsExhausted"
	UnknownPool          Code = "UnknownPool"
	PoolNotAllowed       Code = "PoolNotAllowed"
	PoolInvalid          Code = "PoolInvalid"
	AddressNotInPool     Code = "AddressNotInPool"
	AddressInUse         Code = "AddressInUse"
	AddressReleasing     Code = "AddressFreeing"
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

// NeverAnnounced is the reason of the Service condition heraldlb.io/Tentative.
const NeverAnnounced Code = "NeverAnnounced"

// Reasons of the Service condition heraldlb.io/Shareable.
const (
	SharingEnabled Code = "SharingTerms"
)

// Reasons of the Service condition heraldlb.io/Announced.
const (
	Announcing      Code = "Announcing"
	NoAddress       Code = "NoAddress"
	NoAdvertisement Code = "NoAdvertisement"
	NoEndpoints     Code = "NoEndpoints"
	NoCandidate     Code = "NoCandidate"
	NoSpeaker       Code = "NoSpeaker"
	NoSession       Code = "NoSession"
	ProxyNotReady   Code = "ProxyNotReady"
	AddressConflict Code = "AddressConflict"
)

// Reasons why a node does or does not announce a Service.
const (
	NodeOwner              Code = "Owner"
	NodeNotElected         Code = "NotElected"
	NodeNotSelected        Code = "NodeNotSelected"
	NodeExcluded           Code = "NodeExcluded"
	NodeNetworkUnavailable Code = "NodeNetworkUnavailable"
	NodeNoEndpoint         Code = "NoLocalEndpoint"
	NodeNoInterface        Code = "NoInterface"
	NodeNotAlive           Code = "NoLiveSpeaker"
	NodeNoPeer             Code = "NoPeer"
)

// Reasons of the events about dead nodes. NodeDead is also the reason of the condition Ready of their Pods.
const (
	NodeDead            Code = "NodeDead"
	NodeRecovered       Code = "NodeBack"
	TooManyDeadNodes    Code = "TooManyDeadNodes"
	DeadNodeUnconfirmed Code = "DeadNodeUnconfirmed"
	LastReadyPods       Code = "LastReadyPods"
)

// Reasons of the Service condition heraldlb.io/Rules.
const (
	RulesApplied  Code = "RulesSet"
	NeedsNetAdmin Code = "NeedsNetAdmin"
	RulesRefused  Code = "RulesRefused"
	RulesFailed   Code = "RulesFailed"
	PodNotOnOwner Code = "PodElsewhere"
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
	OutsideNodeSubnets Code = "OutsideNetworks"
	AddressLeased      Code = "AddressLeased"
	NoPrefix           Code = "NoPrefix"
	GatewayUnused      Code = "GatewayUnused"
	ReservationShort   Code = "ReservationIncomplete"
	ReservationQuota   Code = "ReservationOverQuota"
	ReservationPending Code = "ReservationWaits"
)

func list() []Info {
	return []Info{
		{AddressAssigned, Allocated, true, "The Service has all the addresses that it wants.", ""},
		{AddressKept, Allocated, true, "The Service keeps its address, although Herald cannot use the pool now: the pool is invalid, or Herald cannot read any pool.", "Repair the pool that the message names."},
		{SecondFamilyMissing, Allocated, true, "The Service has ipFamilyPolicy PreferDualStack and an address of one family. No address of the other family is free.", "If you want both families, add addresses of the missing family to a pool."},
		{NoPools, Allocated, false, "There is no IPAddressPool.", "Create an IPAddressPool in Herald's namespace."},
		{NoEligiblePool, Allocated, false, "No pool may serve this Service. The message gives the reason for each pool.", "Change what the message says of one pool: its serviceAllocation, or the families of its addresses. For a pool with autoAssign: false, ask with the annotation metallb.io/address-pool."},
		{PoolsExhausted, Allocated, false, "Every pool that may serve the Service is full.", "Add addresses to one of the pools that the message names, or delete Services that you do not need. The Service that has waited longest is served first."},
		{UnknownPool, Allocated, false, "The Service asks for a pool that does not exist.", "Correct the annotation metallb.io/address-pool, or create the pool."},
		{PoolNotAllowed, Allocated, false, "The Service asks for a pool that may not serve it, because of the pool's serviceAllocation.", "Ask for another pool, or change the pool's serviceAllocation."},
		{PoolInvalid, Allocated, false, "The Service asks for a pool that is invalid.", "Repair the pool: its condition Valid says what is wrong."},
		{AddressNotInPool, Allocated, false, "The Service asks for an address that is in no pool that may serve it.", "Ask for another address, or add the address to a pool."},
		{AddressInUse, Allocated, false, "The Service asks for an address that another Service has and does not share.", "Ask for another address, or let both Services share it with metallb.io/allow-shared-ip."},
		{AddressReleasing, Allocated, false, "The controller is taking the address, or an address that counts for the same quota, from another Service.", "Wait a moment. If the reason stays, the controller cannot update the Service that the message names: see the log of the controller."},
		{LeasePending, Allocated, false, "The pool asks the DHCP server for an address.", "Wait a few seconds."},
		{LeaseFailed, Allocated, false, "No DHCP server answers, or it offers an address that the Service cannot have. Herald asks again every 10 seconds.", "Do what the message says. status.dhcp of the pool has the MAC address to look for in the log of the server."},
		{LeaseNotRenewed, Allocated, true, "The Service has an address from DHCP, but will lose it, because its lease is not renewed. The message says when, and why.", "Before the lease ends, see that the DHCP server answers the nodes. status.dhcp of the pool has the MAC address to look for in its log."},
		{SharingRefused, Allocated, false, "The Service wants to share an address, but its sharing key, ports or Pods do not fit. The message names the other Service, and the rule.", "Change what the message names, in one of the two Services, or let the Service have an address of its own."},
		{InvalidRequest, Allocated, false, "An annotation or spec.loadBalancerIP of the Service is invalid.", "Correct the value that the message names."},
		{FamilyMismatch, Allocated, false, "The Service asks for addresses of other families than it has.", "Ask only for families in spec.ipFamilies. With RequireDualStack, ask for one address of each."},
		{DualStackUnavailable, Allocated, false, "The Service has ipFamilyPolicy RequireDualStack, but the pools cannot give it an address of each family.", "Add addresses of the missing family to a pool, or use PreferDualStack."},
		{HeadlessService, Allocated, false, "The Service is headless: it has no ClusterIP to which Herald could send traffic.", "Remove clusterIP: None."},
		{ServiceDeleting, Allocated, false, "The Service is being deleted and waits for a finalizer. It keeps its addresses until then, but gets no new ones.", "Wait until the Service is gone, and create it again."},
		{QuotaExceeded, Allocated, false, "A pool has free addresses, but the quota of the namespace is used up. The message shows the quota.", "Delete a Service of the namespace that you do not need, or raise the quota in spec.quotas of the pool."},
		{AddressReserved, Allocated, false, "The Service asks for an address that is reserved for other Services.", "Ask for another address, or change the IPReservation that the message names."},
		{AddressOccupied, Allocated, false, "The Service asks for an address that the cluster itself uses. The message names the node, the API server or the network. Or it asks for the address of a node, and uses a port that the node needs.", "Ask for another address, or use another port."},
		{OtherLoadBalancer, Allocated, true, "Another load balancer has given the Service its address, and no pool is for the Service. Herald leaves the address alone and does not announce it.", ""},

		{NeverAnnounced, Tentative, true, "No node has announced the addresses in the message yet. If another machine has one of them, the Service gets another address. The condition goes with the first announcement: from then on the Service keeps its address.", ""},
		{SharingEnabled, Shareable, true, "The Service has a sharing key. The message shows the terms under which it has its address. If you change one of them so that the Service does not fit the others with this address any more, this Service gets another address.", ""},

		{Announcing, Announced, true, "Each address of the Service is announced. The message names a node that announces it.", ""},
		{NoAddress, Announced, false, "The Service has no address yet.", "See the condition heraldlb.io/Allocated."},
		{NoAdvertisement, Announced, false, "No L2Advertisement or BGPAdvertisement selects both the Service and the pool of its address.", "Let an L2Advertisement or a BGPAdvertisement select them, or create one. Without ipAddressPools it selects all pools."},
		{NoEndpoints, Announced, false, "The Service has no ready endpoint, or none with a port that its targetPort names.", "See why the Pods of the Service are not ready, and whether the selector and the targetPort of the Service are correct. If every node serves it without Pods, set the annotation heraldlb.io/announce-without-endpoints to \"true\"."},
		{NoCandidate, Announced, false, "There are advertisements, but no node may announce the Service. The message gives the reason for each node.", "Solve the problem of at least one node."},
		{NoSpeaker, Announced, false, "No speaker runs on the nodes that may announce the Service.", "See why the speaker Pods on these nodes are not running."},
		{NoSession, Announced, false, "No node that may announce the Service with BGP has a session with a router.", "See what is wrong with the sessions: heraldctl bgp sessions, or kubectl get bgpsessions -A -o wide."},
		{ProxyNotReady, Announced, false, "The node waits until kube-proxy can serve the Service, for at most 10 seconds. With externalTrafficPolicy Cluster it waits for --bgp-announce-delay.", "See whether kube-proxy runs on the node, and what its log says."},
		{AddressConflict, Announced, false, "Another machine on the network uses the address. The message shows its MAC address.", "Find the machine with this MAC address, or remove the address from the pool. If kube-proxy runs in IPVS mode, set strictARP: true."},

		{NodeOwner, Node, true, "The node announces the Service.", ""},
		{NodeNotElected, Node, true, "The node could announce the Service, but another node does.", ""},
		{NodeNotSelected, Node, false, "No advertisement of the Service selects the node.", "Change nodeSelectors of the advertisement."},
		{NodeExcluded, Node, false, "The node has the label node.kubernetes.io/exclude-from-external-load-balancers.", "Remove the label, or run Herald with --ignore-exclude-lb."},
		{NodeNetworkUnavailable, Node, false, "The condition NetworkUnavailable of the node is True.", "Repair the network of the node. The network plug-in then clears the condition."},
		{NodeNoEndpoint, Node, false, "The Service has externalTrafficPolicy Local, and no ready endpoint on the node.", ""},
		{NodeNoInterface, Node, false, "The node has none of the interfaces that may announce the Service, or they are down.", "Correct interfaces of the L2Advertisement, or bring the interface up."},
		{NodeNotAlive, Node, false, "The other speakers do not hear a speaker on the node.", "See whether the speaker Pod on the node runs, and whether a firewall blocks the port of the speakers (7946 by default) between the nodes."},
		{NodeNoPeer, Node, false, "No valid BGPPeer selects the node, or the BGPAdvertisement does not name it.", "Change nodeSelectors of the BGPPeer, or peers of the BGPAdvertisement."},

		{NodeRecovered, DeadNode, true, "The node lives again. Its Pods are ready again, or the kubelet will say whether they are.", ""},
		{NodeDead, DeadNode, false, "No speaker hears the node, and the controller cannot reach it. Its Pods behind load balancer Services are marked not ready.", "Repair the node. Its Pods become ready again when it is back."},
		{TooManyDeadNodes, DeadNode, false, "The node seems dead, but so do more than a third of the nodes. Its Pods stay ready, because the network may be the cause.", "Repair the network, or the nodes."},
		{DeadNodeUnconfirmed, DeadNode, false, "No speaker hears the node, but the controller cannot confirm it, because it reaches fewer than two of the other nodes. The Pods of the node stay ready.", "See whether a NetworkPolicy or a firewall keeps the controller from the kubelet port of the nodes (10250)."},
		{LastReadyPods, DeadNode, false, "The node is dead, but a Service has no ready Pods on other nodes. The Pods stay ready.", "Run more replicas, and spread them over the nodes."},

		{RulesApplied, Rules, true, "The Service gets what its annotations heraldlb.io/egress and heraldlb.io/wake-clients ask for.", ""},
		{NeedsNetAdmin, Rules, false, "The Service asks for rules in the kernel, and the speakers may not set any.", "Set speaker.netAdmin: true in the values of the chart."},
		{RulesRefused, Rules, false, "The Service cannot have what its annotations ask for.", "Change the field or the annotation that the reason RulesRefused names."},
		{RulesFailed, Rules, false, "The node that has the address cannot set all its rules.", "Repair what the message names."},
		{PodNotOnOwner, Rules, false, "A Pod runs on another node than the one that has the address, so it calls out as other Pods do.", "Run one replica, or keep all of them on one node with podAffinity."},

		{ObjectValid, Object, true, "The object is in use.", ""},
		{BadAddress, Object, false, "An entry in addresses is neither a prefix nor a range.", "Write it like 192.0.2.0/24 or 192.0.2.10-192.0.2.20."},
		{PoolOverlap, Object, false, "The pool overlaps with an older pool. Services keep their addresses, but the pool gives out no new ones.", "Remove the shared addresses from one of the two pools."},
		{BadSelector, Object, false, "A label selector is invalid.", "Correct the selector that the message names."},
		{UnknownReference, Object, false, "The object names another object that does not exist. An advertisement still works for the pools and peers that exist.", "Create that object, or correct the name."},
		{UnknownCommunity, Object, false, "A community is neither n:n nor large:n:n:n, nor a name in a Community object.", "Correct it, or define the name in a Community object."},
		{DuplicateCommunity, Object, false, "An older Community object defines the same name.", "Rename one of them."},
		{ConflictingLocal, Object, false, "An older BGPAdvertisement sets another localPref for the same prefix, node and peer.", "Set the same localPref in both, or limit the nodes or peers of one of them."},
		{BadField, Object, false, "A field has an invalid value.", "Correct the value that the message names."},
		{NoNodeSelected, Object, false, "The advertisement selects no node, so it announces nothing.", "Correct nodeSelectors, or label a node."},
		{NoInterfaceFound, Object, false, "No node that the L2Advertisement selects has one of its interfaces up, so it announces nothing.", "Correct interfaces. Without interfaces, Herald uses all of them."},
		{AddressLeased, Object, true, "Another pool has leased an address of this pool, so a DHCP server gives out addresses of its range. This pool leaves that address out.", "Take the addresses of the pool out of the range of the DHCP server, or the other way round."},
		{GatewayUnused, Object, true, "The L2Advertisement names a gateway, but the speakers may not set rules, so replies take the routes of the node.", "Set speaker.netAdmin: true in the values of the chart."},
		{NoPrefix, Object, false, "The pool follows an IPv6 prefix, and most nodes do not have one yet. This lasts some seconds after you have created the pool.", "Let the nodes accept router advertisements: with forwarding, that needs accept_ra=2. Check spec.ipv6Prefix.within."},
		{OutsideNodeSubnets, Object, true, "No node has an interface in the network of the pool, although the pool is announced with ARP and NDP only, or asks a DHCP server there.", "If clients have no route to a node, use addresses of the network of the nodes, or announce the pool with BGP. With DHCP, correct spec.dhcp.network."},

		{AddressOutsidePool, Object, false, "An address of the IPReservation is in no pool that its namespace may use.", "Choose another address, or change serviceAllocation of the pool."},
		{ReservedByOther, Object, false, "Another IPReservation has an address that this one wants.", "Choose another address, or delete the other IPReservation."},
		{UsedByOther, Object, false, "A Service of another namespace uses an address that the IPReservation wants.", "Choose another address. A namespace can reserve only addresses that no other namespace uses."},
		{ReservationShort, Object, false, "The pool has fewer free addresses than the IPReservation wants. The IPReservation gets more when they become free.", "Lower the number, or add addresses to the pool."},
		{ReservationQuota, Object, false, "The namespace may not reserve so many addresses. The message names the limit: a quota of the pool, or the number of Services of type LoadBalancer that a ResourceQuota allows (16 addresses of each family without one).", "Lower the number, or raise the limit that the message names: spec.quotas of the pool, or services.loadbalancers in a ResourceQuota of the namespace."},
		{ReservationPending, Object, true, "Another Service has an address of the IPReservation. The Service keeps it. When it gives the address up, the IPReservation gets it.", "Wait, or delete that Service."},
	}
}
