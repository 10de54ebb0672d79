// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// endOf returns the end of a connection that the router has closed with a NOTIFICATION.
func endOf(n Notification, localAS uint32) *End {
	cease := func(subcodes ...uint8) bool { return n.Code == codeCease && slices.Contains(subcodes, n.Subcode) }
	return &End{Text: explain(n, localAS), Persistent: n.Code == codeOpen || cease(subMaxPrefixes, subShutdown, subDeconfigured), Uncertain: cease(subRejected)}
}

// explain says in words what a NOTIFICATION of the router means. The local AS
// is the one that the router was shown.
func explain(n Notification, localAS uint32) string {
	switch [2]uint8{n.Code, n.Subcode} {
	case [2]uint8{codeOpen, subPeerAS}:
		text := fmt.Sprintf("router says our AS %d is wrong", localAS)
		if as, ok := asIn(n.Data); ok && as != localAS && as != 0 && as != TransAS {
			return text + fmt.Sprintf(", it expects %d: set myASN of the BGPPeer (or localASN, if it has that) to it, or correct the router", as)
		}
		return text + ": set myASN of the BGPPeer (or localASN, if it has that) to the AS that the router is configured for, or correct the router"
	case [2]uint8{codeOpen, subRouterID}:
		return "router does not accept our router ID: correct the router that has the same, or give this node a BGPPeer of its own with another routerID"
	case [2]uint8{codeOpen, subHoldTime}:
		return "router does not accept our hold time: change holdTime of the BGPPeer"
	case [2]uint8{codeOpen, subCapability}:
		return "router wants a capability that this session does not offer: is the address family the one it is configured for? (dualStackAddressFamily)"
	case [2]uint8{codeHold, 0}:
		return "router closed the session: it heard nothing from this node for its hold time"
	case [2]uint8{codeCease, subMaxPrefixes}:
		return "router closed the session: we announce more prefixes than it allows"
	case [2]uint8{codeCease, subShutdown}:
		return "router's operator shut the session down" + said(n.Data)
	case [2]uint8{codeCease, subDeconfigured}:
		return "router's operator removed this node from its configuration"
	case [2]uint8{codeCease, subReset}:
		return "router's operator reset the session" + said(n.Data)
	case [2]uint8{codeCease, subRejected}:
		return "router rejected the connection: it has no neighbor configured with this node's address, or is not ready yet"
	case [2]uint8{codeCease, subBFDDown}:
		return "router closed the session because its BFD session with this node is down"
	}
	return fmt.Sprintf("router closed the session with NOTIFICATION %d/%d", n.Code, n.Subcode)
}

// asIn reads an AS number from the data of a NOTIFICATION. No RFC says what is
// in there; routers put one of the two AS numbers there, or nothing.
func asIn(data []byte) (uint32, bool) {
	switch len(data) {
	case 2:
		return uint32(binary.BigEndian.Uint16(data)), true
	case 4:
		return binary.BigEndian.Uint32(data), true
	}
	return 0, false
}

// said quotes the sentence of RFC 9003, which comes from a stranger.
func said(data []byte) string {
	if len(data) == 0 || int(data[0]) > len(data)-1 || data[0] == 0 {
		return ""
	}
	return fmt.Sprintf(" and says: %q", data[1:1+int(data[0])])
}
