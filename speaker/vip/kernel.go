// SPDX-License-Identifier: Apache-2.0

//go:build linux

package vip

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// renewInterval is the time after which the same state is written again, so that it does not expire.
	renewInterval = 30 * time.Second
	// routeLifetime is how long the local routes last after a write. They must expire before the nft.ARPTable, which
	// keeps the kernel from answering ARP for them.
	routeLifetime = nft.ControlPlaneLease - 10*time.Second
)

// kernel keeps the nftables tables and the local routes of the VIPs as desired. Other goroutines use its channels.
type kernel struct {
	// unsupported is the result of probeKernel.
	unsupported controlplane.Unsupported
	// desired takes the whole desired state. Until the first value, the kernel stays as the previous process left it.
	desired latest.Value[[]controlplane.Translation]
	// reports has the result of the last reconcile.
	reports latest.Value[controlplane.KernelState]
}

// probeKernel checks which optional kernel features are unavailable for the given VIPs, which must be sorted.
func probeKernel(vips []netip.Addr) controlplane.Unsupported {
	unsupported := nft.ProbeControlPlane(vips)
	if vips[0].Is4() {
		unsupported.LocalRoutes = cmp.Or(nft.ProbeARP(vips[0]), netlink.ProbeLocalRoutes())
	}
	return unsupported
}

// wasServing reports whether the previous process has left the node serving a VIP. The local route is better evidence
// than the table, which may have been loaded from a saved ruleset at boot.
func wasServing(vip netip.Addr, unsupported controlplane.Unsupported) bool {
	if unsupported.LocalRoutes != nil {
		return nft.Serves(vip)
	}
	return netlink.HasLocalRouteFor(vip)
}

func newKernel(unsupported controlplane.Unsupported) *kernel {
	return &kernel{
		unsupported: unsupported,
		desired:     latest.New[[]controlplane.Translation](),
		reports:     latest.New[controlplane.KernelState](),
	}
}

// run works until ctx ends, and leaves everything in place. It restores what another program removes as soon as the
// kernel reports it, and also reconciles on each tick. It always returns nil.
func (k *kernel) run(ctx context.Context, ticks <-chan time.Time, log *slog.Logger) error {
	disturbed := latest.NewSignal()
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() { _ = netlink.WatchRules(ctx, disturbed, log) }) // it always returns nil

	var setup *kernelSetup
	for {
		select {
		case <-ctx.Done():
			return nil
		case next := <-k.desired:
			if setup == nil || !slices.Equal(next, setup.translations) {
				setup = newKernelSetup(next, k.unsupported)
				k.reports.Put(setup.reconcile())
			}
		case <-disturbed:
			// After a failed write, leave retries to the ticker. Each write signals disturbed itself, so retrying here
			// would loop.
			if setup != nil && setup.complete && !setup.present() {
				k.reports.Put(setup.reconcile())
			}
		case <-ticks:
			if setup != nil {
				k.reports.Put(setup.reconcile())
			}
		}
	}
}

// kernelSetup holds the nftables tables and local routes that implement a set of translations. A translation DNATs a
// control-plane VIP (From) to the node's own IP (To). Only a node that serves the VIP (ToSelf) has a local route for
// it.
type kernelSetup struct {
	translations []controlplane.Translation
	table        *nft.ControlPlaneTable
	arp          *nft.ARPTable
	routes       []netlink.LocalRoute

	written  time.Time // of the last attempt to write it
	complete bool      // that attempt has succeeded
}

func newKernelSetup(translations []controlplane.Translation, unsupported controlplane.Unsupported) *kernelSetup {
	s := &kernelSetup{
		translations: translations,
		table:        nft.NewControlPlaneTable(translations, unsupported),
		arp:          nft.NewARPTable(netip.Addr{}, netip.Addr{}),
	}
	for _, t := range translations {
		if t.Local != controlplane.ToSelf {
			continue
		}
		s.routes = append(s.routes, netlink.LocalRoute{IP: t.From, Source: t.To})
		if t.From.Is4() {
			s.arp = nft.NewARPTable(t.From, t.To)
		}
	}
	return s
}

// present reports whether all tables and routes are still in the kernel.
func (s *kernelSetup) present() bool {
	return s.table.Present() && s.arp.Present() && netlink.HasLocalRoutes(s.routes)
}

// reconcile writes the setup if something is missing or needs renewal.
func (s *kernelSetup) reconcile() controlplane.KernelState {
	state := controlplane.KernelState{Serving: len(s.routes) > 0}
	if !s.complete || nft.LeaseAge(s.written) >= renewInterval || !s.present() {
		s.written = time.Now()
		state.RulesErr = s.table.Write()
		state.RoutesErr = s.writeRoutes()
		s.complete = state.RulesErr == nil && state.RoutesErr == nil
	}
	state.Connections = s.table.Connections()
	return state
}

// writeRoutes writes the local routes and the ARP table. It adds the table first and removes it last, because without
// the table, an IPv4 local route makes the kernel answer ARP for the VIP.
func (s *kernelSetup) writeRoutes() error {
	if len(s.routes) == 0 {
		if err := netlink.SetLocalRoutes(nil, 0); err != nil {
			return err
		}
		return s.arp.Write()
	}
	if err := s.arp.Write(); err != nil {
		ipv6 := slices.DeleteFunc(slices.Clone(s.routes), func(r netlink.LocalRoute) bool { return r.IP.Is4() })
		return errors.Join(err, netlink.SetLocalRoutes(ipv6, routeLifetime))
	}
	return netlink.SetLocalRoutes(s.routes, routeLifetime)
}
