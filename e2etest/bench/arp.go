// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/frames"
)

// scanPause is the time between two ARP scans.
const scanPause = 250 * time.Millisecond

// errNotConverged means that some VIP had no stable owner within the time limit.
var errNotConverged = errors.New("the VIPs did not converge")

// owners maps VIPs to MAC addresses. A VIP is missing unless exactly one host answers for it.
type owners map[netip.Addr]frames.MAC

// nodes returns how many nodes own at least one VIP.
func (o owners) nodes() int {
	macs := map[frames.MAC]bool{}
	for _, mac := range o {
		macs[mac] = true
	}
	return len(macs)
}

// soleOwners returns the owners of the VIPs that exactly one host answered for.
func soleOwners(replies map[netip.Addr][]frames.MAC) owners {
	found := owners{}
	for vip, macs := range replies {
		if len(macs) == 1 {
			found[vip] = macs[0]
		}
	}
	return found
}

// convergence describes a wait for every VIP to have one stable owner.
type convergence struct {
	vips []netip.Addr
	// The owners must be final by the deadline. They count as final once they have not changed for stableFor.
	deadline  time.Time
	stableFor time.Duration
	// progress, if set, is called after each scan that differs from the previous one.
	progress func(owners)
}

// awaitConvergence returns the final owners, and when they were first seen.
func (c *cluster) awaitConvergence(ctx context.Context, want convergence) (last owners, since time.Time, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	scanner, err := c.NewARPScanner(ctx, c.logf)
	if err != nil {
		return nil, since, err
	}
	for {
		replies, err := scanner.Scan(ctx, want.vips)
		if err != nil {
			return nil, since, err
		}
		current := soleOwners(replies)
		changed := !maps.Equal(current, last)
		if changed && want.progress != nil {
			want.progress(current)
		}
		if changed || len(current) < len(want.vips) {
			last = current
			since = time.Now()
		}
		if since.After(want.deadline) {
			return nil, since, fmt.Errorf("%w: %d of %d have one owner", errNotConverged, len(last), len(want.vips))
		}
		if time.Since(since) >= want.stableFor {
			return last, since, nil
		}
		time.Sleep(scanPause)
	}
}

// stableOwners waits until each VIP has had the same owner for d.
func (c *cluster) stableOwners(ctx context.Context, d time.Duration, vips ...netip.Addr) (owners, error) {
	want := convergence{vips: vips, deadline: time.Now().Add(readyTimeout), stableFor: d}
	found, _, err := c.awaitConvergence(ctx, want)
	return found, err
}
