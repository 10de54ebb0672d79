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
)

// config returns the settings of memberlist. No fail-over waits for it, unless a node fails together with all that watch it.
// With five nodes, the last survivor knows of a death after 2 to 3 s.
func (d *Driver) config() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.Events = string(d.cfg.NodeName), d.transport, delegate{d}
	c.BindAddr, c.BindPort = d.Addr().Addr().String(), int(d.Addr().Port())
	c.SecretKey = secretKey(d.cfg.Secret)
	c.Logger = slog.NewLogLogger(d.cfg.Logger.Handler(), slog.LevelDebug)

	// A failed probe costs a whole interval. Then a suspect has SuspicionMult x log10(nodes) intervals to refute that, and twice as
	// long if nobody else suspects it. A node that finds itself slow probes up to four times more slowly.
	c.ProbeInterval, c.ProbeTimeout = 500*time.Millisecond, 250*time.Millisecond
	c.SuspicionMult = 3 + int((d.cfg.Patience+c.ProbeInterval-1)/c.ProbeInterval)
	c.SuspicionMaxTimeoutMult, c.AwarenessMaxMultiplier = 2, 4
	c.PushPullInterval, c.TCPTimeout = 5*time.Second, 2*time.Second
	c.DeadNodeReclaimTime = time.Millisecond // a node may come back with another address
	c.EnableCompression = false              // it costs more than these small packets do
	return c
}

// secretKey makes the AES-128 key of the group out of the shared secret, as MetalLB does: the first half of its SHA-256.
func secretKey(secret []byte) []byte {
	sum := sha256.Sum256(secret)
	return sum[:16]
}
