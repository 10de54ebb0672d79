// SPDX-License-Identifier: Apache-2.0

// Package api holds the names Herald shares with its users: labels,
// annotations, condition types, event reasons and event sources.
//
// The kinds themselves are in the packages below it: v1beta1 and v1beta2
// (group metallb.io) and v1alpha1 (group heraldlb.io).
package api

// Groups of the API.
const (
	// GroupMetalLB is the group of every configuration kind. It is MetalLB's,
	// so that manifests work unchanged with either implementation.
	GroupMetalLB = "metallb.io"
	// GroupHerald is the group of the kinds that only Herald has.
	GroupHerald = "heraldlb.io"
)

// Prefixes of annotations. A MetalLB annotation may be written with either; when both are present the one with Prefix
// counts.
const (
	Prefix       = "metallb.io/"
	PrefixLegacy = "metallb.universe.tf/"
)

// Annotations read from a Service.
const (
	// AnnotationLoadBalancerIPs is a comma-separated list of up to 16 requested IPs.
	AnnotationLoadBalancerIPs       = Prefix + "loadBalancerIPs"
	AnnotationLoadBalancerIPsLegacy = PrefixLegacy + "loadBalancerIPs"

	// AnnotationAddressPool names the pool the addresses must come from.
	AnnotationAddressPool       = Prefix + "address-pool"
	AnnotationAddressPoolLegacy = PrefixLegacy + "address-pool"

	// AnnotationAllowSharedIP is the sharing key: Services with the same
	// non-empty key may share an address.
	AnnotationAllowSharedIP       = Prefix + "allow-shared-ip"
	AnnotationAllowSharedIPLegacy = PrefixLegacy + "allow-shared-ip"

	// AnnotationDifferentPods, if "true" on all Services that share an IP, lets them have different Pods even with
	// externalTrafficPolicy Local. The IP then prefers a node that runs Pods of all of them.
	AnnotationDifferentPods = GroupHerald + "/allow-different-pods"

	// AnnotationL2MoveTo requests a switchover of the Service's VIPs to a node: "NODE TIME", with an RFC 3339 time, or
	// "NODE TIME IP" for one of several IPs. The speakers move the VIPs once, and only if TIME is at most a minute ago.
	// While the annotation is present, preferences and balancing do not move the VIPs away again.
	AnnotationL2MoveTo = GroupHerald + "/l2-move-to"

	// AnnotationEgress, if "true", makes the Pods of the Service use its LoadBalancer IPs as their source IPs (SNAT).
	// It needs speakers with NET_ADMIN.
	AnnotationEgress = GroupHerald + "/egress"

	// AnnotationWithoutEndpoints, if "true", declares that every node serves the Service, regardless of its endpoints
	// and its externalTrafficPolicy.
	AnnotationWithoutEndpoints = GroupHerald + "/announce-without-endpoints"

	// AnnotationHealthChecks, if "false", turns the health checks off for the Service: unanswered TCP connections are
	// not reported, and its VIPs stay on a hung node (one whose kernel responds, but whose processes do not).
	AnnotationHealthChecks = GroupHerald + "/health-checks"
)

// Annotations of other load balancers that are read from a Service. MetalLB's annotation for the same purpose wins.
const (
	// These are lists of requested IPs. Cilium writes the alias on the Service of a Gateway.
	AnnotationKubeVIPIPs     = "kube-vip.io/loadbalancerIPs"
	AnnotationCiliumIPs      = "lbipam.cilium.io/ips"
	AnnotationCiliumIPsAlias = "io.cilium/lb-ipam-ips"

	// These are sharing keys. kube-vip has none.
	AnnotationCiliumSharingKey      = "lbipam.cilium.io/sharing-key"
	AnnotationCiliumSharingKeyAlias = "io.cilium/lb-ipam-sharing-key"

	// These list the other namespaces in which a Service's Cilium sharing key applies, or "*" for all.
	AnnotationCiliumCrossNamespace      = "lbipam.cilium.io/sharing-cross-namespace"
	AnnotationCiliumCrossNamespaceAlias = "io.cilium/lb-ipam-sharing-cross-namespace"

	// AnnotationCiliumDifferentPods is like AnnotationDifferentPods.
	AnnotationCiliumDifferentPods = "lbipam.cilium.io/sharing-permit-different-pods"
)

// AnnotationDrain takes a Node out of service if it is "true": it announces no VIP of a Service. heraldctl
// drain sets it. Unlike LabelExcludeNode, it also applies with --ignore-exclude-lb, and only Herald reads it.
const AnnotationDrain = GroupHerald + "/drain"

// Annotations written to a Service.
const (
	// AnnotationAllocatedFromPool names the pool the addresses came from.
	AnnotationAllocatedFromPool       = Prefix + "ip-allocated-from-pool"
	AnnotationAllocatedFromPoolLegacy = PrefixLegacy + "ip-allocated-from-pool"

	// AnnotationAssignedAt records when each IP was assigned to the Service, as comma-separated ADDRESS=TIME pairs. IPs
	// that were assigned before Herald was installed are omitted.
	AnnotationAssignedAt = GroupHerald + "/assigned-at"
)

