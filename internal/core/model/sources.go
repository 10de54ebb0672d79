// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/netip"
	"time"
)

// PrefixBits is the length of the IPv6 prefixes that pools follow: that of SLAAC (RFC 4291 section 2.5.1).
const PrefixBits = 64

// PrefixSource makes a pool follow the IPv6 prefix of the nodes.
type PrefixSource struct {
	// Suffixes is a range in ::/64.
	Suffixes Range
	// Within has all prefixes that count.
	Within netip.Prefix
	// KeepOld limits how long Services keep the addresses of the old prefix.
	KeepOld time.Duration
	Prefixes
}

// Prefixes are those that a pool knows. Each one may be missing.
type Prefixes struct {
	Current, Old netip.Prefix
	OldUntil     time.Time
	// Unused are others that the nodes have, sorted. Only a prefix that the pool does not know replaces one that still works.
	Unused []netip.Prefix
}

// InPrefix returns the address of a prefix that has the same suffix as a.
func InPrefix(p netip.Prefix, a netip.Addr) netip.Addr {
	out, suffix := p.Addr().As16(), a.As16()
	copy(out[PrefixBits/8:], suffix[PrefixBits/8:])
	return netip.AddrFrom16(out)
}

// DHCPSource makes a pool lease its addresses.
type DHCPSource struct {
	// Subnet is where the server is; not valid: on the interface of the default route.
	Subnet    netip.Prefix
	MaxLeases int
	// Client is the node that talks to the server.
	Client NodeName
	Leases []Lease // by Service
}

// Lease is what a DHCP server has given to a Service, or is asked for.
type Lease struct {
	Service ServiceKey
	// MAC is what the server knows the Service by.
	MAC string
	// Address is not valid while there is no lease. Then Server and the times are zero, too.
	Address, Server netip.Addr
	Since, Until    time.Time
	// Problem says why the last request has failed.
	Problem string
}

// Valid reports whether the address may be used.
func (l *Lease) Valid(now time.Time) bool { return l.Address.IsValid() && now.Before(l.Until) }
