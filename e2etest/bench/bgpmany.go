// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// manyNode is the address of the one node.
const manyNode = "10.60.0.11"

// manyRouter is FRR as it is, in the network of the 10,000 addresses.
const manyRouter = `router bgp 64600
 bgp router-id 10.60.0.200
 no bgp ebgp-requires-policy
 neighbor 10.60.0.11 remote-as 64512
`

const manyByBGP = `
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: tor, namespace: $namespace}
spec: {myASN: 64512, peerASN: 64600, peerAddress: 10.60.0.200}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: load, namespace: $namespace}
`

// fullTableRuns is how often a speaker is started with all addresses; the median counts.
const fullTableRuns = 3

// fullTable has the node announce all addresses with BGP and with nothing else, then kills its speaker: from the start
// of the next one until the router has all of them again. The kubelet waits longer before each new start, and that time
// does not count.
func (c *cluster) fullTable(ctx context.Context) ([]Result, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*manyLimit)
	defer cancel()
	if err := c.kubectl(ctx, "delete l2advertisement load --ignore-not-found -n "+c.Namespace); err != nil {
		return nil, err
	}
	if err := c.apply(ctx, manyByBGP); err != nil {
		return nil, err
	}
	c.say("wait until the router has %d routes, and the speaker has reported them", c.Many)
	if _, err := c.routerHas(ctx, c.Many, 0); err != nil {
		return nil, err
	}
	if c.atRest(ctx, longRest) != nil { // a few writes for each Service may take longer than one wait
		c.rest(ctx, longRest)
	}
	var times []float64
	for i := range fullTableRuns {
		took, err := c.startSpeaker(ctx)
		if err != nil {
			return nil, fmt.Errorf("run %d: %w", i+1, err)
		}
		c.say("speaker started %d: the router has all routes after %.0f ms", i+1, milliseconds(took))
		times = append(times, milliseconds(took))
	}
	return []Result{{"bgp_full_table_10k_ms", probe.Percentile(times, 50), "ms"}}, nil
}

// startSpeaker kills the speaker, which the node starts again, and returns how long the new one took until the router
// had all routes.
func (c *cluster) startSpeaker(ctx context.Context) (time.Duration, error) {
	before, err := c.sessions(ctx)
	if err != nil {
		return 0, err
	}
	old, err := c.signal(ownerNode, "speaker", unix.SIGKILL)
	if err != nil {
		return 0, err
	}
	var begun time.Time
	err = wait.Within(ctx, readyLimit, 20*time.Millisecond, func(context.Context) error {
		p, err := c.on(ownerNode, "speaker")
		if err != nil || p == old {
			return errors.Join(errors.New("no new speaker runs"), err)
		}
		begun, err = startOf(p.read("stat"))
		return err
	})
	if err != nil {
		return 0, err
	}
	end, err := c.routerHas(ctx, c.Many, before[manyNode].Established)
	return end.Sub(begun), err
}

// routerHas waits until the router has n prefixes from the node, in a session after the one of that number, and returns
// when it had.
func (c *cluster) routerHas(ctx context.Context, n, after int) (time.Time, error) {
	var at time.Time
	err := wait.Within(ctx, manyLimit, 50*time.Millisecond, func(ctx context.Context) error {
		all, err := c.sessions(ctx)
		s := all[manyNode]
		at = time.Now()
		if have := s.Families["ipv4Unicast"].Accepted; err == nil && (have < n || s.Established <= after) {
			err = fmt.Errorf("the router has %d prefixes in session %d", have, s.Established)
		}
		return err
	})
	return at, err
}

// startOf is when a process was started, from /proc/PID/stat: so many ticks after the host was.
func startOf(stat string) (time.Time, error) {
	const startTime = 19
	fields := statFields(stat)
	if len(fields) <= startTime {
		return time.Time{}, fmt.Errorf("no start time in %q", stat)
	}
	ticks, err := strconv.Atoi(strings.TrimSpace(fields[startTime]))
	if err != nil {
		return time.Time{}, err
	}
	var up unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &up); err != nil {
		return time.Time{}, err
	}
	return time.Now().Add(time.Duration(ticks)*clockTick - time.Duration(up.Nano())), nil
}
