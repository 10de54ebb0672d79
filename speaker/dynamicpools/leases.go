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

// retryInterval is the minimum time between two requests for one lease. A failed request is repeated after it.
const retryInterval = 10 * time.Second

// Leases is the DHCP client for the pools whose status names this node as their client. It has at most
// one request in flight, whatever goes wrong. All exported fields are required.
type Leases struct {
	// Node is the name of this node.
	Node model.NodeName
	// Interfaces returns the node's current interfaces.
	Interfaces func() []netlink.Interface
	// Trigger is notified when Sync needs to be called.
	Trigger latest.Signal
	// Obtain and Release are dhcp.Obtain and dhcp.Release, except in tests.
	Obtain  func(context.Context, dhcp.Request) (model.Lease, error)
	Release func(iface string, l model.Lease) error
	// Changed is called when the result of Requested may have changed. It must not block.
	Changed func()
	Logger  *slog.Logger

	snapshot  atomic.Pointer[model.Snapshot]
	requested atomic.Pointer[map[string][]model.Lease]

	// Only Sync uses these fields.
	managed       map[string]*managedLease // by MAC address
	renewalFailed bool                     // the last request was a renewal, and failed
}

// managedLease is a lease that this node renews, or has yet to release.
type managedLease struct {
	model.Lease
	pool *model.Pool
	// iface is the interface of this node's last request. It is empty before the first one.
	iface string
	// due is when to send the next request. It is zero before the first one, so a node requests
	// at once each lease that it takes over.
	due time.Time
}

// Set passes in the newest snapshot. The snapshot must be complete, because a lease that is missing
// from it is released.
func (c *Leases) Set(s *model.Snapshot) {
	previous := c.snapshot.Swap(s)
	wasInUse := previous != nil && dynamic.InUse(previous)
	if dynamic.InUse(s) || wasInUse || len(c.Requested()) > 0 {
		c.Trigger.Notify()
	}
}

// Requested returns the leases that this node has requested, granted or not, by pool name.
// The caller must not modify the result.
func (c *Leases) Requested() map[string][]model.Lease {
	if requested := c.requested.Load(); requested != nil {
		return *requested
	}
	return nil
}

// Sync sends at most one request, which can take seconds. It returns how long to wait until the next
// call, or 0 if nothing is scheduled. The error is always nil. Only one goroutine may call Sync.
func (c *Leases) Sync(ctx context.Context) (time.Duration, error) {
	s := c.snapshot.Load()
	if s == nil {
		return 0, nil
	}
	leases := c.reconcile(s)
	defer c.publish()
	if len(leases) == 0 {
		return 0, nil
	}
	now := time.Now()
	slices.SortStableFunc(leases, func(a, b *managedLease) int { return a.due.Compare(b.due) })
	if leases[0].due.After(now) {
		return leases[0].due.Sub(now), nil
	}
	next := c.pickNext(leases, now)
	c.request(ctx, s, next)
	c.renewalFailed = next.Valid(now) && next.Problem != ""
	return time.Nanosecond, nil
}

// pickNext returns the lease to request now. leases are sorted by due, and the first one is due.
//
// A failing request takes seconds. So renewals go before new leases, which any tenant can cause.
// After a failed renewal a new lease goes first, so that neither kind can starve the other.
func (c *Leases) pickNext(leases []*managedLease, now time.Time) *managedLease {
	preferRenewal := !c.renewalFailed
	for _, l := range leases {
		isRenewal := l.Valid(now)
		if !l.due.After(now) && isRenewal == preferRenewal {
			return l
		}
	}
	return leases[0]
}

// reconcile updates c.managed, and returns the leases that the pools list with this node as their client.
// It forgets the leases that another node has taken over, and releases those that no pool lists.
func (c *Leases) reconcile(s *model.Snapshot) (listed []*managedLease) {
	unlisted := c.managed
	c.managed = map[string]*managedLease{}
	for i := range s.Pools {
		pool := &s.Pools[i]
		if pool.DHCP == nil {
			continue
		}
		for _, lease := range pool.DHCP.Leases {
			l := cmp.Or(unlisted[lease.MAC], &managedLease{Lease: lease})
			delete(unlisted, lease.MAC)
			if pool.DHCP.Client == c.Node {
				l.pool = pool
				c.managed[lease.MAC] = l
				listed = append(listed, l)
			}
		}
	}
	for _, l := range unlisted { // the order does not matter
		c.releaseIfUnused(s, l)
	}
	return listed
}

