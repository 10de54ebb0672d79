// SPDX-License-Identifier: Apache-2.0

// Package model describes a cluster as Herald's planners see it.
//
// A Snapshot is the complete input of one plan. Package internal/kube/snapshot
// builds it from Kubernetes objects, and parses and validates every string on
// the way. Planners read it and never modify it.
//
//	Kubernetes objects --snapshot.Build--> Snapshot --ipam.Plan------> each Service's IPs
//	                                                \-announce.Plan--> what a node announces
//
// All slices are sorted as their comments say, so that the same cluster always
// gives the same plan.
package model

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// NodeName is the name of a Kubernetes Node, which is also its name in gossip.
type NodeName string

// ServiceKey names a Service.
type ServiceKey struct {
	Namespace string
	Name      string
}

// String returns "namespace/name".
func (k ServiceKey) String() string { return k.Namespace + "/" + k.Name }

// Compare orders keys by namespace, then name.
func (k ServiceKey) Compare(o ServiceKey) int {
	if k.Namespace != o.Namespace {
		return strings.Compare(k.Namespace, o.Namespace)
	}
	return strings.Compare(k.Name, o.Name)
}

// Snapshot is the part of a cluster's state that Herald uses, at one moment.
type Snapshot struct {
	// Cluster distinguishes this cluster from others that use the same DHCP server. It is empty
	// unless a pool uses DHCP.
	Cluster string `json:",omitempty"`

	Pools             []Pool             // by name
	Namespaces        []Namespace        // by name
	Services          []Service          // by creation time, then key: older first
	Reservations      []Reservation      // by creation time, then key: older first
	Remembered        []Remembered       // by key
	Occupied          []Occupied         // by IP; only IPs in pools
	Listings          []Listing          // by IP, then key; only IPs in pools that are not Occupied
	Nodes             []Node             // by name
	L2Advertisements  []L2Advertisement  // by name; only valid ones
	BGPAdvertisements []BGPAdvertisement // by name; only valid ones
	Peers             []Peer             // by name; only valid ones
	BFDProfiles       []BFDProfile       // by name; only valid ones

}

// Namespace is a Kubernetes Namespace. Pools and quotas select it by its name or labels.
type Namespace struct {
	Name   string
	Labels map[string]string
	// LoadBalancers is how many Services of type LoadBalancer the ResourceQuotas
	// of the namespace allow. Nil means no limit.
	LoadBalancers *int64
}

// Node is a Kubernetes Node, which may announce VIPs.
type Node struct {
	Name   NodeName
	Labels map[string]string
	// Annotations are those that begin with heraldlb.io/.
	Annotations map[string]string `json:",omitempty"`
	// NetworkUnavailable means that the Node condition of that name is True.
	NetworkUnavailable bool
	// Excluded means the node carries the label
	// node.kubernetes.io/exclude-from-external-load-balancers and Herald was
	// not told to ignore it.
	Excluded bool
	// Drained means that the node is out of service for maintenance (annotation heraldlb.io/drain).
	Drained bool `json:",omitempty"`
	// Departure is set while Kubernetes says that the node is leaving.
	Departure Departure `json:",omitempty"`
	// Addresses are the node's InternalIPs, in the order of its status.
	Addresses []netip.Addr
	// ExternalAddresses are the node's ExternalIPs, in the order of its status.
	ExternalAddresses []netip.Addr `json:",omitempty"`
	// PodCIDRs is the node's spec.podCIDRs.
	PodCIDRs []netip.Prefix `json:",omitempty"`
}

// Pool is an IPAddressPool: a set of LoadBalancer IPs to allocate to Services.
type Pool struct {
	Name          string
	Ranges        []Range // sorted by From, disjoint
	AutoAssign    bool
	AvoidBuggyIPs bool
	// Pin restricts the pool to some Services. Nil means that it admits all.
	Pin *Pin
	// Quotas limit how many IPs of the pool a namespace may have.
	Quotas []Quota
	// NamespaceSharing means that a Service may start to share an IP of the pool only
	// with Services of its own namespace.
	NamespaceSharing bool
	// AllowEgress lets Pods use the pool's IPs as their source IP (SNAT).
	AllowEgress bool `json:",omitempty"`
	// If Prefix or DHCP is set, Ranges follow from the IPv6 prefixes or the leases (package ipam/dynamic).
	Prefix *PrefixSource `json:",omitempty"`
	DHCP   *DHCPSource   `json:",omitempty"`
	// LeasedElsewhere are the entries of spec.addresses that contain an IP which a DHCP pool has leased.
	// Ranges has these entries without the leased IPs.
	LeasedElsewhere []Range `json:",omitempty"`
	// Frozen means that the pool has no valid version, is waiting for its ranges, or is being deleted. It allocates no
	// IPs, but Services keep theirs. Ranges may be incomplete or empty then.
	Frozen bool
	// Deleting means that the pool was deleted, but still has a finalizer. Such a pool is also Frozen.
	Deleting bool `json:",omitempty"`
	// RecoveringLeases means that a DHCP pool was recreated, and its status does not yet list the leases that Services
	// still use. The pool is valid, but the allocator treats it as frozen so that those Services keep their IPs. Only
	// dynamic.Plan sets this field, on its own copy of the snapshot.
	RecoveringLeases bool `json:",omitempty"`
	// Missing marks the frozen placeholder for a pool that was just deleted, and may be about to be recreated.
	Missing bool `json:",omitempty"`
}

