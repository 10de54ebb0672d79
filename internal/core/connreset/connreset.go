// SPDX-License-Identifier: Apache-2.0

// Package connreset resets the stale TCP connections that clients of the control-plane VIP still have after a
// failover.
//
// A client that only reads, such as a watch, does not notice that the node of its connection is gone. So:
//
//  1. Each node reports its connections to the others, in pages that fit into a datagram.
//  2. After a failover, the new owner of the VIP sends each client a tickle ACK (driver/tickle), several times.
//  3. The client answers with an ACK of its own. The new owner does not know the connection, and resets it.
//
// A tickle ACK does no harm to a connection that works: it costs the client one packet.
//
// A Tracker does the bookkeeping of steps 1 and 2 for one node. core/controlplane tells it which connections are stale
// (Policy).
package connreset

import (
	"cmp"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
)

func compareConnections(a, b model.Connection) int {
	return cmp.Or(a.Client.Compare(b.Client), a.Server.Compare(b.Server))
}

// Action specifies what to do with one node's connections to one VIP. The zero value leaves them alone.
type Action struct {
	// Tickle sends their clients a series of tickle ACKs, which lasts up to SeriesDuration.
	Tickle bool
	// Forget drops the connections at the end of the series, whether or not Tickle is set. If the node later reports
	// more connections, a new series starts. Without Forget, the series runs only once.
	Forget bool
}

// Policy returns the Action for the connections that a node has for a VIP. The node may be the local one.
type Policy func(node model.NodeName, vip netip.Addr) Action
