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
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/driver/dhcp"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// clockCheckInterval caps how long Run sleeps while a request is scheduled. Leases expire by the wall clock, and timers
// do not notice when it jumps.
const clockCheckInterval = time.Minute

// Leases is the DHCP client of a node. The controller lists the desired leases in each pool's status, each with a
// made-up MAC address for its Service, and the nodes that request them (DHCP.Clients). Other nodes in the subnet step
// in only if a renewal is overdue; see dynamic.Renewal. Leases has at most one request in flight for each pool and
// server, whatever goes wrong. All exported fields are required.
type Leases struct {
	// Node is the name of this node.
	Node model.NodeName
	// Interfaces returns the node's current interfaces.
	Interfaces func() []netlink.Device
	// Conflicts returns the hosts that claim a VIP of this node.
	Conflicts func() []l2.Conflict
	// Trigger must be notified when the conflicts change.
	Trigger latest.Signal
	// Obtain and Release are dhcp.Obtain and dhcp.Release, except in tests.
	Obtain  func(context.Context, dhcp.Request) (model.Lease, error)
	Release func(iface string, l model.Lease) error
	// Changed is called when the result of Requested may have changed. It must not block.
	Changed func()
	Logger  *slog.Logger

	cluster   atomic.Pointer[cluster]
	requested atomic.Pointer[map[string][]model.Lease]

	// Only the goroutine of Run uses these fields.
	managed  map[string]*managedLease // by MAC address
	inFlight map[queue]*managedLease
}

// managedLease is a lease that this node requests, or has yet to release.
type managedLease struct {
	dynamic.Renewal
	pool *model.Pool
	// iface is the interface on which the lease was last granted. It is empty before that.
	iface string
}

// queue identifies a set of requests that are sent one at a time. An unanswered request takes many seconds, so each
// server of a pool has its own queue. Requests for new leases have a zero server, and thus a separate queue: a tenant
// that creates many Services cannot delay renewals.
type queue struct {
	pool   string
	server netip.Addr
}

// outcome is the result of a request.
type outcome struct {
	queue queue
	iface string
	lease model.Lease
	err   error
}

// cluster holds the arguments of Set.
type cluster struct {
	config   *model.Snapshot
	services model.Services
}

// Set passes in the newest configuration and Services. They must be complete, because a lease that is missing from
// them is released.
func (c *Leases) Set(config *model.Snapshot, services model.Services) {
	current := cluster{config: config, services: services}
	previous := c.cluster.Swap(&current)
	if previous != nil && *previous == current {
		return
	}
	wasInUse := previous != nil && dynamic.InUse(previous.config)
	if dynamic.InUse(config) || wasInUse || len(c.Requested()) > 0 {
		c.Trigger.Notify()
	}
}

// Requested returns the leases that this node has requested, granted or not, by pool name.
// The caller must not modify the result.
func (c *Leases) Requested() map[string][]model.Lease {
	return ptr.Deref(c.requested.Load(), nil)
}

// Run requests, renews and releases leases until ctx ends. It always returns nil.
func (c *Leases) Run(ctx context.Context) error {
	c.inFlight = map[queue]*managedLease{}
	outcomes := make(chan outcome)
	var requests sync.WaitGroup
	defer requests.Wait()
	start := func(request func(context.Context) outcome) {
		requests.Go(func() {
			select {
			case outcomes <- request(ctx):
			case <-ctx.Done():
			}
		})
	}
	for {
		var wakeup <-chan time.Time
		if next := c.sync(start); !next.IsZero() {
			wakeup = time.After(min(time.Until(next), clockCheckInterval))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-c.Trigger:
		case <-wakeup:
		case o := <-outcomes:
			c.finish(o)
		}
	}
}

// sync starts the requests that are due. It returns when to call it again, or the zero time.
func (c *Leases) sync(start func(request func(context.Context) outcome)) time.Time {
	current := c.cluster.Load()
	if current == nil {
		return time.Time{}
	}
	s := current.config
	defer c.publish()
	now := time.Now()
	leases, next := c.reconcile(s, current.services, now)
	slices.SortStableFunc(leases, func(a, b *managedLease) int { return a.LastRequest().Compare(b.LastRequest()) })
	for _, l := range leases {
		if due := l.Due(now); due.After(now) {
			next = pace.Earlier(next, due)
			continue
		}
		request := l.Request(now)
		q := queue{pool: l.pool.Name, server: request.Server}
		if c.inFlight[q] != nil || c.isInFlight(l) {
			continue
		}
		c.inFlight[q] = l
		pool := l.pool
		start(func(ctx context.Context) outcome {
			o := c.obtain(ctx, s, pool, request)
			o.queue = q
			return o
		})
	}
	return next
}

func (c *Leases) isInFlight(l *managedLease) bool {
	return slices.Contains(slices.Collect(maps.Values(c.inFlight)), l)
}

// finish records the outcome of a request.
func (c *Leases) finish(o outcome) {
	l := c.inFlight[o.queue]
	delete(c.inFlight, o.queue)
	if o.err != nil {
		l.Failed(time.Now(), o.err.Error())
		return
	}
	l.iface = o.iface
	l.Granted(time.Now(), o.lease)
}

