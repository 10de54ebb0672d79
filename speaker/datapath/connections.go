// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"time"

	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// countInterval is the shortest time between two changes of the number of connections in the status, unless it
// changes from or to 0.
const countInterval = 10 * time.Second

// connectionCounter counts the connections that the node still serves for VIPs that have left it.
type connectionCounter struct {
	scanner scanner
	// census belongs to the current or latest scan. rolesVersion is the version of the roles when that scan began; the
	// roles say which L2 VIPs this node owns or used to own.
	census       *ruleset.Census
	rolesVersion uint64

	// handedOff is the number of connections in the status, as of updated.
	handedOff int32
	updated   time.Time
	// idle means that the node owns no VIP, announces none with BGP, and has no handed-off connections. heraldctl waits
	// for that when it drains the node.
	idle bool
}

func newConnectionCounter() *connectionCounter {
	const pauseFactor = 20
	return &connectionCounter{scanner: newScanner(pauseFactor)}
}

// start begins a conntrack scan that adds each connection to the census.
func (c *connectionCounter) start(census *ruleset.Census, rolesVersion uint64) {
	c.census = census
	c.rolesVersion = rolesVersion
	c.scanner.start(func() error {
		if !census.Needed() {
			return nil
		}
		return netlink.VisitConnections(census.Add, census.IsHandedOff)
	})
}

// finish records the result of a scan. serves and rolesVersion describe the node's current roles.
func (c *connectionCounter) finish(result scanResult, serves bool, rolesVersion uint64) {
	c.scanner.finish(result)
	hasNone := c.census.HandedOff == 0
	hadNone := c.handedOff == 0
	if hasNone != hadNone || time.Since(c.updated) >= countInterval {
		c.handedOff = int32(c.census.HandedOff)
		c.updated = time.Now()
	}
	// If the roles changed during the scan, it may have ignored the connections of a VIP that has just moved away. It
	// can then show that the node is busy, but not that it is idle.
	if result.err != nil || !hasNone || serves {
		c.idle = false
	} else if c.rolesVersion == rolesVersion {
		c.idle = true
	}
}