// releaseIfUnused releases a lease that no pool lists. While a Service still has the IP, it keeps
// the lease in c.managed instead, to release it later.
func (c *Leases) releaseIfUnused(s *model.Snapshot, l *managedLease) {
	if !l.Valid(time.Now()) || l.iface == "" {
		return
	}
	hasIP := func(svc model.Service) bool { return slices.Contains(svc.Assigned, l.Address) }
	if slices.ContainsFunc(s.Services, hasIP) {
		c.managed[l.MAC] = l
		return
	}
	if err := c.Release(l.iface, l.Lease); err != nil {
		c.Logger.Warn("a lease is not released, and will run out",
			"service", l.Service.String(), telemetry.KeyError, err)
	}
}

// request obtains or renews a lease, records the outcome in l, and schedules the next request.
func (c *Leases) request(ctx context.Context, s *model.Snapshot, l *managedLease) {
	if !l.Valid(time.Now()) {
		l.Lease = model.Lease{Service: l.Service, MAC: l.MAC}
	}
	err := c.obtain(ctx, s, l)
	l.due = time.Now().Add(retryInterval)
	if err != nil {
		l.Problem = err.Error()
		return
	}
	renewalTime := l.Since.Add(l.Until.Sub(l.Since) / 2) // T1 in RFC 2131 section 4.4.5
	if renewalTime.After(l.due) {
		l.due = renewalTime
	}
}

// obtain runs the DHCP exchange for l on the right interface, and stores the resulting lease in l.
func (c *Leases) obtain(ctx context.Context, s *model.Snapshot, l *managedLease) error {
	iface, ok := c.interfaceFor(l)
	if !ok {
		return errors.New(
			"the node that asks has no interface in the subnet of the server: set or correct spec.dhcp.subnet")
	}
	refusalReason := func(ip netip.Addr) string {
		if !slices.ContainsFunc(iface.Addrs, func(subnet netip.Prefix) bool { return subnet.Contains(ip) }) {
			return fmt.Sprintf("%s is not in that subnet", iface.Name)
		}
		return dynamic.RefusalReason(s, l.pool, &l.Lease, ip)
	}
	lease, err := c.Obtain(ctx, dhcp.Request{
		Interface:     iface.Name,
		Hostname:      dynamic.Hostname(l.Service),
		Lease:         l.Lease,
		RefusalReason: refusalReason,
	})
	l.iface = iface.Name
	l.Lease = lease
	return err
}

// interfaceFor returns the interface on which the lease's server is. If neither the pool nor the
// lease's IP determines a subnet, that is the interface of the default route.
func (c *Leases) interfaceFor(l *managedLease) (netlink.Interface, bool) {
	subnetKnown := l.pool.DHCP.Subnet.IsValid() || l.Address.IsValid()
	mayHaveServer := func(subnet netip.Prefix) bool {
		return !subnet.IsSingleIP() && dynamic.ServerMayBeIn(l.pool.DHCP, l.Address, subnet)
	}
	for _, iface := range c.Interfaces() {
		if !iface.Up || iface.NoARP || !slices.ContainsFunc(iface.Addrs, mayHaveServer) {
			continue
		}
		if subnetKnown || iface.Gateway.Is4() {
			return iface, true
		}
	}
	return netlink.Interface{}, false
}

// publish updates the result of Requested.
func (c *Leases) publish() {
	requested := map[string][]model.Lease{}
	for _, mac := range slices.Sorted(maps.Keys(c.managed)) {
		if l := c.managed[mac]; !l.due.IsZero() {
			requested[l.pool.Name] = append(requested[l.pool.Name], l.Lease)
		}
	}
	if !maps.EqualFunc(requested, c.Requested(), slices.Equal) {
		c.requested.Store(&requested)
		c.Changed()
	}
}
