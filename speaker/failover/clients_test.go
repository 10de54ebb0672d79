// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
)

// fakeTap delivers the traffic that is sent to it.
type fakeTap chan health.Traffic

func (fakeTap) Set(healthcheck.TapConfig) {}

func (f fakeTap) Take() (traffic health.Traffic) {
	select {
	case traffic = <-f:
	default:
	}
	return traffic
}

func TestDeletedServiceLosesItsCounts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tap := make(fakeTap, 1)
		p := &pair{nodes: map[model.NodeName]*testNode{}, tap: tap}
		n := p.start(t, "a", false)
		defer n.stop()
		countedAfter := func(services model.Services) int {
			units := new(announce.Units).Update(&model.Snapshot{}, services)
			n.engine.SetPlan(Plan{Directory: units, Services: services})
			synctest.Wait()
			syn := health.SYN{At: time.Now()}
			syn.Source, syn.Destination = netip.MustParseAddrPort("198.51.100.1:1024"), netip.AddrPortFrom(vip, 80)
			tap <- health.Traffic{SYNs: []health.SYN{syn}}
			time.Sleep(time.Minute)
			return len(n.engine.Clients().Counts)
		}
		web := &model.Service{
			Key:      model.ServiceKey{Namespace: "shop", Name: "web"},
			Assigned: []netip.Addr{vip},
			Ports:    []model.Port{{Protocol: "TCP", Number: 80}},
		}
		if got := countedAfter(model.Services{}.With(web.Key, web)); got != 1 {
			t.Fatalf("%d Services have counts after a SYN, want 1", got)
		}
		if got := countedAfter(model.Services{}); got != 0 {
			t.Errorf("%d Services have counts after the deletion, want 0", got)
		}
	})
}
