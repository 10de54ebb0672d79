// SPDX-License-Identifier: Apache-2.0

//go:build linux

package dynamicpools_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/speaker/dynamicpools"
)

func prefixes(texts ...string) (out []netip.Prefix) {
	for _, text := range texts {
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

func TestPrefixes(t *testing.T) {
	t.Parallel()
	const one, two, forged = "2001:db8:1::/64", "2001:db8:2::/64", "2001:db8:bad::/64"
	synctest.Test(t, func(t *testing.T) {
		var iface atomic.Pointer[netlink.Device]
		var router atomic.Pointer[[]netip.Prefix]
		var asked atomic.Int32
		p := &dynamicpools.Prefixes{
			Interfaces: func() []netlink.Device { return []netlink.Device{*iface.Load()} },
			Trigger:    latest.NewSignal(),
			Changed:    func() {},
			Solicit: func(ctx context.Context, _ string, advertised func([]netip.Prefix)) error {
				asked.Add(1)
				if router.Load() != nil {
					advertised(*router.Load())
				}
				<-ctx.Done()
				return nil
			},
		}
		has := func(deprecated int, all ...string) {
			iface.Store(
				&netlink.Device{
					Name:       "eth0",
					Up:         true,
					Addrs:      prefixes(all...),
					Deprecated: prefixes(all[:deprecated]...),
				},
			)
			p.Trigger.Notify()
		}
		after := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if !slices.Equal(p.Preferred(), prefixes(want...)) {
				t.Errorf("got %v, want %v", p.Preferred(), want)
			}
		}
		has(1, two, one)
		go func() { _ = p.Run(t.Context()) }()
		after(time.Hour)
		if asked.Load() > 0 {
			t.Error("it solicits although no pool follows a prefix")
		}
		p.Set(&model.Snapshot{Pools: []model.Pool{{Prefix: &model.PrefixSource{}}}})
		after(6*time.Second, one) // no router answers

		router.Store(new(prefixes(one)))
		has(0, one, forged)
		after(time.Second, one)
		after(time.Hour, one)

		router.Store(new(prefixes(two)))
		has(0, one, two, forged)
		after(time.Second, one, two)
		after(5*time.Second, two)
		router.Store(nil)
		after(time.Hour, two)

		asked.Store(0)
		for i := range 1000 {
			has(0, two, fmt.Sprintf("2001:db8:bad:%x::/64", i))
			after(10*time.Millisecond, two)
		}
		if asked.Load() > 11 {
			t.Errorf("%d solicitations in 10 s", asked.Load())
		}

		has(0, one) // no router takes the prefix back, but the interface has lost it
		after(2 * time.Second)

		has(0) // the old prefix ends before the new one comes
		after(time.Hour)
		router.Store(new(prefixes(two)))
		has(0, two)
		after(time.Second, two)

		// After an interface was down, or no pool has followed a prefix, it waits for all routers: a part of the
		// prefixes would look like a change.
		iface.Store(&netlink.Device{Name: "eth0"})
		p.Trigger.Notify()
		after(time.Hour)
		has(0, two)
		after(time.Second)
		after(4*time.Second, two)
		p.Set(&model.Snapshot{})
		after(time.Hour)
		p.Set(&model.Snapshot{Pools: []model.Pool{{Prefix: &model.PrefixSource{}}}})
		after(time.Second)
		after(4*time.Second, two)
	})
}

func TestInterfaceWithoutRouter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		routed := prefixes("2001:db8:1::/64")
		p := &dynamicpools.Prefixes{
			Trigger: latest.NewSignal(), Changed: func() {},
			Interfaces: func() []netlink.Device {
				return []netlink.Device{
					{Name: "eth0", Up: true, Addrs: routed},
					{Name: "eth1", Up: true, Addrs: prefixes("2001:db8:bad::/64")},
				}
			},
			Solicit: func(ctx context.Context, iface string, advertised func([]netip.Prefix)) error {
				if iface == "eth0" {
					advertised(routed)
				}
				<-ctx.Done()
				return nil
			},
		}
		p.Set(&model.Snapshot{Pools: []model.Pool{{Prefix: &model.PrefixSource{}}}})
		go func() { _ = p.Run(t.Context()) }()
		time.Sleep(10 * time.Second)
		if !slices.Equal(p.Preferred(), routed) {
			t.Errorf("got %v, want %v", p.Preferred(), routed)
		}
	})
}