// Contains reports whether a lies in one of the pool's ranges.
func (p *Pool) Contains(a netip.Addr) bool {
	return slices.ContainsFunc(p.Ranges, func(r Range) bool { return r.Contains(a) })
}

// IPVSInterface is where kube-proxy in IPVS mode puts the IPs of Services, on all nodes.
const IPVSInterface = "kube-ipvs0"

// Pin is a pool's spec.serviceAllocation: which Services may get IPs from the pool,
// and how early it is tried.
type Pin struct {
	// Priority orders the pools: lower values are tried first, but 0 is tried last.
	Priority int
	// Namespaces and NamespaceSelectors form a union; both nil means every
	// namespace. A Pin whose selectors match nothing matches no Service.
	Namespaces         []string
	NamespaceSelectors []Selector
	// ServiceSelectors admit a Service if any of them matches. Nil means every Service.
	ServiceSelectors []Selector
}

// Range is an inclusive range of IPs of one family.
type Range struct {
	From netip.Addr
	To   netip.Addr
}

// Contains reports whether a lies in the range.
func (r Range) Contains(a netip.Addr) bool {
	return a.BitLen() == r.From.BitLen() && r.From.Compare(a) <= 0 && a.Compare(r.To) <= 0
}

// Without returns the parts of the range that are in none of the holes. These must be sorted and disjoint.
func (r Range) Without(holes []Range) (out []Range) {
	for _, h := range holes {
		if !r.Contains(h.From) && !h.Contains(r.From) {
			continue
		}
		if r.From.Less(h.From) {
			out = append(out, Range{From: r.From, To: h.From.Prev()})
		}
		if !h.To.Less(r.To) {
			return out
		}
		r.From = h.To.Next()
	}
	return append(out, r)
}

// String returns "from-to", or just the IP if the range has only one.
func (r Range) String() string {
	if r.From == r.To {
		return r.From.String()
	}
	return r.From.String() + "-" + r.To.String()
}

// Family is an IP family.
type Family uint8

// The two families. They are the indexes of arrays with one element per family.
const (
	IPv4 Family = iota
	IPv6
)

// String returns "IPv4" or "IPv6".
func (f Family) String() string {
	if f == IPv4 {
		return "IPv4"
	}
	return "IPv6"
}

// FamilyOf returns the family of a.
func FamilyOf(a netip.Addr) Family {
	if a.Is4() {
		return IPv4
	}
	return IPv6
}

// FamilyPolicy is spec.ipFamilyPolicy of a Service.
type FamilyPolicy string

// The values of spec.ipFamilyPolicy.
const (
	SingleStack      FamilyPolicy = "SingleStack"
	PreferDualStack  FamilyPolicy = "PreferDualStack"
	RequireDualStack FamilyPolicy = "RequireDualStack"
)

// Port is one port of a Service as a client sees it.
type Port struct {
	Protocol string // TCP, UDP or SCTP
	Number   uint16
}

// Compare orders ports by protocol, then number.
func (p Port) Compare(o Port) int {
	return cmp.Or(strings.Compare(p.Protocol, o.Protocol), cmp.Compare(p.Number, o.Number))
}

