// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"crypto/sha256"
	"log/slog"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// parallelJoins is how many of the peers that are not members a speaker tries to join at a time.
	parallelJoins = 3
	// The pause between two tries doubles from firstJoinPause up to maxJoinPause, until the peers change. It may be
	// long, because a speaker that starts joins by itself.
	firstJoinPause = 250 * time.Millisecond
	maxJoinPause   = 8 * time.Second
	// joinersPerPeer is about how many speakers try to join a peer that is not a member.
	joinersPerPeer = 8
	// leaveTimeout is how long a speaker that stops waits until its leave message has been sent.
	leaveTimeout = 500 * time.Millisecond

	// memberlist's timers grow by their base value for every peersPerSlowdown peers, up to maxSlowdown times that
	// value. Otherwise false suspicions snowball: gossiping one costs every member CPU time, which delays replies and
	// causes more. With the timers for five nodes, a hundred speakers on two cores never converged.
	peersPerSlowdown = 24
	maxSlowdown      = 4
)

// memberlistConfig returns the settings of memberlist for a group with so many peers. Speakers detect failures with
// their own heartbeats, which time out after the dead interval. So no failover waits for memberlist, unless a node
// fails together with all that monitor it. With five nodes, the last survivor then learns of a failure after 4 to 6 s
// (2 to 3 s with the shortest dead interval), and with a hundred after about 15 s.
func (d *Driver) memberlistConfig(peers int) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = string(d.cfg.NodeName)
	c.Transport = d.transport
	c.Events = delegate{driver: d}
	c.BindAddr = d.Addr().Addr().String()
	c.BindPort = int(d.Addr().Port())
	c.SecretKey = secretKey(d.cfg.Secret)
	c.Logger = slog.NewLogLogger(d.cfg.Logger.Handler(), slog.LevelDebug)
	c.DeadNodeReclaimTime = time.Millisecond // a node may come back with another address
	c.EnableCompression = false              // it costs more than these small packets do

	unit := time.Duration(min(1+peers/peersPerSlowdown, maxSlowdown)) * time.Second
	unit = max(unit, min(d.cfg.DeadInterval, maxSlowdown*time.Second))
	c.ProbeInterval = unit / 2
	c.ProbeTimeout = unit / 4
	// Each tick wakes the process, even if there is nothing to gossip. In a small group, it coincides with a probe.
	c.GossipInterval = max(unit/5, time.Second/2)
	c.PushPullInterval = 20 * time.Second // keepJoining finds missing members sooner
	c.TCPTimeout = 2 * unit

	// A failed probe costs a whole interval. Then a suspect has SuspicionMult x log10(nodes) intervals to refute that,
	// and twice as long if nobody else suspects it.
	deadIntervals := (d.cfg.DeadInterval + c.ProbeInterval - 1) / c.ProbeInterval // rounded up
	c.SuspicionMult = max(3, int(deadIntervals))
	c.SuspicionMaxTimeoutMult = 2
	// A node that finds itself slow probes up to four times more slowly.
	c.AwarenessMaxMultiplier = 4
	return c
}

// secretKey derives memberlist's AES-128 key from the shared secret: the first half of its SHA-256.
func secretKey(secret []byte) []byte {
	sum := sha256.Sum256(secret)
	return sum[:16]
}
