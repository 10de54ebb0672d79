// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"encoding/binary"
	"fmt"
)

// Error codes of NOTIFICATION messages (RFC 4271, section 4.5).
const (
	codeOpen  = 2
	codeHold  = 4
	codeFSM   = 5
	codeCease = 6
)

// Subcodes of codeOpen (RFC 4271, section 4.5; RFC 5492; RFC 9234).
const (
	subVersion    = 1
	subPeerAS     = 2
	subRouterID   = 3
	subHoldTime   = 6
	subCapability = 7
	subRole       = 11
)

// Subcodes of codeCease (RFC 4486).
const (
	subMaxPrefixes   = 1
	subShutdown      = 2
	subDeconfigured  = 3
	subReset         = 4
	subRejected      = 5
	subConfigChanged = 6
	subCollision     = 7
	subBFDDown       = 10 // RFC 9384
)

// Shutdown returns the "Administrative Shutdown" NOTIFICATION, with a message for the router's operator (RFC 9003). The
// message is cut to 255 bytes.
func Shutdown(text string) *Notification {
	const limit = 255 // RFC 9003, section 2
	if len(text) > limit {
		text = text[:limit]
	}
	data := append([]byte{byte(len(text))}, text...)
	return &Notification{Code: codeCease, Subcode: subShutdown, Data: data}
}

// Deconfigured returns the NOTIFICATION for a peer that is no longer desired (RFC 4486).
func Deconfigured() *Notification { return &Notification{Code: codeCease, Subcode: subDeconfigured} }

// Reconfigured returns the NOTIFICATION for a peer whose settings have changed in a way that needs a new connection
// (RFC 4486).
func Reconfigured() *Notification { return &Notification{Code: codeCease, Subcode: subConfigChanged} }

// BFDDown returns the NOTIFICATION for a peer whose BFD session has failed (RFC 9384).
func BFDDown() *Notification { return &Notification{Code: codeCease, Subcode: subBFDDown} }

// endOf describes why the router has closed a connection with a NOTIFICATION. The flags of the result affect only the
// error that users see, not the retries: a Persistent cause needs an operator and stays visible, while an Uncertain one
// is a guess that does not replace an earlier Persistent cause.
func endOf(n Notification, localAS uint32) *End {
	end := &End{Text: explain(n, localAS)}
	switch n.Code {
	case codeOpen:
		end.Persistent = true
	case codeCease:
		end.Persistent = n.Subcode == subMaxPrefixes || n.Subcode == subShutdown || n.Subcode == subDeconfigured
		end.Uncertain = n.Subcode == subRejected
	}
	return end
}

// explain describes a NOTIFICATION from the router for users. localAS is the AS number that the router was sent.
func explain(n Notification, localAS uint32) string {
	switch [2]uint8{n.Code, n.Subcode} {
	case [2]uint8{codeOpen, subPeerAS}:
		return explainBadPeerAS(n.Data, localAS)
	case [2]uint8{codeOpen, subRouterID}:
		return "router rejected our router ID: if another router uses it, change that router's ID, " +
			"or give this node its own BGPPeer with a different routerID"
	case [2]uint8{codeOpen, subHoldTime}:
		return "router rejected our hold time: change the BGPPeer's holdTime"
	case [2]uint8{codeOpen, subCapability}:
		return "router requires a capability that this session does not offer: " +
			"check that the address families match (dualStackAddressFamily)"
	case [2]uint8{codeOpen, subRole}:
		return "router requires a BGP role (RFC 9234), which Herald does not send: " +
			"turn off strict role checking for this neighbor on the router"
	case [2]uint8{codeHold, 0}:
		return "router closed the session: its hold timer expired"
	case [2]uint8{codeCease, subMaxPrefixes}:
		return "router closed the session: its prefix limit was exceeded"
	case [2]uint8{codeCease, subShutdown}:
		return "router shut the session down administratively" + shutdownCommunication(n.Data)
	case [2]uint8{codeCease, subDeconfigured}:
		return "this node was removed from the router's configuration"
	case [2]uint8{codeCease, subReset}:
		return "router reset the session administratively" + shutdownCommunication(n.Data)
	case [2]uint8{codeCease, subRejected}:
		return "router rejected the connection: " +
			"it has no neighbor configured with this node's address, or is not ready yet"
	case [2]uint8{codeCease, subCollision}:
		return "router still has an earlier session with this node (NOTIFICATION 6/7), as after a hard reboot " +
			"with a password: it accepts the new one when its hold time ends. " +
			"To shorten that, use BFD or a lower holdTime"
	case [2]uint8{codeCease, subBFDDown}:
		return "router closed the session because its BFD session with this node is down"
	}
	return fmt.Sprintf("router closed the session with NOTIFICATION %d/%d", n.Code, n.Subcode)
}

// explainBadPeerAS describes the "Bad Peer AS" NOTIFICATION, with the AS that the router expects if its data has that.
func explainBadPeerAS(data []byte, localAS uint32) string {
	text := fmt.Sprintf("router rejected our AS %d", localAS)
	if as := asIn(data); as != 0 && as != localAS && as != TransAS {
		return fmt.Sprintf("%s and expects %d: change the BGPPeer's myASN (or localASN, if set), "+
			"or reconfigure the router", text, as)
	}
	return text + ": change the BGPPeer's myASN (or localASN, if set) to the AS that the router expects, " +
		"or reconfigure the router"
}

// asIn returns the AS number in the data of a NOTIFICATION, or 0. No RFC specifies that data; routers put one of the
// two AS numbers there, or nothing.
func asIn(data []byte) uint32 {
	switch len(data) {
	case 2:
		return uint32(binary.BigEndian.Uint16(data))
	case 4:
		return binary.BigEndian.Uint32(data)
	}
	return 0
}

// shutdownCommunication returns the operator's message in the data of a NOTIFICATION (RFC 9003) as the end of a
// sentence, or "". It quotes the message, which is untrusted input.
func shutdownCommunication(data []byte) string {
	if len(data) == 0 {
		return ""
	}
	length := int(data[0])
	text := data[1:]
	if length == 0 || length > len(text) {
		return ""
	}
	return fmt.Sprintf(" with the message %q", text[:length])
}
