// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// retryInterval is the minimum time between two requests of a node for one lease.
	retryInterval = 10 * time.Second
	// clientStagger is the time between the first requests of two clients for a new lease. Some servers
	// offer different IPs to requests that overlap.
	clientStagger = time.Second
)

// Situation is what a node knows about a lease, apart from the answers of the DHCP server.
type Situation struct {
	// Listed is the lease in the status of its pool.
	Listed model.Lease
	// ClientRank is the node's index in the pool's list of DHCP clients, or -1 if it is not a client. The controller
	// chooses a few nodes as clients. Each requests the same lease, and the status lists what a quorum of them reports.
	ClientRank int
	// InSubnet means that the node has an interface on which it can request the lease.
	InSubnet bool
	// Conflict means that the node announces the leased IP, and another host claims it.
	Conflict bool
}

// Renewal is the state of one lease on one node. It decides whether and when the node requests the lease. The zero
// value is ready for a call to Update.
//
// Lease times are wall-clock times, and the wall clock can jump. Delays are therefore measured from the now argument of
// an earlier call, which must carry a monotonic clock reading.
type Renewal struct {
	situation Situation
	// own is the lease as the server granted it to this node. It is the node's vote, so its IP and times must never be
	// copied from the pool's status: the status would then confirm itself.
	own model.Lease
	// lastRequest is when the last request ended. It is zero before the first one.
	lastRequest time.Time
	// renewAt is when the next request is due if all is well.
	renewAt time.Time
}

// Update records the current situation. It schedules a request on the first call, and when a conflict appears.
func (r *Renewal) Update(now time.Time, s Situation) {
	isFirst := r.own.MAC == ""
	isNewConflict := s.Conflict && !r.situation.Conflict
	switch {
	case isFirst && !s.Listed.Address.IsValid():
		r.renewAt = now.Add(time.Duration(s.ClientRank) * clientStagger)
	case isFirst, isNewConflict: // after a conflict, the server may have given the IP to the other host
		r.renewAt = now
	}
	r.own.Service = s.Listed.Service
	r.own.MAC = s.Listed.MAC
	r.situation = s
}

// Responsible reports whether the node must request the lease. If not, the caller forgets the Renewal.
func (r *Renewal) Responsible(now time.Time) bool {
	if r.situation.ClientRank >= 0 || r.situation.Conflict {
		return true
	}
	fallback := r.FallbackTime()
	return !fallback.IsZero() && !now.Before(fallback)
}

// FallbackTime returns when a node that is not one of the pool's clients starts to renew the lease itself, or the zero
// time if it never does.
//
// The clients renew a one-hour lease after 30 minutes. If the pool's status shows no renewal after 45 minutes, the
// controller may be down. Every node in the subnet then asks the server directly, so that it can keep announcing the IP
// after the listed expiry.
func (r *Renewal) FallbackTime() time.Time {
	l := &r.situation.Listed
	if !r.situation.InSubnet || l.Since.IsZero() {
		return time.Time{}
	}
	return l.Until.Add(-l.Until.Sub(l.Since) / 4)
}

// Due returns when to send the next request.
func (r *Renewal) Due(now time.Time) time.Time {
	if r.lastRequest.IsZero() {
		return r.renewAt
	}
	earliest := r.lastRequest.Add(retryInterval)
	clockJumped := r.own.Since.After(now) || now.After(renewalTime(r.own))
	needsRetry := r.own.Problem != "" || r.disputed() || clockJumped
	if needsRetry || r.renewAt.Before(earliest) {
		return earliest
	}
	return r.renewAt
}

// disputed reports whether the pool's status or another node disagrees with this node about the IP. Unconfirmed is an
// IP that too few nodes report.
func (r *Renewal) disputed() bool {
	listed := &r.situation.Listed
	return listed.Address != r.own.Address || listed.Unconfirmed.IsValid()
}

// Request returns the lease to request from the server. Its Address is zero for a new lease.
//
// While the Service has an IP, a node never requests one that only another node reports. Servers grant any free IP on
// request, so an honest node would end up supplying the second vote for a forged report.
func (r *Renewal) Request(now time.Time) model.Lease {
	listed := r.situation.Listed
	hasListedIP := r.own.Valid(now) && r.own.Address == listed.Address
	switch {
	case listed.Valid(now) && !hasListedIP:
		return listed
	case !r.own.Valid(now):
		return model.Lease{Service: listed.Service, MAC: listed.MAC}
	case !listed.Address.IsValid() && listed.Unconfirmed.IsValid(): // two servers have answered two nodes
		other := r.own
		other.Address = listed.Unconfirmed
		return other
	}
	return r.own
}

// Granted records the lease that the server has granted.
func (r *Renewal) Granted(now time.Time, lease model.Lease) {
	r.own = lease
	r.lastRequest = now
	r.renewAt = now.Add(renewalTime(lease).Sub(lease.Since))
}

// Failed records why a request has failed. The node keeps the lease that it has.
func (r *Renewal) Failed(now time.Time, problem string) {
	r.own.Problem = problem
	r.lastRequest = now
}

// Own returns the lease as the server granted it to this node.
func (r *Renewal) Own() model.Lease { return r.own }

// LastRequest returns when the last request ended, or the zero time.
func (r *Renewal) LastRequest() time.Time { return r.lastRequest }

// renewalTime returns when a lease is renewed: at half of its duration (T1 in RFC 2131 section 4.4.5).
func renewalTime(l model.Lease) time.Time { return l.Since.Add(l.Until.Sub(l.Since) / 2) }
