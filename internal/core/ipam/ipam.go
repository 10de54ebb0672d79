// SPDX-License-Identifier: Apache-2.0

// Package ipam decides which Service has which LoadBalancer IP.
//
// Plan is a pure function from a snapshot of the cluster to one Decision per
// Service. It makes two passes over the Services, each from the oldest to the
// youngest:
//
//	keep:   which assigned IPs does the configuration still allow?
//	choose: which Service lacks an IP, and what is the lowest eligible one?
//
// Between the two passes, IPReservations get their IPs (reserve.go), and
// then the Services that were restored from a backup (restore.go).
//
// Only the first pass takes IPs away. So a freed IP can go to the Service that
// has waited longest, and a second Plan on the result of the first one changes
// nothing.
//
// No pool is ever iterated: the cost depends on the IPs in use, and a /64 costs
// no more than a /28.
//
// # When a Service keeps its IP
//
// A Service keeps an IP as long as the configuration allows it: a pool contains
// the IP and admits the Service, the Service still has that IP family, it can
// share the IP with all Services that had it first, and it requests nothing
// else. It also keeps the IP while the cluster cannot be read properly: there is
// no pool at all, the pool is frozen, or the namespace is not in the cache yet.
//
// Some requests for an IP or a pool cannot be met, whatever other Services do:
// the request is malformed, the pool is unknown, invalid or does not admit the
// Service, the IP is in no pool or of the wrong family. The Service then keeps
// what it has, and its reason says what is wrong with the request.
//
// A request that can be met in principle takes effect at once: the Service gives
// up what it no longer requests, even if it then has to wait. So two Services can
// swap their IPs.
//
// # Several IPs
//
// A Service may request several IPs of one family, with an annotation or in
// spec.externalIPs. Each is planned as a separate subrequest (subrequests.go).
// The Service gives up the IPs that it no longer requests, unless its entire
// request is refused.
//
// # Sharing
//
// Services with the same sharing key can share an IP. A Service that joins must
// not use a port of the others, or change which nodes announce them (share.go).
// A Service that is edited while it shares an IP must still be compatible with
// the others, even if it is the oldest (keep.go). These rules apply to each IP
// on its own, because the IPs of a sharing Service are announced separately.
//
// # DHCP pools
//
// The ranges of a DHCP pool are the IPs that it has leased. While it has fewer
// than MaxLeases, it gives a Service a pending lease instead of an IP: the right
// to request one from the DHCP server (resource.go). Priorities, quotas and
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

// Holding lists the IPs that an IPReservation holds, and who uses them. The caller records
// it in the reservation's status, and it comes back with the next snapshot. That is how a
// reservation for a number of IPs keeps the same IPs.
type Holding struct {
	Key       model.ReservationKey
	Addresses []Held // sorted by IP
	// Desired is the number of IPs that the reservation's spec asks for.
	Desired int
	// Reason is the condition Valid, which is True if the reason is Good.
	Reason reason.Reason
}

// Held is a reserved IP.
type Held struct {
	Address netip.Addr
	Pool    string // empty if no valid pool contains the IP
	State   HoldState
	// UsedBy are the Services that have the IP, sorted by key.
	UsedBy []model.ServiceKey
	// Last names the reservation's Services that use the IP, or were the last to use it.
	// They get it back before other Services of the reservation.
	Last []string
}

// HoldState says whether a reserved IP is in use, and by whom.
type HoldState string

// The states of a reserved IP.
const (
	Free    HoldState = ""        // available to the reservation's Services
	InUse   HoldState = "InUse"   // one of the reservation's Services has it
	Waiting HoldState = "Waiting" // another Service has it, and may keep it
)

// Decision is the desired allocation of one Service, and the reason for it.
//
// The status writer compares it with the Service and writes only what differs.
// It emits these events, each once per change:
//
//	IPAllocated             Added is not empty. (The next snapshot has the
//	                        IPs in Assigned, so Added is empty then.)
//	ClearAssignment         Cleared is not empty; likewise.
//	AllocationFailed,       Reason.Code says which, Reason.Text is the message;
//	LoadBalancerFailed,     when Reason.Code or Reason.Text differs from
//	AdditionalAssignFailed  the Service's condition heraldlb.io/Allocated.
//	deprecatedAnnotation    Deprecated is not empty, and Reason.Code or
//	                        Reason.Text differs in the same way.
//
// It emits them only after the write has succeeded: a conflict leads to a new
// snapshot and a new plan.
type Decision struct {
	Key model.ServiceKey
	// Addresses is the desired status.loadBalancer.ingress, in the order of the
	// Service's IP families.
	Addresses []netip.Addr
	// ExternalIPs are those of Addresses that the Service has because it listed them in spec.externalIPs.
	// They are recorded in its status, so that a change of that field replaces them.
	ExternalIPs []netip.Addr `json:",omitempty"`
	// Pools is the desired annotation ip-allocated-from-pool: the pools of the IPs,
	// in the same order and each once. Empty means no annotation.
	Pools []string
	// PendingLease is set if the Service's IPv4 address has yet to be leased from a DHCP server.
	PendingLease *PendingLease `json:",omitempty"`
	// SharingProperties are the sharing key, ports and other properties with which the Service has its IPs.
	// They are recorded in its status. The zero value means that it shares nothing.
	SharingProperties model.SharingProperties
	// Reason is the condition heraldlb.io/Allocated, which is True if the reason is Good.
	// It may be bad while Addresses is not empty: the Service then keeps what it has,
	// and one of its requests cannot be met.
	Reason reason.Reason

	// Added are the IPs in Addresses that the Service did not have before.
	Added []netip.Addr
	// Cleared are the IPs that the Service loses.
	Cleared []Cleared
	// Deprecated names the annotations with the old prefix that were honoured.
	Deprecated []string
}

// PendingLease is a DHCP lease that a Service may request, but does not have yet.
type PendingLease struct {
	// Pool is the name of the DHCP pool.
	Pool string
	// Holder is the Service in whose name the lease is requested. Services that will
	// share the IP all name the oldest of them.
	Holder model.ServiceKey
}

// Cleared is an IP that was taken away from a Service.
type Cleared struct {
	Address netip.Addr
	Why     string // one clause for the event, e.g. `no pool contains it`
	// ByPool means that the pools no longer allow the IP. The caller should remember the Service as displaced.
	ByPool bool `json:",omitempty"`
}

// Usage counts the IPs of one pool. Numbers that do not fit into an int64 are
// math.MaxInt64. A frozen pool may have more IPs assigned than it has in total,
// because some of its ranges may be unreadable.
type Usage struct {
	Name     string
	Services int // Services that have an IP from the pool
	IPv4     Count
	IPv6     Count
	// Occupied are the IPs that the pool does not allocate, because they are in use elsewhere.
	Occupied []model.Occupied
}

// Count is the usage of one pool in one IP family. A pending lease is neither
// Assigned nor Available.
type Count struct {
	Total     int64 // IPs that the pool may allocate, used or not
	Assigned  int64 // IPs in use; a shared one counts once
	Reserved  int64 // unused IPs that reservations hold
	Available int64 // IPs that are free for any Service; 0 for a frozen pool
}
