// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"context"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/core/model"
)

// TestGateways: a new default route is found without an event, and the next speaker knows it although it is gone.
// Routes that stay as they are lead to no plan, and only a BGPPeer with defaultGateways makes the kernel list them.
func TestGateways(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	cfg.GatewaysFile = filepath.Join(t.TempDir(), "gateways")
	synctest.Test(t, func(t *testing.T) {
		var present atomic.Bool
		var lists atomic.Int32
		cfg.Gateways = func() ([]bgp.Gateway, error) {
			lists.Add(1)
			if !present.Load() {
				return nil, nil
			}
			return []bgp.Gateway{{Address: netip.MustParseAddr("10.0.1.1"), Interface: "eth1"}}, nil
		}
		speak := func(s *model.Snapshot, later bool, wantLists int32, want ...string) {
			t.Helper()
			bgpDriver := &fakeBGP{begun: time.Now()}
			r := assemble(cfg, bgpDriver, &fakeBFD{events: make(chan bfd.Event)})
			ctx, cancel := context.WithCancel(t.Context())
			go func() { _ = r.Run(ctx) }()
			r.Set(Plan{Config: s})
			synctest.Wait()
			present.Store(later)
			time.Sleep(3*pollInterval + time.Second)
			cancel()
			synctest.Wait()
			if diff := cmp.Diff(want, bgpDriver.sets); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if got := lists.Swap(0); got != wantLists {
				t.Errorf("the routes were listed %d times, want %d", got, wantLists)
			}
		}
		speak(bgpSnapshot(), false, 0, "0s keeps plain")
		s := bgpSnapshot()
		s.Peers = []model.Peer{
			{Name: "tor", Gateways: model.Gateways{Within: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}}},
		}
		speak(s, true, 4, "0s tor", "5s tor/10.0.1.1%eth1")
		present.Store(false)
		speak(s, false, 4, "0s tor/10.0.1.1%eth1")
	})
}
