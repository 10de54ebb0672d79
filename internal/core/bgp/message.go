// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// MessageType is the type of a BGP message (RFC 4271, section 4.1; RFC 2918).
type MessageType uint8

// The message types.
const (
	TypeOpen         MessageType = 1
	TypeUpdate       MessageType = 2
	TypeNotification MessageType = 3
	TypeKeepalive    MessageType = 4
	TypeRouteRefresh MessageType = 5
)

// String names the type as the RFCs do.
func (t MessageType) String() string {
	switch t {
	case TypeOpen:
		return "OPEN"
	case TypeUpdate:
		return "UPDATE"
	case TypeNotification:
		return "NOTIFICATION"
	case TypeKeepalive:
		return "KEEPALIVE"
	case TypeRouteRefresh:
		return "ROUTE-REFRESH"
	}
	return fmt.Sprintf("message of type %d", uint8(t))
}

// MessageCounts counts messages. The index is the MessageType.
type MessageCounts [TypeRouteRefresh + 1]uint64

// Total returns the number of messages of all types.
func (c *MessageCounts) Total() (sum uint64) {
	for _, n := range c {
		sum += n
	}
	return sum
}

// Message is a decoded BGP message: Open, Notification, Keepalive, Update or Refresh.
type Message interface{ Type() MessageType }

// Open is an OPEN message (RFC 4271, section 4.2) with its capabilities.
type Open struct {
	Version  uint8 // set only in received messages
	AS       uint32
	Hold     time.Duration
	RouterID netip.Addr
	// V4 and V6 are the families of the multiprotocol capability (RFC 4760). Without the capability, only V4 is set.
	V4, V6 bool
	// FourByteAS is the capability of RFC 6793. It is set only in received messages; this node always sends it.
	FourByteAS bool
	// ExtendedNextHop means that IPv4 routes may have IPv6 next hops (RFC 8950).
	ExtendedNextHop bool
	// GracefulRestart asks the router to keep the routes when the connection is lost (RFC 4724). If it is false, the
	// capability is still sent, but lists no families and only promises End-of-RIB. It is set only in messages to send.
	GracefulRestart bool
	// RestartTime is how long the router should keep them. It is set only in messages to send.
	RestartTime time.Duration
	// Restarted is the Restart State bit of RFC 4724. It is set only in messages to send.
	Restarted bool
	// Forwarding is the Forwarding State bit of RFC 4724. Without it, the router drops the routes that it has kept as
	// soon as the session is established. It is set only in messages to send.
	Forwarding bool
	// RestartHelper means that the router has the graceful restart capability, and so keeps the routes of a speaker
	// that asks for it. It is set only in received messages.
	RestartHelper bool
	// ExtendedParameters means that the optional parameters have two-byte lengths (RFC 9072).
	ExtendedParameters bool
}

// Keepalive is a KEEPALIVE message (RFC 4271, section 4.4).
type Keepalive struct{}

// Update is an UPDATE message (RFC 4271, section 4.3). Received ones are empty, because Herald installs no routes.
//
// An Update to send announces its prefixes, or withdraws them if it has no next hop. Without prefixes it is the
// End-of-RIB marker of its family (RFC 4724). The driver splits an Update that is too large for one message.
type Update struct {
	Family   model.Family
	Prefixes []netip.Prefix
	Attributes
	// NextHop is the next hop of the routes. LinkLocal is an additional link-local next hop (RFC 2545), or zero.
	NextHop, LinkLocal netip.Addr
}

// Refresh is a ROUTE-REFRESH message (RFC 2918).
type Refresh struct{ Family model.Family }

// Notification is a NOTIFICATION message (RFC 4271, section 4.5).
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