// Service is a Service of type LoadBalancer that Herald is responsible for.
type Service struct {
	Key ServiceKey
	// ID is a hash of the UID. It distinguishes the Service from a deleted one with the same name.
	ID      uint64
	Created time.Time
	Labels  map[string]string
	// Deleting means that the object has a deletionTimestamp, and waits for a
	// finalizer. Until it is gone it is treated like any other, but gets no new IP.
	Deleting bool

	Families     []Family // of its ClusterIPs, in their order; empty when headless
	FamilyPolicy FamilyPolicy
	Headless     bool
	Ports        []Port // sorted

	// Everywhere means that every node may announce the Service, even without endpoints
	// (annotation announce-without-endpoints).
	Everywhere bool `json:",omitempty"`
	// Local means externalTrafficPolicy: Local. It is false if Everywhere is set.
	Local bool
	// HealthPort is spec.healthCheckNodePort, where kube-proxy reports whether its node
	// serves the Service. It is 0 unless Local is set, and while all endpoints are terminating.
	HealthPort uint16
	// BackendKey is a canonical form of the Pod selector. Two Services in one namespace have
	// the same Pods if their keys are equal and not empty. It is empty without a selector, and
	// for Services that are not Local and have no SharingKey.
	BackendKey string
	// SharingKey is the value of the allow-shared-ip annotation, or of Cilium's equivalent.
	// Empty means that the Service does not share its IPs.
	SharingKey string
	// SharingNamespaces are the namespaces whose Services it may start to share an IP with, sorted. They include its
	// own. Empty means all namespaces.
	SharingNamespaces []string `json:",omitempty"`
	// DifferentPods means that the Service consents to share its IPs with Services that have other Pods, even with
	// externalTrafficPolicy Local, and that these Pods influence its nodes (annotation allow-different-pods).
	DifferentPods bool `json:",omitempty"`
	// SharingProperties is what Snapshot.SharingProperties returned when the Service last got or kept
	// its IPs. The zero value means that nothing was recorded.
	SharingProperties SharingProperties `json:",omitzero"`

	// NoHealthChecks means that the Service is not watched for unanswered TCP connections, and that its VIPs stay on a
	// hung node (annotation health-checks).
	NoHealthChecks bool `json:",omitempty"`
	// SourceRanges is spec.loadBalancerSourceRanges, normalized by Outermost. If it is empty, all clients are allowed.
	SourceRanges []netip.Prefix `json:",omitempty"`

	Request Request
	// Move requests a switchover of the VIPs to another node. It is zero without a valid request.
	Move Move
	// Egress is nil unless an annotation requests egress.
	Egress *Egress `json:",omitempty"`

	// Assigned are the IPs in status.loadBalancer.ingress, in that order.
	Assigned []netip.Addr
	// Foreign means that Herald has not recorded all of Assigned as its own allocation: another
	// controller may have written some.
	Foreign bool
	// Records contains what Herald has recorded in the Service's status about each assigned IP.
	Records []IPRecord `json:",omitempty"`
	// Contested means that another controller keeps writing its own IPs to the status, so Herald leaves them alone.
	Contested bool `json:",omitempty"`
	// Losing means that the previous plan took an IP from the Service, and the controller is still holding that back.
	Losing bool `json:",omitempty"`
	// AssignedPools are the pools in the ip-allocated-from-pool annotation.
	AssignedPools []string
	// RestoredIPs are the IPs that the Service had before it was restored from a backup. They are
	// set only while Assigned is empty.
	RestoredIPs []netip.Addr
	// Tentative are the IPs in Assigned that were never announced for the Service. No node announces
	// such an IP while another host uses it.
	Tentative []netip.Addr
	// Owner is the node that answers ARP and NDP for the VIPs according to the Service's status.
	// It is empty if the status names none. If the IPs have different owners, it is one of them: see Records.
	Owner NodeName

	// Endpoints counts the serving endpoints on each node, sorted by node. As in kube-proxy, these
	// are the ready endpoints or, if the Service has none, the terminating ones that still serve.
	Endpoints []NodeEndpoints
	// TerminatingPorts lists, for each node, the TCP ports of the terminating endpoints that still serve there, sorted.
	// It is set only in speakers, and only if Local is true.
	TerminatingPorts map[NodeName][]netip.AddrPort `json:",omitempty"`
	// Unserved is set for a Family if the Service has an IP of that family, but all its serving
	// endpoints are of the other one.
	Unserved [2]bool
	// Portless means that there are serving endpoints, but none has a port that the Service names.
	Portless bool
}

// Admits reports whether SourceRanges let a client use the Service. Like HasPort, it runs for each SYN, and so must not
// scan a list whose length a tenant chooses.
func (s *Service) Admits(client netip.Addr) bool {
	return len(s.SourceRanges) == 0 || AnyContains(s.SourceRanges, client)
}

// SamePods reports whether two Services have the same Pods. Only equal selectors in one namespace prove that.
func (s *Service) SamePods(other *Service) bool {
	sameSelector := s.BackendKey != "" && s.BackendKey == other.BackendKey
	return s.Key == other.Key || (s.Key.Namespace == other.Key.Namespace && sameSelector)
}

// HasPort reports whether a port is one of the Service's.
func (s *Service) HasPort(port Port) bool {
	_, found := slices.BinarySearchFunc(s.Ports, port, Port.Compare)
	return found
}

// EndpointsOn returns the number of the Service's serving endpoints on a node.
func (s *Service) EndpointsOn(node NodeName) int {
	for _, e := range s.Endpoints {
		if e.Node == node {
			return e.Count
		}
	}
	return 0
}

// Request holds the IPs and the pool that a Service requests in its annotations or spec.
type Request struct {
	// Addresses are the IPs in an annotation or spec.loadBalancerIP: each once, and at most MaxRequestedIPs.
	Addresses []netip.Addr
	// ExternalIPs is spec.externalIPs. Those that are in a pool are requested too.
	ExternalIPs []netip.Addr `json:",omitempty"`
	// FromOtherLB means that Addresses and Invalid come from an annotation of another load balancer,
	// which may still serve the Service.
	FromOtherLB bool `json:",omitempty"`
	// Pool is the name of the requested pool, or empty.
	Pool string
	// Invalid, if not empty, says why the request is malformed. The Service then gets no new IP.
	Invalid string
	// Deprecated names annotations with the old prefix that were honoured.
	Deprecated []string
}

// NodeEndpoints is the number of serving endpoints of a Service on one node.
type NodeEndpoints struct {
	Node  NodeName
	Count int
	// Terminating is the number of terminating endpoints that still serve, but are not in Count
	// because the Service has ready ones.
	Terminating int
}

// PortRange is an inclusive range of port numbers. The zero value is empty.
type PortRange struct{ First, Last uint16 }
