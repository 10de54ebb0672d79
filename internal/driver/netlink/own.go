// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"math"

	"golang.org/x/sys/unix"
)

const (
	// tableBase is the first of 65,536 routing table IDs that Herald uses. Each gateway that replaces the default route
	// for some VIPs (see SetPolicyRoutes) has its own table: tableBase plus its fwmark.
	tableBase = 0x48520000
	// ownProtocol is the origin that Herald gives its routes and routing rules: "proto kernel". systemd-networkd
	// deletes all others when it configures an interface (https://github.com/systemd/systemd/issues/19106).
	ownProtocol = unix.RTPROT_KERNEL
)

// isGatewayTable reports whether a routing table is one of those of SetPolicyRoutes.
func isGatewayTable(table int) bool { return table > tableBase && table <= tableBase+math.MaxUint16 }
