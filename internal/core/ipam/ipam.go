// SPDX-License-Identifier: Apache-2.0

// Package ipam decides which Service has which LoadBalancer IP.
//
// Plan is a pure function from a snapshot of the cluster to one Decision per Service. It makes two passes over the
// Services, each from the oldest to the newest:
//
//	keep:   which assigned IPs does the configuration still allow?
//	choose: which Service lacks an IP, and what is the lowest eligible one?
//
// Between the two passes, IPReservations get their IPs (reserve.go), then the Services that return to a former IP
// (former.go), and then those that were restored from a backup (restore.go).
//
// Only the first pass takes IPs away. A freed IP can therefore go to a waiting Service in the same plan, and planning
// again on the result, with the cleared IPs remembered, changes nothing. A plan is the final state: it is the
// controller that waits before it revokes an IP.
//
// Pools are never enumerated. The cost depends on the number of IPs in use, so a /64 costs no more than a /28.
//
// A running controller uses an Allocator, which makes the same decisions but plans only what may have changed.
//
// # Terms
//
//	admits     a pool or reservation admits a Service if its selectors or lists of names match the Service
//	frozen     a frozen pool, such as an invalid one, allocates no new IPs, but Services keep those that they have
//	occupied   an occupied IP lies in a pool but is used by something else, such as a node
//	displaced  a displaced Service lost an IP to a pool edit or a sharing conflict, not at its own request
//	restored   a restored Service was recreated from a backup, and has its former IPs only in an annotation
//	claimed    a Service that had a claimed IP may come back for it, so others get it last
//	slot       an IP or pending DHCP lease, together with the Services that share it
//
// # When a Service keeps its IP
//
// A Service keeps an IP as long as the configuration allows it: a pool contains the IP and admits the Service, the
// Service still has that IP family, it can share the IP with all Services that had it first, and it requests nothing
// else. It also keeps the IP while the cluster cannot be read properly: there is no pool at all, the pool is frozen, or
// the namespace is not in the cache yet.
//
// Some requests for an IP or a pool cannot be met, whatever other Services do: the request is malformed, the pool is
// unknown, invalid or does not admit the Service, the IP is in no pool or of the wrong family. The Service then keeps
// what it has, and its reason says what is wrong with the request.
//
// If a request can be met in principle, the Service gives up what it no longer requests, even if it then has to wait.
// So two Services can swap their IPs.
//
// # Several IPs
//
// A Service may request several IPs of one family, with an annotation or in spec.externalIPs. Each is planned as a
// separate subrequest (subrequests.go). The Service gives up the IPs that it no longer requests, unless its entire
// request is refused. Further IPs count against the ResourceQuota of its namespace (resourcequota.go).
//
// # Sharing
//
// Services with the same sharing key can share an IP. A Service that joins must not use a port of the others, or change
// which nodes announce them (share.go). A Service that is edited while it shares an IP must still be compatible with
// the others, even if it is the oldest (keep.go). These rules apply to each IP on its own, because the IPs of a sharing
// Service are announced separately.
//
// # DHCP pools
//
// The ranges of a DHCP pool are the IPs that it has leased. While it has fewer than MaxLeases, it gives a Service a
// pending lease instead of an IP: the right to request one from the DHCP server (resource.go). Priorities, quotas and
// sharing apply to a pending lease as they do to an IP.
package ipam

