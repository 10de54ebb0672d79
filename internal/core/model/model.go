// SPDX-License-Identifier: Apache-2.0

// Package model is the vocabulary of Herald: what a cluster looks like to the
// planners.
//
// A Snapshot is everything one plan is made from. It is built at the edge (by
// internal/kube/snapshot) out of Kubernetes objects, with every string parsed
// into a type that cannot be wrong. Planners read it and never change it.
//
//	Kubernetes objects --snapshot.Build--> model.Snapshot --ipam.Plan-----> assignments
//	                                                  \-announce.Plan-> what a node announces
//
// All slices are sorted as their comments say, so that the same cluster always
// gives the same bytes.
package model

import (
	"cmp"
	"net/netip"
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
	return cmp.Or(strings.Compare(k.Namespace, o.Namespace), strings.Compare(k.Name, o.Name))
}

// Snapshot is the state of a cluster at one moment, as far as Herald cares.
type Snapshot struct {
	// Cluster tells this cluster from others on the same network. It is empty unless a pool uses DHCP.
	Cluster string `json:",omitempty"`

	Pools             []Pool             // by name
	Namespaces        []Namespace        // by name
	Services          []Service          // by creation time, then key: older first
	Reservations      []Reservation      // by creation time, then key: older first
	Remembered        []Remembered       // by key
	Occupied          []Occupied         // by From, disjoint; only what is in a pool
	Nodes             []Node             // by name
	L2Advertisements  []L2Advertisement  // by name; only valid ones
	BGPAdvertisements []BGPAdvertisement // by name; only valid ones
	Peers             []Peer             // by name; only valid ones
	BFDProfiles       []BFDProfile       // by name; only valid ones
}

// Namespace carries the labels that pool restrictions select by.
type Namespace struct {
	Name   string
	Labels map[string]string
	// LoadBalancers is how many Services of type LoadBalancer the ResourceQuotas
	// of the namespace allow; nil: any number.
	LoadBalancers *int64
}

// Node is a machine that may announce addresses.
type Node struct {
	Name   NodeName
	Labels map[string]string
	// Annotations are those that begin with heraldlb.io/.
	Annotations map[string]string `json:",omitempty"`
	// NetworkUnavailable is the Node condition of that name being True.
	NetworkUnavailable bool
	// Excluded means the node carries the label
	// node.kubernetes.io/exclude-from-external-load-balancers and Herald was
	// not told to ignore it.
	Excluded bool
	// Addresses are the node's InternalIPs, in the order of its status.
	Addresses []netip.Addr
	// PodCIDRs are its spec.podCIDRs.
	PodCIDRs []netip.Prefix `json:",omitempty"`
}

// Pool is a set of addresses that Services may get.
type Pool struct {
	Name          string
	Ranges        []Range // sorted by From, disjoint
	AutoAssign    bool
	AvoidBuggyIPs bool
	// Pin restricts the pool to some Services; nil is a generic pool.
	Pin *Pin
	// Quotas limit what a namespace may hold of the pool.
	Quotas []Quota
	// NamespaceSharing means that only Services of the same namespace may come to
	// share an address of the pool.
	NamespaceSharing bool
	// AllowEgress lets Pods call out with the addresses.
	AllowEgress bool `json:",omitempty"`
	// With Prefix or DHCP, the network decides the Ranges (package dynamic).
	Prefix *PrefixSource `json:",omitempty"`
	DHCP   *DHCPSource   `json:",omitempty"`
	// LeasedElsewhere are the ranges of the object in which other pools have leases. Ranges has only the rest of them.
	LeasedElsewhere []Range `json:",omitempty"`
	// Frozen means the object is invalid as it stands now. What was assigned
	// from it stays assigned, and nothing new is handed out. Ranges may be
	// empty then.
	Frozen bool
}

// Contains reports whether a lies in one of the pool's ranges.
func (p *Pool) Contains(a netip.Addr) bool {
	for _, r := range p.Ranges {
		if r.Contains(a) {
			return true
		}
	}
	return false
}

// Pin is a pool's serviceAllocation: who may get addresses from it without
// asking, and how early the pool is tried.
type Pin struct {
	// Priority: lower first; 0 means last.
	Priority int
	// Namespaces and NamespaceSelectors form a union; both nil means every
	// namespace. A Pin whose selectors match nothing matches no Service.
	Namespaces         []string
	NamespaceSelectors []Selector
	// ServiceSelectors: any of them; nil means every Service.
	ServiceSelectors []Selector
}