// Labels of the objects Herald writes.
const (
	// LabelNode, LabelServiceName and LabelServiceNamespace are set on every
	// ServiceL2Status, ServiceBGPStatus and (LabelNode only) BGPSession.
	LabelNode             = Prefix + "node"
	LabelServiceName      = Prefix + "service-name"
	LabelServiceNamespace = Prefix + "service-namespace"

	// LabelComponentType is ComponentController or ComponentSpeaker.
	LabelComponentType = Prefix + "component-type"
	// LabelNodeName is set on the ConfigurationState of a speaker.
	LabelNodeName = Prefix + "node-name"

	// LabelPeer names the BGPPeer of a BGPSession.
	LabelPeer = GroupHerald + "/peer"

	// LabelChartValue names the chart value, such as ipAddressPools or addresses, that defines an object.
	LabelChartValue = GroupHerald + "/chart-value"
	// LabelChartValueHash is a hash of the list entry that the controller last applied to an object. It starts with a
	// hash of the name, which distinguishes the object from a renamed copy.
	LabelChartValueHash = GroupHerald + "/chart-value-hash"
	// LabelChartListed marks a pool or L2Advertisement that has the name of a shorthand's, but is an entry of a list.
	LabelChartListed = GroupHerald + "/chart-listed"
)

// LeaseController is the name of the Lease, in Herald's namespace, that the controllers use for leader election.
const LeaseController = "herald-controller"

// LabelExcludeNode is the well-known label that keeps a node from announcing.
const LabelExcludeNode = "node.kubernetes.io/exclude-from-external-load-balancers"

// Values of LabelComponentType, and the names of ConfigurationState objects:
// ComponentController, and ComponentSpeaker followed by "-" and the node.
const (
	ComponentController = "controller"
	ComponentSpeaker    = "speaker"
)

// Prefixes for generated names of the per-Service status objects.
const (
	GenerateNameL2Status  = "l2-"
	GenerateNameBGPStatus = "bgp-"
)

// Condition types.
const (
	// ConditionValid is set on every configuration object.
	ConditionValid = "Valid"
	// ConditionAllocated is set on a Service by the controller.
	ConditionAllocated = GroupHerald + "/Allocated"
	// ConditionAnnounced is set on a Service by the controller, from what the
	// speakers report.
	ConditionAnnounced = GroupHerald + "/Announced"
	// ConditionClientsAnswered is set by the controller, as False, while most new connections to a Service get no
	// answer on a node that announces it. Otherwise the Service does not have this condition.
	ConditionClientsAnswered = GroupHerald + "/ClientsAnswered"
	// ConditionEgress is set by the controller on a Service with AnnotationEgress. It says whether the nftables rules
	// for the egress IP are in effect.
	ConditionEgress = GroupHerald + "/Egress"
	// ConditionPoolReconcilerValid is set on the controller's
	// ConfigurationState.
	ConditionPoolReconcilerValid = "poolReconcilerValid"
	// ConditionConfigReconcilerValid is set on a speaker's ConfigurationState.
	ConditionConfigReconcilerValid = "configReconcilerValid"
)

// Prefixes of the internal conditions, in which the controller stores its state for a Service. They are not a supported
// API, and any release may change or remove them. See docs/development/design.md#state-in-conditions.
const (
	// ConditionPrefixIP is followed by a LoadBalancer IP, with dashes in place of colons.
	ConditionPrefixIP = "ip." + GroupHerald + "/"
	// ConditionPrefixExternal is followed by an IP that the Service has because it listed it in spec.externalIPs.
	ConditionPrefixExternal = "external." + GroupHerald + "/"
	// ConditionPrefixHost is preceded by a LoadBalancer IP and a dot, and followed by the node whose own IP it is.
	ConditionPrefixHost = "host." + GroupHerald + "/"
	// ConditionPrefixSharing is followed by a hash of the properties on which Services with the same IP rely, such as
	// the sharing key and traffic policy, as of when the Service last got or kept its IPs.
	ConditionPrefixSharing = "sharing." + GroupHerald + "/"
	// ConditionPrefixL2 is followed by the node that answers ARP and NDP for the Service, or that last did. If the
	// Service's IPs are announced separately, this prefix and the next one are preceded by an IP and a dot.
	ConditionPrefixL2 = "l2." + GroupHerald + "/"
	// ConditionPrefixBGP is followed by the node that ConditionAnnounced names, of all that advertise the Service.
	ConditionPrefixBGP = "bgp." + GroupHerald + "/"
	// ConditionPrefixRestart is followed by how long routers keep that node's routes while its speaker restarts, such
	// as 2m0s. It is a subdomain of ConditionPrefixBGP, and may be preceded by an IP in the same way.
	ConditionPrefixRestart = "restart." + ConditionPrefixBGP
)

// Reasons of the conditions of a ConfigurationState.
const (
	ReasonReconciled         = "Reconciled"
	ReasonConfigurationError = "ConfigurationError"
	ReasonUnknownError       = "UnknownError"
)

// Sources of events, named as in MetalLB so that existing alerts keep working. The controller sends the events of both.
const (
	EventSourceController = "metallb-controller"
	EventSourceSpeaker    = "metallb-speaker"
)

// Reasons of events of the controller.
const (
	EventIPAllocated            = "IPAllocated"
	EventClearAssignment        = "ClearAssignment"
	EventAllocationFailed       = "AllocationFailed"
	EventLoadBalancerFailed     = "LoadBalancerFailed"
	EventAdditionalAssignFailed = "AdditionalAssignFailed"
	EventLeaseNotRenewed        = "LeaseNotRenewed"
	EventDeprecatedAnnotation   = "deprecatedAnnotation"
	EventMisspeltAnnotation     = "misspeltAnnotation"
	// EventOverwritten is a warning about a Service on which another controller keeps reverting Herald's changes.
	EventOverwritten = "Overwritten"
	// EventHealthCheckFailover says that a Service has moved away from a hung node.
	EventHealthCheckFailover = "HealthCheckFailover"
	// EventInvalid is sent, as a warning, about a configuration object that
	// became invalid.
	EventInvalid = "Invalid"
)

// Reasons of events about who announces a Service.
const (
	EventNodeAssigned   = "nodeAssigned"
	EventAnnounceFailed = "announceFailed"
)
