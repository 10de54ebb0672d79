// SPDX-License-Identifier: Apache-2.0

//go:build linux

package links

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	minInterval = 50 * time.Millisecond // between two listings while the kernel reports changes
	retry       = time.Second           // until netlink is opened again after an error
)

// Watcher knows the links of this node. Its methods are safe for concurrent use.
type Watcher struct {
	log      *slog.Logger
	changed  latest.Signal
	others   []latest.Signal
	snapshot atomic.Pointer[[]Interface]
}

// NewWatcher returns a Watcher that does nothing until Run. It signals others whenever it signals Changed.
func NewWatcher(log *slog.Logger, others ...latest.Signal) *Watcher {
	return &Watcher{log: log, changed: latest.NewSignal(), others: others}
}

// Snapshot returns the links, sorted by name; nil before the first listing. Callers must not change it.
func (w *Watcher) Snapshot() []Interface {
	if s := w.snapshot.Load(); s != nil {
		return *s
	}
	return nil
}

// Changed receives a value when Snapshot has changed. Several changes may give one value. It has one reader.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// Run watches until ctx ends. It logs errors of netlink, and retries.
func (w *Watcher) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		err := w.watch(ctx)
		if err == nil {
			break // ctx has ended
		}
		w.log.Warn("watching the network interfaces failed, will retry", "error", err, "after", retry)
		select {
		case <-ctx.Done():
		case <-time.After(retry):
		}
	}
	return nil
}

// watch subscribes before it lists, so that it misses no change. It returns nil when ctx ends.
func (w *Watcher) watch(ctx context.Context) error {
	subscription, err := nl.Subscribe(unix.NETLINK_ROUTE, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR)
	if err != nil {
		return fmt.Errorf("subscribe to netlink: %w", err)
	}
	poke := latest.NewSignal()
	failed := make(chan error, 1)
	var receiver sync.WaitGroup
	receiver.Go(func() { failed <- receive(subscription, poke) })
	defer func() {
		subscription.Close() // ends receive
		receiver.Wait()
	}()

	for {
		switch err := w.list(); {
		case errors.Is(err, netlink.ErrDumpInterrupted):
			poke.Notify() // something changed while the kernel was listing
		case err != nil:
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(minInterval):
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		case <-poke:
		}
	}
}

// receive asks for a listing after every message, until the subscription fails or is closed. It also does so when the
// kernel has dropped messages (ENOBUFS).
func receive(subscription *nl.NetlinkSocket, poke latest.Signal) error {
	for {
		if _, _, err := subscription.Receive(); err != nil && !errors.Is(err, unix.ENOBUFS) {
			return fmt.Errorf("receive from netlink: %w", err)
		}
		poke.Notify()
	}
}

func (w *Watcher) list() error {
	found, err := netlink.LinkList()
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	addrs, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	links := convert(found, addrs)
	addGateways(links)
	if old := w.snapshot.Load(); old != nil && slices.EqualFunc(*old, links, same) {
		return nil
	}
	w.snapshot.Store(&links)
	w.changed.Notify()
	for _, s := range w.others {
		s.Notify()
	}
	return nil
}

func same(a, b Interface) bool {
	return a.Name == b.Name && a.Index == b.Index && a.MAC == b.MAC && a.Up == b.Up && slices.Equal(a.Addrs, b.Addrs) &&
		a.Gateway == b.Gateway && a.NoARP == b.NoARP && a.Veth == b.Veth && slices.Equal(a.Deprecated, b.Deprecated)
}

func convert(found []netlink.Link, addrs []netlink.Addr) []Interface {
	prefixes, deprecated := make(map[int][]netip.Prefix, len(found)), map[int][]netip.Prefix{}
	for _, a := range addrs {
		if a.IPNet == nil {
			continue
		}
		if ip, ok := netip.AddrFromSlice(a.IP); ok {
			bits, _ := a.Mask.Size()
			p := netip.PrefixFrom(ip.Unmap(), bits)
			if prefixes[a.LinkIndex] = append(prefixes[a.LinkIndex], p); a.Flags&unix.IFA_F_DEPRECATED != 0 {
				deprecated[a.LinkIndex] = append(deprecated[a.LinkIndex], p)
			}
		}
	}
	links := make([]Interface, 0, len(found))
	for _, f := range found {
		attrs := f.Attrs()
		l := Interface{Name: attrs.Name, Index: attrs.Index, Up: up(attrs), Addrs: prefixes[attrs.Index], Deprecated: deprecated[attrs.Index], Veth: f.Type() == "veth"}
		_, inVRF := attrs.Slave.(*netlink.VrfSlave)
		l.NoARP = attrs.MasterIndex != 0 && !inVRF || attrs.RawFlags&unix.IFF_NOARP != 0
		if len(attrs.HardwareAddr) == len(l.MAC) {
			l.MAC = l2.MAC(attrs.HardwareAddr)
		}
		slices.SortFunc(l.Addrs, comparePrefixes)
		links = append(links, l)
	}
	slices.SortFunc(links, func(a, b Interface) int { return strings.Compare(a.Name, b.Name) })
	return links
}

// addGateways asks the kernel for the way to an address of each family that no network has (RFC 5737, RFC 3849). To list all
// routes would take long on a node with a full table. A change of the route is noticed with the next change of a link.
func addGateways(links []Interface) {
	for _, nowhere := range []string{"2001:db8:ffff:ffff::1", "192.0.2.255"} {
		routes, _ := netlink.RouteGet(net.ParseIP(nowhere)) // it fails if there is no route
		for _, r := range routes {
			i := slices.IndexFunc(links, func(l Interface) bool { return l.Index == r.LinkIndex })
			if ip, ok := netip.AddrFromSlice(r.Gw); ok && i >= 0 {
				links[i].Gateway = ip.Unmap()
			}
		}
	}
}

func comparePrefixes(a, b netip.Prefix) int {
	return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
}

// up reports whether a link is up. IFF_RUNNING is the operational state; "unknown" counts as up, because many virtual
// devices report nothing else. IFF_LOWER_UP is the carrier.
func up(attrs *netlink.LinkAttrs) bool {
	const all = unix.IFF_UP | unix.IFF_RUNNING | unix.IFF_LOWER_UP
	return attrs.RawFlags&all == all
}
