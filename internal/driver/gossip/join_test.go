// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"log/slog"
	"maps"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// TestJoinAttemptsAreBounded: of many speakers, only a few try to join one that is not a member. Each call of
// joinTargets stands for one speaker.
func TestJoinAttemptsAreBounded(t *testing.T) {
	t.Parallel()
	const (
		speakers = 200
		rounds   = 20
	)
	d := &Driver{peers: map[model.NodeName]netip.AddrPort{}}
	for i := range speakers {
		d.peers[model.NodeName(strconv.Itoa(i))] = netip.AddrPortFrom(
			netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}),
			7946,
		)
	}
	d.members = maps.Clone(d.peers)
	delete(d.members, "7")
	tries := 0
	for range speakers * rounds {
		tries += len(d.joinTargets())
	}
	// The mean is 179, and both bounds are more than ten standard deviations from it.
	if tries < rounds || tries > 20*rounds {
		t.Errorf(
			"%d speakers made %d tries in %d rounds, want about %d in each",
			speakers,
			tries,
			rounds,
			joinersPerPeer,
		)
	}
}

func TestLargeGroupProbesSlowly(t *testing.T) {
	t.Parallel()
	d := &Driver{cfg: Config{Logger: slog.New(slog.DiscardHandler)}, transport: &transport{}}
	for peers, want := range map[int]time.Duration{
		4:   500 * time.Millisecond,
		49:  1500 * time.Millisecond,
		999: 2 * time.Second,
	} {
		if got := d.memberlistConfig(peers).ProbeInterval; got != want {
			t.Errorf("%d peers: a probe in %v, want %v", peers, got, want)
		}
	}
}
