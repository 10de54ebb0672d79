// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/core/model"
)

// The routes of Services go, also on a session with graceful restart, and do not come back for the drain at shutdown.
// That of the control-plane VIP stays.
func TestWithdrawal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		held := &fakeSessions{begun: time.Now(), changed: make(chan struct{}, 1)}
		r := assemble(testConfig(), held, &fakeBFD{events: make(chan bfd.Event)})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- r.Run(ctx) }()
		s := bgpSnapshot()
		vip := netip.MustParseAddr("192.0.2.9")
		r.SetControlPlane(bgp.ControlPlane{Addresses: []netip.Addr{vip}, Routers: []netip.Addr{s.Peers[0].Address}})
		synctest.Wait()
		r.Set(s, announce.Plan(s, "n1").BGP)
		time.Sleep(10 * time.Second)
		r.SetWithdrawn(map[netip.Addr]bool{s.Services[0].Assigned[0]: true})
		time.Sleep(50 * time.Second)
		if diff := cmp.Diff([]model.ServiceKey{s.Services[0].Key}, r.State().Withdrawn); diff != "" {
			t.Errorf("withdrawn (-want +got):\n%s", diff)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		want := []string{
			"0s keeps 192.0.2.9/32[] 198.51.100.1/32[] plain 192.0.2.9/32[] 198.51.100.1/32[]",
			"10s keeps 192.0.2.9/32[] plain 192.0.2.9/32[]",
			"1m0s keeps 192.0.2.9/32[] plain 192.0.2.9/32[4294901760]",
		}
		if diff := cmp.Diff(want, held.sets); diff != "" {
			t.Errorf("desired, over time (-want +got):\n%s", diff)
		}
	})
}
