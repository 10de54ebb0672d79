// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// Local is this end of a connection.
type Local struct {
	// Address of this end, and of the router, with their zones.
	Address, Remote netip.Addr
	// Interface4 and Interface6 are addresses of the interface of Address: see NextHop. May be invalid.
	Interface4, Interface6 netip.Addr
	// Floating: nobody has asked for Address, and it may go to another node: see Floats.
	Floating bool
}

// IsFloating reports whether an address of an interface is a single one within a network of that interface. Of two IPv6 addresses in
// one network, Linux connects from the newer one.
func IsFloating(addresses []netip.Prefix, a netip.Addr) bool {
	return slices.Contains(addresses, netip.PrefixFrom(a, a.BitLen())) &&
		slices.ContainsFunc(addresses, func(p netip.Prefix) bool { return !p.IsSingleIP() && p.Contains(a) })
}

// NextHop chooses the address of a family on an interface that the node is likely to keep. The addresses are sorted by age, the oldest
// first, and node is that of the Node; it may be invalid. A single address (/32, /128) may float from node to node, as those of keepalived do.
func NextHop(addresses []netip.Prefix, f model.Family, node netip.Addr) (best netip.Addr) {
	bestRank := 0
	for _, p := range addresses {
		rank := 0
		switch ip := p.Addr(); {
		case model.FamilyOf(ip) != f || !ip.IsGlobalUnicast():
		case ip == node:
			rank = 3
		case !p.IsSingleIP():
			rank = 2
		case !node.IsValid():
			rank = 1
		}
		if rank > bestRank {
			best, bestRank = p.Addr(), rank
		}
	}
	return best
}

// MessageType is the type of a message (RFC 4271, section 4.1; RFC 2918).
type MessageType uint8

// The types.
const (
	TypeOpen         MessageType = 1
	TypeUpdate       MessageType = 2
	TypeNotification MessageType = 3
	TypeKeepalive    MessageType = 4
	TypeRouteRefresh MessageType = 5
)

// String names the type as the RFCs do.
func (t MessageType) String() string {
	names := [...]string{
		TypeOpen: "OPEN", TypeUpdate: "UPDATE", TypeNotification: "NOTIFICATION", TypeKeepalive: "KEEPALIVE", TypeRouteRefresh: "ROUTE-REFRESH",
	}
	if int(t) < len(names) && t != 0 {
		return names[t]
	}
	return fmt.Sprintf("message of type %d", uint8(t))
}

// MessageCounts count messages by type.
type MessageCounts [TypeRouteRefresh + 1]uint64

// Total returns the number of all messages.
func (c *MessageCounts) Total() (sum uint64) {
	for _, n := range c {
		sum += n
	}
	return sum
}

// Message is what a Machine gets (Open, Notification, Keepalive, Update,
// Refresh) or wants to be sent.
type Message interface{ Type() MessageType }

// Open is an OPEN message, sent or received.
type Open struct {
	Version  uint8 // of those received
	AS       uint32
	Hold     time.Duration
	RouterID netip.Addr
	// V4 and V6 are the families of the multiprotocol capability (RFC 4760).
	// A peer without the capability speaks IPv4.
	V4, V6 bool
	// FourByteAS (RFC 6793) counts for those received. Those sent always have it.
	FourByteAS bool
	// ExtendedNextHop: IPv4 routes may have IPv6 next hops (RFC 8950).
	ExtendedNextHop bool
	// GracefulRestart (RFC 4724) counts for those sent.
	GracefulRestart bool
}

// Keepalive is a KEEPALIVE message.
type Keepalive struct{}

// Update is an UPDATE message. Nobody looks at the routes of routers, so those received are empty.
//
// One that is sent announces prefixes, or withdraws them if it has no next hop. Without prefixes, it says that all routes of
// the family have been sent (End-of-RIB, RFC 4724). The driver needs several messages for many prefixes.
type Update struct {
	Family   model.Family
	Prefixes []netip.Prefix
	Attributes
	// NextHop of the routes, and LinkLocal besides it (RFC 2545), or invalid.
	NextHop, LinkLocal netip.Addr
}

// Refresh is a ROUTE-REFRESH message.
type Refresh struct{ Family model.Family }

// Notification is a NOTIFICATION message.
type Notification struct {
	Code, Subcode uint8
	Data          []byte
}

// Type implements Message.
func (Open) Type() MessageType { return TypeOpen }

// Type implements Message.
func (Keepalive) Type() MessageType { return TypeKeepalive }

// Type implements Message.
func (Update) Type() MessageType { return TypeUpdate }

// Type implements Message.
func (Refresh) Type() MessageType { return TypeRouteRefresh }

// Type implements Message.
func (Notification) Type() MessageType { return TypeNotification }

// Codes of NOTIFICATION messages (RFC 4271, section 4.5; RFC 4486; RFC 6608).
const (
	codeOpen      = 2
	codeHold      = 4
	codeFSM       = 5
	codeCease     = 6
	subVersion    = 1
	subPeerAS     = 2
	subRouterID   = 3
	subHoldTime   = 6
	subCapability = 7

	subMaxPrefixes   = 1
	subShutdown      = 2
	subDeconfigured  = 3
	subReset         = 4
	subRejected      = 5
	subConfigChanged = 6
	subBFDDown       = 10 // RFC 9384
)

// Shutdown is the NOTIFICATION of a speaker that ends or whose peer was
// removed, with a sentence for the router's operator (RFC 9003).
func Shutdown(text string) *Notification {
	const limit = 255 // RFC 9003, section 2
	if len(text) > limit {
		text = text[:limit]
	}
	return &Notification{codeCease, subShutdown, append([]byte{byte(len(text))}, text...)}
}

// Deconfigured is the NOTIFICATION for a peer that is no longer wanted.
func Deconfigured() *Notification { return &Notification{Code: codeCease, Subcode: subDeconfigured} }

// Reconfigured is the NOTIFICATION for a peer whose key changed.
func Reconfigured() *Notification { return &Notification{Code: codeCease, Subcode: subConfigChanged} }

// BFDDown is the NOTIFICATION for a peer that BFD has lost (RFC 9384).
func BFDDown() *Notification { return &Notification{Code: codeCease, Subcode: subBFDDown} }
