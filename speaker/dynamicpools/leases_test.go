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
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/dhcp"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/speaker/dynamicpools"
)

const leasedIP, otherIP, deadServer = "192.168.2.50", "192.168.2.99", "192.168.2.2"

// rig is the DHCP client of node n1, with a fake server that grants leasedIP for an hour.
type rig struct {
	*testing.T
	*dynamicpools.Leases

	mu        sync.Mutex // guards all below
	log       []string
	silent    bool          // the server does not answer
	clockSkew time.Duration // of the wall clock while a lease is granted
	conflicts []l2.Conflict
}

// withRig runs a test with a running client, in fake time.
func withRig(t *testing.T, test func(*rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t}
		r.Leases = &dynamicpools.Leases{
			Node: "n1", Trigger: latest.NewSignal(), Changed: func() {}, Logger: slog.New(slog.DiscardHandler),
			Interfaces: func() []netlink.Device {
				gateway := netip.MustParseAddr("192.168.2.1")
				return []netlink.Device{
					{Name: "cni", Up: true, Addrs: prefixes("10.244.0.1/24")},
					{Name: "eth0", Up: true, Addrs: prefixes("192.168.2.11/24"), Gateway: gateway},
				}
			},
			Conflicts: func() (conflicts []l2.Conflict) {
				r.locked(func() { conflicts = r.conflicts })
				return conflicts
			},
			Obtain: r.obtain,
			Release: func(_ string, l model.Lease) error {
				r.locked(func() { r.log = append(r.log, "release "+l.Address.String()) })
				return nil
			},
		}
		go func() { _ = r.Leases.Run(t.Context()) }()
		test(r)
	})
}

func (r *rig) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *rig) obtain(ctx context.Context, request dhcp.Request) (model.Lease, error) {
	l := request.Lease
	if l.Server.String() == deadServer {
		select {
		case <-ctx.Done():
		case <-time.After(18 * time.Second):
		}
		return l, errors.New("no answer")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	asked := "new"
	if l.Address.IsValid() {
		asked = l.Address.String()
	}
	r.log = append(r.log, asked)
	ip := netip.MustParseAddr(leasedIP)
	checksIPs := request.RefusalReason(ip) == "" && request.RefusalReason(netip.MustParseAddr("10.0.0.1")) != ""
	isCorrect := checksIPs && request.Interface == "eth0" && request.Hostname == "web-ns"
	if r.silent || !isCorrect {
		return l, errors.New("no answer")
	}
	return granted(time.Now().Add(r.clockSkew)), nil
}

// after waits, and compares the IPs that were requested meanwhile.
func (r *rig) after(d time.Duration, want ...string) {
	r.Helper()
	time.Sleep(d)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.log, want) {
		r.Errorf("got %q, want %q", r.log, want)
	}
	r.log = nil
}

// list sets the status of the pool.
func (r *rig) list(clients []model.NodeName, leases ...model.Lease) {
	pool := model.Pool{Name: "p", DHCP: &model.DHCPSource{Clients: clients, Leases: leases}}
	r.Set(model.Snapshot{Pools: []model.Pool{pool}}.Split())
}

func clients(names ...model.NodeName) []model.NodeName { return names }

func pending() model.Lease {
	return model.Lease{Service: model.ServiceKey{Namespace: "ns", Name: "web"}, MAC: "m"}
}

func granted(since time.Time) model.Lease {
	l := pending()
	l.Address = netip.MustParseAddr(leasedIP)
	l.Server = netip.MustParseAddr("192.168.2.1")
	l.Since = since
	l.Until = since.Add(time.Hour)
	return l
}

func TestLeases(t *testing.T) {
	t.Parallel()
	withRig(t, func(r *rig) {
		r.list(clients("n2"), pending())
		r.after(time.Hour)
		r.list(clients("n0", "n1"), pending())
		r.after(time.Second / 2) // the first client goes first
		r.after(time.Second, "new")
		r.list(clients("n1"), granted(time.Now()))
		r.after(29*time.Minute + 55*time.Second)
		r.locked(func() { r.silent = true })
		r.after(30*time.Second, leasedIP, leasedIP, leasedIP)
		if l := r.Requested()["p"][0]; l.Address.String() != leasedIP || !strings.Contains(l.Problem, "no answer") {
			r.Errorf("it reports %+v", l)
		}
		r.locked(func() { r.silent = false })
		r.after(time.Minute, leasedIP)

		r.list(clients("n2"), granted(time.Now())) // that releases nothing
		r.after(time.Minute)
		if len(r.Requested()) > 0 {
			r.Errorf("it still reports %v", r.Requested())
		}
		r.list(clients("n1"), granted(time.Now()))
		r.after(time.Minute, leasedIP)
		usesIP := model.Service{Assigned: []netip.Addr{netip.MustParseAddr(leasedIP)}}
		r.Set(model.Snapshot{Services: []model.Service{usesIP}}.Split()) // the pool is gone
		r.after(time.Minute)
		r.Set(model.Snapshot{}.Split())
		r.after(time.Hour, "release "+leasedIP)
	})
}

