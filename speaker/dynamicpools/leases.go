// SPDX-License-Identifier: Apache-2.0

//go:build linux

package dynamicpools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/dhcp"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// retry is the time after a request that has failed, and the least time between two requests for one lease.
const retry = 10 * time.Second

// Leases is the DHCP client of the pools that name this node. It asks for one lease at a time, whatever goes wrong.
type Leases struct {
	Node       model.NodeName
	Interfaces func() []netlink.Interface
	// Trigger starts a round of the loop that calls Sync.
	Trigger latest.Signal
	// Obtain and Release are those of package dhcp.
	Obtain  func(context.Context, dhcp.Request) (model.Lease, error)
	Release func(link string, l model.Lease) error
	// Changed is called when Asked may have changed. It must not block.
	Changed func()
	Logger  *slog.Logger

	snapshot atomic.Pointer[model.Snapshot]
	asked    atomic.Pointer[map[string][]model.Lease]
	own      map[string]*lease // by MAC address
	yields   bool              // the last request was a renewal, and has failed
}

// lease is one that this node looks after.
type lease struct {
	model.Lease
	pool *model.Pool
	// link is where this node has asked; empty: it has not yet. A node asks for each lease that it takes over.
	link string
	due  time.Time
}

// Set gives the newest reading of the cluster. It must be complete: what is missing in it is released.
func (c *Leases) Set(s *model.Snapshot) {
	if before := c.snapshot.Swap(s); dynamic.InUse(s) || before != nil && dynamic.InUse(before) || len(c.Requested()) > 0 {
		c.Trigger.Notify()
	}
}

// Requested returns the leases that this node has asked for, for each pool.
func (c *Leases) Requested() map[string][]model.Lease {
	return *cmp.Or(c.asked.Load(), new(map[string][]model.Lease))
}

// Sync asks for the lease that has waited longest, and returns when to call it again. Only one goroutine may call it.
//
// A request that fails takes seconds. So renewals go before new leases, which any tenant can ask for, except after one that has failed.
func (c *Leases) Sync(ctx context.Context) (time.Duration, error) {
	s := c.snapshot.Load()
	if s == nil {
		return 0, nil
	}
	listed := c.follow(s)
	defer c.publish()
	if len(listed) == 0 {
		return 0, nil
	}
	now := time.Now()
	slices.SortStableFunc(listed, func(a, b *lease) int { return a.due.Compare(b.due) })
	if listed[0].due.After(now) {
		return listed[0].due.Sub(now), nil
	}
	next := listed[max(0, slices.IndexFunc(listed, func(l *lease) bool { return !l.due.After(now) && l.Valid(now) != c.yields }))]
	c.ask(ctx, s, next)
	c.yields = next.Valid(now) && next.Problem != ""
	return time.Nanosecond, nil
}

// follow returns the leases that the pools list for this node. It releases those that no pool lists and no Service uses.
func (c *Leases) follow(s *model.Snapshot) (listed []*lease) {
	before := c.own
	c.own = map[string]*lease{}
	for i := range s.Pools {
		p := &s.Pools[i]
		for _, l := range cmp.Or(p.DHCP, &model.DHCPSource{}).Leases {
			one := cmp.Or(before[l.MAC], &lease{Lease: l})
			if delete(before, l.MAC); p.DHCP.Client == c.Node {
				one.pool, c.own[l.MAC], listed = p, one, append(listed, one)
			}
		}
	}
	for mac, l := range before { // each by itself
		switch {
		case !l.Valid(time.Now()) || l.link == "":
		case slices.ContainsFunc(s.Services, func(svc model.Service) bool { return slices.Contains(svc.Assigned, l.Address) }):
			c.own[mac] = l
		default:
			if err := c.Release(l.link, l.Lease); err != nil {
				c.Logger.Warn("a lease is not released, and will run out", "service", l.Service.String(), telemetry.KeyError, err)
			}
		}
	}
	return listed
}

func (c *Leases) ask(ctx context.Context, s *model.Snapshot, l *lease) {
	if !l.Valid(time.Now()) {
		l.Lease = model.Lease{Service: l.Service, MAC: l.MAC}
	}
	link, ok := c.link(l)
	err := errors.New("the node that asks has no interface in the network of the server: set or correct spec.dhcp.subnet")
	if ok {
		l.link = link.Name
		l.Lease, err = c.Obtain(ctx, dhcp.Request{Interface: link.Name, Hostname: dynamic.Hostname(l.Service), Lease: l.Lease, RefusalReason: func(a netip.Addr) string {
			if !slices.ContainsFunc(link.Addrs, func(n netip.Prefix) bool { return n.Contains(a) }) {
				return fmt.Sprintf("%s is not in that network", link.Name)
			}
			return dynamic.RefusalReason(s, l.pool, &l.Lease, a)
		}})
	}
	l.due = time.Now().Add(retry)
	if half := l.Since.Add(l.Until.Sub(l.Since) / 2); err != nil { // RFC 2131 section 4.4.5
		l.Problem = err.Error()
	} else if half.After(l.due) {
		l.due = half
	}
}

// link finds the interface to ask on. If neither the pool nor the lease names a network, it is that of the default route.
func (c *Leases) link(l *lease) (netlink.Interface, bool) {
	for _, one := range c.Interfaces() {
		named := l.pool.DHCP.Subnet.IsValid() || l.Address.IsValid()
		fits := slices.ContainsFunc(one.Addrs, func(n netip.Prefix) bool { return !n.IsSingleIP() && dynamic.ServerMayBeIn(l.pool.DHCP, l.Address, n) })
		if one.Up && !one.NoARP && fits && (named || one.Gateway.Is4()) {
			return one, true
		}
	}
	return netlink.Interface{}, false
}

func (c *Leases) publish() {
	out := map[string][]model.Lease{}
	for _, mac := range slices.Sorted(maps.Keys(c.own)) {
		if l := c.own[mac]; !l.due.IsZero() {
			out[l.pool.Name] = append(out[l.pool.Name], l.Lease)
		}
	}
	if !maps.EqualFunc(out, c.Requested(), slices.Equal) {
		c.asked.Store(&out)
		c.Changed()
	}
}
