// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/netip"
	"slices"
	"time"
)

// NoLimit in a Quota means that it does not limit the family.
const NoLimit = -1

// Quota limits how many IPs of a pool a namespace may use or reserve. It limits
// each namespace on its own, not all of them together.
type Quota struct {
	// Namespaces and NamespaceSelectors form a union; both nil means every
	// namespace. A Quota whose selectors match nothing limits no namespace.
	Namespaces         []string
	NamespaceSelectors []Selector
	// IPv4 and IPv6 are the maximum number of IPs of each family, or NoLimit.
	IPv4, IPv6 int64
}

// Limit returns how many IPs of the family the namespace may have from the pool, or NoLimit.
//
// The most specific quota that limits the family decides: one that names the namespace, else one
// that selects it by labels, else one for all namespaces. Of equally specific ones, the lowest wins.
func (p *Pool) Limit(ns Namespace, f Family) int64 {
	best := notSelected
	limit := int64(NoLimit)
	for i := range p.Quotas {
		q := &p.Quotas[i]
		n := q.IPv4
		if f == IPv6 {
			n = q.IPv6
		}
		s := q.specificity(ns)
		if n < 0 || s == notSelected {
			continue
		}
		if s > best || (s == best && n < limit) {
			best = s
			limit = n
		}
	}
	return limit
}

// specificity says how a quota selects a namespace. Higher values are more specific.
type specificity int

const (
	notSelected specificity = iota
	selectedAsAny
	selectedByLabels
	selectedByName
)

func (q *Quota) specificity(ns Namespace) specificity {
	switch {
	case slices.Contains(q.Namespaces, ns.Name):
		return selectedByName
	case MatchesAny(q.NamespaceSelectors, ns.Labels):
		return selectedByLabels
	case len(q.Namespaces) == 0 && len(q.NamespaceSelectors) == 0:
		return selectedAsAny
	}
	return notSelected
}

// ReservationKey names an IPReservation.
type ReservationKey = ServiceKey

// Reservation is an IPReservation: it holds IPs for Services of its namespace.
type Reservation struct {
	Key     ReservationKey
	Created time.Time

	// It reserves either the IPs in Addresses, or a number of IPs of each family from Pool.
	Addresses  []netip.Addr // in the order of the object, each once
	Pool       string
	IPv4, IPv6 int

	// Services and ServiceSelectors form a union; both nil means every Service
	// of the namespace. A restriction that matches nothing matches no Service.
	Services         []string
	ServiceSelectors []Selector

	// Held are the IPs that the reservation holds according to its status, sorted.
	Held []HeldAddress
	// Invalid, if not empty, says why the object is malformed. The reservation then keeps
	// the IPs that it holds, and gets no new ones.
	Invalid string
	// InvalidNames, if not empty, is a warning about entries of Services that no Service can have as its name.
	InvalidNames string `json:",omitempty"`
}

// HeldAddress is an IP that a reservation holds.
type HeldAddress struct {
	Address netip.Addr
	// Last names the Services that use the IP, or were the last to use it, sorted.
	Last []string
}

// Admits reports whether a Service of the reservation's namespace may use the reserved IPs.
func (r *Reservation) Admits(name string, labels map[string]string) bool {
	if len(r.Services) == 0 && len(r.ServiceSelectors) == 0 {
		return true
	}
	return slices.Contains(r.Services, name) || MatchesAny(r.ServiceSelectors, labels)
}

// Remembered lists the former IPs of a Service. The Service prefers them the next time that it needs an IP, but never
// gives up a working IP for them.
type Remembered struct {
	Key ServiceKey
	// Addresses are in the order of preference: first those that the Service has lost, from the earliest on, and then
	// those that it has released, from the latest on.
	Addresses []netip.Addr
	// Released is how many of the Addresses the Service has given up at its own request.
	Released int `json:",omitempty"`
	// Displaced means that the Service has lost the others to edits, not by being deleted.
	Displaced bool `json:",omitempty"`
	// Freed is when the Service gave up the last of the IPs. It is not stored, because it follows from the expiry time.
	Freed time.Time `json:"-"`
}

// Lost returns the IPs that the Service has not released at its own request.
func (r *Remembered) Lost() []netip.Addr {
	n := min(max(len(r.Addresses)-r.Released, 0), len(r.Addresses)) // anyone may have edited a stored memo
	return r.Addresses[:n:n]
}