// A report is a vote, so it must not repeat what the pool's status says.
func TestReportsOnlyWhatTheServerGrants(t *testing.T) {
	t.Parallel()
	withRig(t, func(r *rig) {
		r.locked(func() { r.silent = true })
		r.list(clients("n1"), granted(time.Now()))
		r.after(time.Second, leasedIP)
		if l := r.Requested()["p"][0]; l.Address.IsValid() {
			r.Errorf("it reports %+v", l)
		}
	})
}

func TestRequestsAgainWhenNodesDisagree(t *testing.T) {
	t.Parallel()
	withRig(t, func(r *rig) {
		lease := granted(time.Now())
		r.list(clients("n1"), lease)
		r.after(time.Minute, leasedIP)
		lease.Unconfirmed = netip.MustParseAddr(otherIP)
		r.list(clients("n1"), lease)
		r.after(time.Second, leasedIP) // not for the other IP: the server would grant it

		lease = pending() // two servers have answered
		lease.Unconfirmed = netip.MustParseAddr(otherIP)
		r.list(clients("n1"), lease)
		r.after(10*time.Second, otherIP)
	})
}

func TestRenewsImmediatelyOnConflict(t *testing.T) {
	t.Parallel()
	for _, client := range clients("n1", "n2") {
		withRig(t, func(r *rig) {
			r.list(clients(client), granted(time.Now()))
			time.Sleep(time.Minute)
			r.locked(func() {
				r.log = nil
				r.conflicts = []l2.Conflict{{Address: netip.MustParseAddr(leasedIP)}}
			})
			r.Trigger.Notify()
			r.after(0, leasedIP)
			r.after(10 * time.Minute) // the server has confirmed the IP
		})
	}
}

func TestClockJumpsAheadAndBack(t *testing.T) {
	t.Parallel()
	withRig(t, func(r *rig) {
		r.locked(func() { r.clockSkew = 1000 * time.Hour })
		r.list(clients("n1"), granted(time.Now()))
		r.after(time.Second, leasedIP)
		r.locked(func() { r.clockSkew = 0 })
		r.after(time.Minute, leasedIP)
		r.after(30*time.Minute, leasedIP)
	})
}

// While the controller is away, a node that is no client renews by itself. Its plan depends on that.
func TestStatusIsNotUpdated(t *testing.T) {
	t.Parallel()
	withRig(t, func(r *rig) {
		r.list(clients("n2"), granted(time.Now()))
		r.after(44 * time.Minute)
		r.after(2*time.Minute, leasedIP)
		r.after(time.Hour, leasedIP, leasedIP)
		if l := r.Requested()["p"][0]; !l.Valid(time.Now()) {
			r.Errorf("it has %+v", l)
		}
		r.list(clients("n2"), granted(time.Now()))
		r.after(44 * time.Minute)
	})
}

// Thirty renewals at a dead server delay neither a renewal at another server nor a new lease.
func TestDeadServerDoesNotBlockOtherLeases(t *testing.T) {
	t.Parallel()
	for want, isRenewal := range map[string]bool{leasedIP: true, "new": false} {
		withRig(t, func(r *rig) {
			var leases []model.Lease
			for i := range 30 {
				l := granted(time.Now())
				l.MAC = fmt.Sprint(i)
				l.Address = netip.AddrFrom4([4]byte{192, 168, 2, byte(100 + i)})
				l.Server = netip.MustParseAddr(deadServer)
				leases = append(leases, l)
			}
			good := pending()
			if isRenewal {
				good = granted(time.Now())
			}
			r.list(clients("n1"), append(leases, good)...)
			r.after(time.Second, want)
			time.Sleep(20 * time.Second)
			if asked := len(r.Requested()["p"]); asked != 2 {
				r.Errorf("%d requests have ended after 20 s, want one for each server", asked)
			}
		})
	}
}
