// SPDX-License-Identifier: Apache-2.0

// Package health finds out whether clients get an answer through this node (docs/development/protocol.md, section
// 6.12).
//
// It sees only the TCP SYNs that arrive for VIPs. A client that retransmits its SYN has got no answer. That says
// nothing about the cause: a broken node, a stalled Pod, a NetworkPolicy and forged SYNs all look the same. So the
// results are only reported, and never move a VIP or withdraw a route. It sees no replies, so every other attempt
// counts as answered, even one that was refused.
//
// The package has no I/O and reads no clock.
package health

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

// Directory tells a Monitor about the Services. announce.Result implements it.
type Directory interface {
	// HasService reports whether a Service exists.
	HasService(model.ServiceKey) bool
	// ServicesAt returns the Services that have a VIP.
	ServicesAt(vip netip.Addr) []*model.Service
}

// Traffic is a batch of SYNs that arrived on this node's NICs. It may include SYNs for IPs that are not VIPs.
type Traffic struct {
	SYNs []SYN
	// Skipped is the number of SYNs that are missing, because they arrived too fast.
	Skipped uint64
}

// SYN is a client's SYN with the index of the NIC on which it has arrived.
type SYN struct {
	tcpip.Segment
	NIC int
	// At is when it was read.
	At time.Time
}

// Port is a TCP port of a Service on one of its VIPs.
type Port struct {
	Service model.ServiceKey
	Target  netip.AddrPort
}

// Counts are the attempts of clients to connect to a Service through this node.
type Counts struct {
	Service model.ServiceKey
	// Unanswered counts the attempts whose SYN was retransmitted, and Answered the others. Those may have been accepted
	// or refused, or the client may have given up early.
	Answered, Unanswered uint64
	// LastAnswered is when the last answered attempt was made. It is zero if there is none.
	LastAnswered time.Time
}

// Report is what a speaker tells heraldctl about the clients of one Service.
type Report struct {
	// Answered, Unanswered and LastAnswered are those of Counts.
	Answered     uint64    `json:"answered"`
	Unanswered   uint64    `json:"unanswered"`
	LastAnswered time.Time `json:"lastAnswered,omitzero"`
	// Skipped counts the SYNs, for any Service, that the speaker has not examined.
	Skipped uint64 `json:"skipped"`
}

// ReportPath is where a speaker's metrics port serves a Report. It is followed by model.Service.ID in decimal.
//
// The ID takes the place of a token: it derives from the Service's random UID, so a client cannot know it without
// access to the cluster. heraldctl thus never has to send credentials to a node.
const ReportPath = "/clients/"
