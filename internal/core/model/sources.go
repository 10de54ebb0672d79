// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/netip"
	"time"
)

// PrefixBits is the length of the IPv6 prefixes that pools follow: that of SLAAC (RFC 4291 section 2.5.1).
const PrefixBits = 64

// PrefixSource makes a pool follow the IPv6 prefix of the nodes (spec.ipv6Prefix).
type PrefixSource struct {
	// Suffixes is the range of the last 64 bits of the pool's IPs, as IPs in ::/64.
	Suffixes Range
	// Within limits the prefixes that the pool follows to those that it contains.
	Within netip.Prefix
	// KeepOld limits how long Services keep their IPs in the old prefix after a change.
	KeepOld time.Duration
	Prefixes
}

// Prefixes are the IPv6 prefixes in the status of a pool. Each field may be zero.
type Prefixes struct {
	// Current is the prefix from which the pool allocates IPs.
	Current netip.Prefix
	// Old is the previous prefix. Services keep their IPs in it until OldUntil.
	Old      netip.Prefix
	OldUntil time.Time
	// Unused are the other prefixes that the nodes have, sorted. A current prefix that is still
	// preferred is replaced only by a new one, and never by one of these.
	Unused []netip.Prefix
}

// InPrefix returns the IP that has the first 64 bits of p and the last 64 bits of a.
func InPrefix(p netip.Prefix, a netip.Addr) netip.Addr {
	out := p.Addr().As16()
	suffix := a.As16()
	copy(out[PrefixBits/8:], suffix[PrefixBits/8:])
	return netip.AddrFrom16(out)
}

// DHCPSource makes a pool lease its IPs from a DHCP server (spec.dhcp and status.dhcp).
type DHCPSource struct {
	// Subnet is where the leases are requested. The zero Prefix means the interface of the default route.
	Subnet netip.Prefix
	// MaxLeases limits the number of leases, granted or pending.
	MaxLeases int
	// Clients are the nodes that send the requests, sorted. It is empty if no node can.
	Clients []NodeName
	Leases  []Lease // sorted by Service
}

// Lease is a DHCP lease for a Service, granted or pending (RFC 2131).
type Lease struct {
	// Service is the Service in whose name the lease is requested. Others may share its IP.
	Service ServiceKey
	// MAC is the made-up MAC address by which the server knows the Service.
	MAC string
	// Address is the leased IP. While the lease is pending, it and the next three fields are zero.
	Address netip.Addr
	// Server is the IP of the DHCP server that granted the lease.
	Server netip.Addr
	// Since is when the lease was last granted or renewed, and Until is when it expires.
	Since, Until time.Time
	// Unconfirmed is an IP other than Address that a node reports for this lease, but that too few nodes have
	// confirmed, or zero. It is set only in a pool's status, not in a node's report.
	Unconfirmed netip.Addr
	// Problem, if not empty, says why the last request failed.
	Problem string
}

// Valid reports whether the lease is granted and has not expired.
func (l *Lease) Valid(now time.Time) bool { return l.Address.IsValid() && now.Before(l.Until) }