// reconcile updates c.managed, and returns the leases that this node must request. It forgets those that it can
// leave to other nodes, and releases those that no pool lists. next is when it may have to request another one.
func (c *Leases) reconcile(
	s *model.Snapshot, services model.Services, now time.Time,
) (mine []*managedLease, next time.Time) {
	unlisted := c.managed
	c.managed = map[string]*managedLease{}
	conflicts := sync.OnceValue(c.conflictingIPs)
	for i := range s.Pools {
		pool := &s.Pools[i]
		if pool.DHCP == nil {
			continue
		}
		for _, lease := range pool.DHCP.Leases {
			l := cmp.Or(unlisted[lease.MAC], &managedLease{})
			delete(unlisted, lease.MAC)
			_, inSubnet := c.interfaceFor(pool, lease.Address)
			l.pool = pool
			l.Update(now, dynamic.Situation{
				Listed:     lease,
				ClientRank: slices.Index(pool.DHCP.Clients, c.Node),
				InSubnet:   inSubnet,
				Conflict:   conflicts()[lease.Address],
			})
			if l.Responsible(now) {
				c.managed[lease.MAC] = l
				mine = append(mine, l)
			} else {
				next = pace.Earlier(next, l.FallbackTime())
			}
		}
	}
	for _, l := range unlisted { // the order does not matter
		c.releaseIfUnused(services, l)
	}
	return mine, next
}

// conflictingIPs returns the VIPs of this node that another host claims.
func (c *Leases) conflictingIPs() map[netip.Addr]bool {
	ips := map[netip.Addr]bool{}
	for _, conflict := range c.Conflicts() {
		ips[conflict.Address] = true
	}
	return ips
}

// releaseIfUnused releases a lease that no pool lists. While a Service still has the IP, or a request is in
// flight, it keeps the lease in c.managed instead, to release it later.
func (c *Leases) releaseIfUnused(services model.Services, l *managedLease) {
	own := l.Own()
	valid := own.Valid(time.Now())
	hasIP := func(svc *model.Service) bool { return slices.Contains(svc.Assigned, own.Address) }
	inUse := valid && slices.ContainsFunc(slices.Collect(services.Values()), hasIP)
	if inUse || c.isInFlight(l) {
		c.managed[own.MAC] = l
		return
	}
	if !valid {
		return
	}
	if err := c.Release(l.iface, own); err != nil {
		c.Logger.Warn("cannot release a lease; it will expire",
			"service", own.Service.String(), telemetry.KeyError, err)
	}
}

// obtain runs the DHCP exchange for a lease on the right interface. Any goroutine may call it.
func (c *Leases) obtain(ctx context.Context, s *model.Snapshot, pool *model.Pool, lease model.Lease) outcome {
	iface, ok := c.interfaceFor(pool, lease.Address)
	if !ok {
		return outcome{err: errors.New(
			"the requesting node has no interface in the lease's subnet: set or fix spec.dhcp.subnet")}
	}
	refusalReason := func(ip netip.Addr) string {
		if !slices.ContainsFunc(iface.Addrs, func(subnet netip.Prefix) bool { return subnet.Contains(ip) }) {
			return fmt.Sprintf("%s is not in that subnet", iface.Name)
		}
		return dynamic.RefusalReason(s, pool, &lease, ip)
	}
	granted, err := c.Obtain(ctx, dhcp.Request{
		Interface:     iface.Name,
		Hostname:      dynamic.Hostname(lease.Service),
		Lease:         lease,
		RefusalReason: refusalReason,
	})
	return outcome{iface: iface.Name, lease: granted, err: err}
}

// interfaceFor returns the interface on which to request a lease. leased is its IP, or zero. If neither the pool
// nor that IP determines a subnet, it is the interface of the default route.
func (c *Leases) interfaceFor(pool *model.Pool, leased netip.Addr) (netlink.Device, bool) {
	subnetKnown := pool.DHCP.Subnet.IsValid() || leased.IsValid()
	canRequestIn := func(subnet netip.Prefix) bool {
		return !subnet.IsSingleIP() && dynamic.CanRequestIn(pool.DHCP, leased, subnet)
	}
	for _, iface := range c.Interfaces() {
		if !iface.Up || iface.NoARP || !slices.ContainsFunc(iface.Addrs, canRequestIn) {
			continue
		}
		if subnetKnown || iface.Gateway.Is4() {
			return iface, true
		}
	}
	return netlink.Device{}, false
}

// publish updates the result of Requested.
func (c *Leases) publish() {
	requested := map[string][]model.Lease{}
	for _, mac := range slices.Sorted(maps.Keys(c.managed)) {
		if l := c.managed[mac]; !l.LastRequest().IsZero() {
			requested[l.pool.Name] = append(requested[l.pool.Name], l.Own())
		}
	}
	if !maps.EqualFunc(requested, c.Requested(), slices.Equal) {
		c.requested.Store(&requested)
		c.Changed()
	}
}
