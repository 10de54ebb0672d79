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
	// A speaker tries to join joinParallel of the peers that are no members, and again after joinFirst. The pause doubles up to
	// joinMax until there are other peers. A speaker that starts joins by itself, so nobody needs to look for it.
	joinParallel = 3
	joinFirst    = 250 * time.Millisecond
	joinMax      = 8 * time.Second
	// joinSeekers is about how many speakers try to join one that is no member.
	joinSeekers  = 8
	leaveTimeout = 500 * time.Millisecond
	// The times of memberlist grow with each peersPerStep peers, up to slowest times those of a small cluster.
	// All members hear of each false suspicion, and that takes the processor that the next suspect lacks:
	// with the times for five nodes, a hundred speakers on two cores never settled.
	peersPerStep, slowest = 24, 4
)

// config returns the settings of memberlist. No fail-over waits for it, unless a node fails together with all 16 around it.
// With five nodes, the last survivor knows of a death after 2 to 3 s, and with a hundred after about 15 s.
func (d *Driver) config(peers int) *memberlist.Config {
	c, unit := memberlist.DefaultLANConfig(), time.Duration(min(1+peers/peersPerStep, slowest))*time.Second
	c.Name, c.Transport, c.Events = string(d.cfg.NodeName), d.transport, delegate{d}
	c.BindAddr, c.BindPort = d.Addr().Addr().String(), int(d.Addr().Port())
	c.SecretKey = secretKey(d.cfg.Secret)
	c.Logger = slog.NewLogLogger(d.cfg.Logger.Handler(), slog.LevelDebug)

	// A failed probe costs a whole interval. Then a suspect has SuspicionMult x log10(nodes) intervals to refute that, and twice as
	// long if nobody else suspects it. A node that finds itself slow probes up to four times more slowly.
	c.ProbeInterval, c.ProbeTimeout, c.GossipInterval = unit/2, unit/4, unit/5
	c.SuspicionMult = 3 + int((d.cfg.GracePeriod+c.ProbeInterval-1)/c.ProbeInterval)
	c.SuspicionMaxTimeoutMult, c.AwarenessMaxMultiplier = 2, 4
	c.PushPullInterval, c.TCPTimeout = 5*unit, 2*unit
	c.DeadNodeReclaimTime = time.Millisecond // a node may come back with another address
	c.EnableCompression = false              // it costs more than these small packets do
	return c
}

// secretKey makes the AES-128 key of the group out of the shared secret, as MetalLB does: the first half of its SHA-256.
func secretKey(secret []byte) []byte {
	sum := sha256.Sum256(secret)
	return sum[:16]
}
