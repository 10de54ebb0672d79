// SPDX-License-Identifier: Apache-2.0

package model

import "net/netip"

// Connection is a TCP connection of a client to a VIP.
type Connection struct {
	// Client is the IP and port of the client. Server is the VIP and the port that the client has connected to.
	Client, Server netip.AddrPort
}