// Range is an inclusive range of addresses of one family.
type Range struct {
	From netip.Addr
	To   netip.Addr
}

// Contains reports whether a lies in the range.
func (r Range) Contains(a netip.Addr) bool {
	return a.BitLen() == r.From.BitLen() && r.From.Compare(a) <= 0 && a.Compare(r.To) <= 0
}

// Without returns what is left of the range beside some holes, which are sorted and disjoint.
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

// String returns the address, or the first and the last one.
func (r Range) String() string {
	if r.From == r.To {
		return r.From.String()
	}
	return r.From.String() + "-" + r.To.String()
}

// Family is an IP family.
type Family uint8

// The two families. They index what exists once per family.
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

// Service is a Service of type LoadBalancer that is Herald's to serve.
type Service struct {
	Key ServiceKey
	// ID is a hash of the UID. It tells the Service from a former one with the same name.
	ID      uint64
	Created time.Time
	Labels  map[string]string
	// Deleting means that the object has a deletionTimestamp, and waits for a
	// finalizer. Until it is gone it is like any other, but gets no new address.
	Deleting bool

	Families     []Family // of its ClusterIPs, in their order; empty when headless
	FamilyPolicy FamilyPolicy
	Headless     bool
	Ports        []Port

	// Everywhere says that every node serves the Service, whatever its Endpoints are.
	Everywhere bool `json:",omitempty"`
	// Local is externalTrafficPolicy: Local, unless Everywhere.
	Local bool
	// HealthPort is where kube-proxy of each node says whether it serves the
	// Service there (spec.healthCheckNodePort); 0 unless Local.
	HealthPort uint16
	// BackendKey is a canonical form of the Pod selector; empty without a selector,
	// and for Services that neither are Local nor have a SharingKey. Two Services of
	// one namespace have the same Pods if it is the same, and not empty.
	BackendKey string
	// SharingKey is the value of allow-shared-ip, or of Cilium's annotation; empty: the address is not shared.
	SharingKey string
	// SharingTerms are the terms under which the Service got, or kept, its addresses:
	// what Snapshot.SharingTerms returned then. Zero: none were recorded.
	SharingTerms SharingTerms `json:",omitzero"`

	Request Request
	// Move requests that another node answers for the addresses; zero: there is no valid request.
	Move Move
	// Rules is nil unless it asks for any.
	Rules *Rules `json:",omitempty"`

	// Assigned are the addresses in status.loadBalancer.ingress, in their order.
	Assigned []netip.Addr
	// Foreign says that Herald has not confirmed all of Assigned for the Service: another program may have written some.
	Foreign bool
	// AssignedPools are the pools of the annotation ip-allocated-from-pool.
	AssignedPools []string
	// RestoredIPs are the addresses that the Service had before it was restored from a backup, as long as it has none.
	RestoredIPs []netip.Addr
	// Tentative are those of Assigned that were never announced for the Service. Only such an address is exchanged
	// when another machine has it.
	Tentative []netip.Addr
	// Owner is the node that answers for the addresses with ARP or NDP, as the Service says; empty: it names none.
	Owner NodeName

	// Endpoints counts serving endpoints per node, by node name. An endpoint
	// serves if it is ready, or, when none of the Service is ready, if it
	// still serves while terminating (as kube-proxy does).
	Endpoints []NodeEndpoints
	// Unserved says for each Family whether the Service has an address of it, while all serving endpoints are of the other one.
	Unserved [2]bool
	// Portless says that endpoints serve, but none of them has a port that the Service names.
	Portless bool
}

// Request is what the user asked for on the Service itself.
type Request struct {
	// Addresses were asked for by annotation or spec.loadBalancerIP; at most
	// one per family.
	Addresses []netip.Addr
	// FromOtherLB says that Addresses and Invalid come from an annotation of another load balancer, which may still serve the Service.
	FromOtherLB bool `json:",omitempty"`
	// Pool was asked for by annotation.
	Pool string
	// Invalid says, when not empty, why the request cannot be understood. The
	// Service then gets nothing new.
	Invalid string
	// Deprecated names annotations with the old prefix that were honoured.
	Deprecated []string
}

// NodeEndpoints is the number of serving endpoints of a Service on one node.
type NodeEndpoints struct {
	Node  NodeName
	Count int
	// Draining endpoints terminate while others of the Service are ready, so
	// they do not count; they still serve.
	Draining int
}
