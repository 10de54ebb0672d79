// SPDX-License-Identifier: Apache-2.0

//go:build linux

package dynamicpools_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/dhcp"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube"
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
		var iface atomic.Pointer[netlink.Interface]
		var router atomic.Pointer[[]netip.Prefix]
		var asked atomic.Int32
		p := &dynamicpools.Prefixes{
			Interfaces: func() []netlink.Interface { return []netlink.Interface{*iface.Load()} },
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
				&netlink.Interface{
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
		iface.Store(&netlink.Interface{Name: "eth0"})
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
			Interfaces: func() []netlink.Interface {
				return []netlink.Interface{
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

func TestLeases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leased := netip.MustParseAddr("192.168.2.50")
		log := make(chan string, 1000)
		var silent atomic.Bool
		c := &dynamicpools.Leases{
			Node: "n1", Trigger: latest.NewSignal(), Changed: func() {}, Logger: slog.New(slog.DiscardHandler),
			Interfaces: func() []netlink.Interface {
				return []netlink.Interface{
					{Name: "cni", Up: true, Addrs: prefixes("10.244.0.1/24")},
					{
						Name:    "eth0",
						Up:      true,
						Addrs:   prefixes("192.168.2.11/24"),
						Gateway: netip.MustParseAddr("192.168.2.1"),
					},
				}
			},
			Obtain: func(_ context.Context, r dhcp.Request) (model.Lease, error) {
				log <- r.Hostname + "@" + r.Interface
				if silent.Load() || r.RefusalReason(leased) != "" ||
					r.RefusalReason(netip.MustParseAddr("10.0.0.1")) == "" {
					return r.Lease, errors.New("no answer")
				}
				r.Lease.Address = leased
				r.Lease.Since = time.Now()
				r.Lease.Until = time.Now().Add(time.Hour)
				r.Lease.Problem = ""
				return r.Lease, nil
			},
			Release: func(_ string, l model.Lease) error { log <- "release " + l.Address.String(); return nil },
		}
		go func() { _ = kube.NewLoop(kube.LoopOptions{Signal: c.Trigger, Sync: c.Sync}).Run(t.Context()) }()
		after := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			var got []string
			for synctest.Wait(); len(log) > 0; {
				got = append(got, <-log)
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		list := func(client model.NodeName) {
			web := model.Lease{Service: model.ServiceKey{Namespace: "ns", Name: "web"}, MAC: "m"}
			c.Set(
				&model.Snapshot{
					Pools: []model.Pool{
						{Name: "p", DHCP: &model.DHCPSource{Client: client, Leases: []model.Lease{web}}},
					},
				},
			)
		}
		const ask = "web-ns@eth0"
		list("n2")
		after(time.Hour)
		list("n1")
		after(29*time.Minute+55*time.Second, ask)
		silent.Store(true)
		after(30*time.Second, ask, ask, ask)
		if l := c.Requested()["p"][0]; l.Address != leased || !strings.Contains(l.Problem, "no answer") {
			t.Errorf("it reports %+v", l)
		}
		silent.Store(false)
		after(time.Minute, ask)

		list("n2") // that releases nothing
		after(time.Minute)
		if len(c.Requested()) > 0 {
			t.Errorf("it still reports %v", c.Requested())
		}
		list("n1")
		after(time.Minute, ask)
		c.Set(&model.Snapshot{Services: []model.Service{{Assigned: []netip.Addr{leased}}}}) // the pool is gone
		after(time.Minute)
		c.Set(&model.Snapshot{})
		after(time.Hour, "release 192.168.2.50")
	})
}

// Thirty requests that fail again and again keep no other Service from its lease, be they renewals or not.
func TestFailingRequests(t *testing.T) {
	t.Parallel()
	for _, renewals := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			running := model.Lease{Address: netip.MustParseAddr("192.168.2.50"), Until: time.Now().Add(time.Hour)}
			good := running
			failing := model.Lease{}
			if renewals {
				good, failing = failing, good
			}
			pool := &model.DHCPSource{Client: "n1"}
			for i := range 30 {
				failing.MAC = fmt.Sprint(i)
				pool.Leases = append(pool.Leases, failing)
			}
			pool.Leases = append(pool.Leases, good)
			var asked []string
			c := &dynamicpools.Leases{
				Node: "n1", Trigger: latest.NewSignal(), Changed: func() {},
				Interfaces: func() []netlink.Interface {
					return []netlink.Interface{
						{Up: true, Addrs: prefixes("192.168.2.11/24"), Gateway: netip.MustParseAddr("192.168.2.1")},
					}
				},
				Obtain: func(_ context.Context, r dhcp.Request) (model.Lease, error) {
					asked = append(asked, r.Lease.MAC)
					return r.Lease, errors.New("no answer")
				},
			}
			c.Set(&model.Snapshot{Pools: []model.Pool{{DHCP: pool}}})
			for range 2 {
				if _, err := c.Sync(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if !slices.Contains(asked, good.MAC) {
				t.Errorf("renewals fail: %t; the first requests are for %q", renewals, asked)
			}
		})
	}
}
