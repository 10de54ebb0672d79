// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/netip"
	"time"
)

// Move is a request for a switchover of a Service's VIPs to a specific node. It is carried out at most once, even if
// its annotation stays on the Service.
type Move struct {
	To NodeName
	At time.Time // when it was requested
	// IP limits the request to the VIPs that have the same owner (announcing node) as this one. The zero Addr means all
	// VIPs.
	IP netip.Addr `json:",omitzero"`
}