import (
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Result is the outcome of Plan: the desired state of all Services, pools and IPReservations.
type Result struct {
	Services     []Decision // sorted by key
	Pools        []Usage    // sorted by name, one for each pool of the snapshot
	Reservations []Holding  // sorted by key
}

// Holding is the desired status of an IPReservation: the IPs that it holds, and the Services that use them. The caller
// writes it to the object, and the next snapshot contains it as model.Reservation.Held. This is how a reservation for
// "any 3 IPs of a pool" keeps the same three.
type Holding struct {
	Key       model.ReservationKey
	Addresses []Held // sorted by IP
	// Desired is the number of IPs that the reservation's spec asks for.
	Desired int
	// Reason is the Valid condition, which is True if the reason is Good.
	Reason reason.Reason
}

// Held is the status of one reserved IP in a Holding.
type Held struct {
	Address netip.Addr
	Pool    string // empty if no valid pool contains the IP
	State   HoldState
	// UsedBy are the Services that have the IP, sorted by key.
	UsedBy []model.ServiceKey
	// Last names the reservation's Services that use the IP, or were the last to use it. They get it back before other
	// Services of the reservation.
	Last []string
}

// HoldState indicates whether a reserved IP is in use, and by whom.
type HoldState string

// The states of a reserved IP.
const (
	Free    HoldState = ""        // available to the reservation's Services
	InUse   HoldState = "InUse"   // one of the reservation's Services has it
	Waiting HoldState = "Waiting" // another Service has it, and may keep it
)

// Decision is the desired allocation of one Service, and the reason for it.
//
// Package status compares it with the Service and writes only the differences. Each of these events is emitted once per
// change:
//
//	IPAllocated             Added is not empty
//	ClearAssignment         Cleared is not empty
//	AllocationFailed,       Reason is a problem that the Allocated condition does not show yet;
//	LoadBalancerFailed,     Reason.Code selects the event, and Reason.Text is its message
//	AdditionalAssignFailed
//	deprecatedAnnotation    Deprecated is not empty, and the Allocated condition changes
//
// Events are emitted only after the write succeeds. A conflict leads to a new snapshot and a new plan instead.
type Decision struct {
	Key model.ServiceKey
	// Addresses is the desired status.loadBalancer.ingress, in the order of the Service's IP families.
	Addresses []netip.Addr
	// ExternalIPs are those of Addresses that the Service has because it listed them in spec.externalIPs. They are
	// recorded in its status, so that a change of that field replaces them.
	ExternalIPs []netip.Addr `json:",omitempty"`
	// Pools is the desired value of the ip-allocated-from-pool annotation: the pools of Addresses, in the same order
	// and without duplicates. If it is empty, the annotation is removed.
	Pools []string
	// PendingLease is set if the Service's IPv4 address has yet to be leased from a DHCP server.
	PendingLease *PendingLease `json:",omitempty"`
	// SharingProperties are the sharing key, ports and other properties under which the Service was granted its IPs.
	// They are recorded in its status so that later edits can be detected. The zero value means that the Service does
	// not allow sharing.
	SharingProperties model.SharingProperties `json:"-"` // the key could be guessed from its digest
	// Reason determines the heraldlb.io/Allocated condition, which is True if Reason.Good. The condition can be False
	// although Addresses is not empty: for example, a Service that requests an unknown pool keeps its current IP.
	Reason reason.Reason

	// Added are the IPs in Addresses that the Service did not have before.
	Added []netip.Addr
	// Cleared are the IPs that the Service loses.
	Cleared []Cleared
	// Deprecated lists the annotations with MetalLB's legacy prefix that the Service relies on.
	Deprecated []string
}

// PendingLease is a DHCP lease that a Service may request, but does not have yet.
type PendingLease struct {
	// Pool is the name of the DHCP pool.
	Pool string
	// Holder is the Service on whose behalf the lease is requested. If several Services will share the IP, it is the
	// oldest of them.
	Holder model.ServiceKey
}

// Cleared is an IP that was taken away from a Service.
type Cleared struct {
	Address netip.Addr
	Why     string // one clause for the event, e.g. `no pool contains it`
	// Displaced means that the Service has not asked to give the IP up: the pools no longer allow it, or an edit,
	// such as the removal of its sharing key, has made it unable to share it.
	Displaced bool `json:",omitempty"`
	// Urgent means that the Service intercepts traffic that is meant for another Service, a node or the API server,
	// for as long as it has the IP.
	Urgent bool `json:",omitempty"`
}

// Usage counts the IPs of one pool. Numbers that do not fit into an int64 are math.MaxInt64. A frozen pool may have
// more IPs assigned than it has in total, because some of its ranges may be unreadable.
type Usage struct {
	Name     string
	Services int // Services that have an IP from the pool
	IPv4     Count
	IPv6     Count
	// Occupied are the IPs that the pool does not allocate, because they are in use elsewhere.
	Occupied []model.Occupied
}

// Count is the usage of one pool in one IP family. A pending lease is neither Assigned nor Available.
type Count struct {
	Total     int64 // IPs that the pool may allocate, used or not
	Assigned  int64 // IPs in use; a shared one counts once
	Reserved  int64 // unused IPs that reservations hold
	Available int64 // IPs that are free for any Service; 0 for a frozen pool
}
