// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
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

	rtnl "github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/rtlink"
	"github.com/heraldlb/herald/internal/sleep"
)

const (
	// minListInterval is the shortest time between two listings while the kernel reports changes.
	minListInterval = 50 * time.Millisecond
	// retryDelay is the time until the subscription is opened again after an error.
	retryDelay = time.Second

	// These documentation addresses (RFC 5737, RFC 3849) are assumed to have no route but the default one.
	unusedIPv4 = "192.0.2.255"
	unusedIPv6 = "2001:db8:ffff:ffff::1"
)

// Watcher tracks the interfaces of this node and their IP addresses. Its methods are safe for concurrent use.
//
// After any notification from the kernel it lists everything again, at most once per minListInterval. It ignores the
// content of notifications, and the kernel reports when it has dropped some, so a lost one does no harm.
type Watcher struct {
	log     *slog.Logger
	changed latest.Signal
	// subscribers are notified together with changed.
	subscribers []latest.Signal
	snapshot    atomic.Pointer[[]Device]
}

// NewWatcher returns a Watcher that does nothing until Run.
func NewWatcher(log *slog.Logger) *Watcher { return &Watcher{log: log, changed: latest.NewSignal()} }

// Subscribe returns another signal like Changed, for another reader. Call it before Run.
func (w *Watcher) Subscribe() latest.Signal {
	signal := latest.NewSignal()
	w.subscribers = append(w.subscribers, signal)
	return signal
}

// Snapshot returns the interfaces sorted by name, or nil before the first listing. Callers must not change it.
func (w *Watcher) Snapshot() []Device {
	if s := w.snapshot.Load(); s != nil {
		return *s
	}
	return nil
}

// Changed receives a value when Snapshot has changed. Several changes may give one value. It has one reader.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// Run watches until ctx ends, and always returns nil. It logs netlink errors and retries.
func (w *Watcher) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		err := w.watch(ctx)
		if err == nil {
			break // ctx has ended
		}
		w.log.Warn("watching the network interfaces failed, will retry", "error", err, "after", retryDelay)
		sleep.For(ctx, retryDelay)
	}
	return nil
}

// watch keeps the snapshot current until netlink fails, or returns nil when ctx ends. It subscribes before it lists,
// so that it misses no change.
func (w *Watcher) watch(ctx context.Context) error {
	groups := []uint{unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR}
	subscription, err := nl.Subscribe(unix.NETLINK_ROUTE, groups...)
	if err != nil {
		return fmt.Errorf("subscribe to netlink: %w", err)
	}
	stale := latest.NewSignal()
	failed := make(chan error, 1)
	var receiver sync.WaitGroup
	receiver.Go(func() { failed <- receive(subscription, stale) })
	defer func() {
		subscription.Close() // ends receive
		receiver.Wait()
	}()

	for {
		err := w.refresh()
		switch {
		case errors.Is(err, rtnl.ErrDumpInterrupted):
			stale.Notify() // something changed while the kernel was listing
		case err != nil:
			return err
		}
		if !sleep.For(ctx, minListInterval) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		case <-stale:
		}
	}
}

// receive signals stale after every notification, and when the kernel has dropped some (ENOBUFS). It returns when the
// subscription fails or is closed.
func receive(subscription *nl.NetlinkSocket, stale latest.Signal) error {
	for {
		_, _, err := subscription.Receive()
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return fmt.Errorf("receive from netlink: %w", err)
		}
		stale.Notify()
	}
}

// refresh lists the interfaces. If they differ from the snapshot, it replaces that and notifies the subscribers.
func (w *Watcher) refresh() error {
	links, err := rtlink.List()
	if err != nil {
		return fmt.Errorf("list interfaces: %w", err)
	}
	addrs, err := rtnl.AddrList(nil, rtnl.FAMILY_ALL)
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	interfaces := toInterfaces(links, addrs)
	addGateways(interfaces)
	addDefaultRoutes(interfaces)
	if old := w.snapshot.Load(); old != nil && slices.EqualFunc(*old, interfaces, equalInterfaces) {
		return nil
	}
	w.snapshot.Store(&interfaces)
	w.changed.Notify()
	for _, s := range w.subscribers {
		s.Notify()
	}
	return nil
}

// toInterfaces joins the kernel's lists of links and addresses. The result is sorted by name.
func toInterfaces(links []rtnl.Link, addrs []rtnl.Addr) []Device {
	prefixes, deprecated := prefixesByIndex(addrs)
	bonds := bondsByIndex(links)
	bridges := map[int]bool{}
	for _, link := range links {
		bridges[link.Attrs().Index] = link.Type() == "bridge"
	}
	interfaces := make([]Device, 0, len(links))
	for _, link := range links {
		attrs := link.Attrs()
		iface := Device{
			Name:       attrs.Name,
			Index:      attrs.Index,
			Up:         isUp(attrs),
			Addrs:      prefixes[attrs.Index],
			Deprecated: deprecated[attrs.Index],
			NoARP:      isPort(attrs) || attrs.RawFlags&unix.IFF_NOARP != 0,
			Veth:       link.Type() == "veth",
			Bond:       bonds[attrs.Index],
			MemberMACs: memberMACs(bonds[attrs.Index], links),
		}
		if bridges[attrs.MasterIndex] {
			iface.Bridge = attrs.MasterIndex
		}
		if link.Type() == "macvlan" && attrs.NetNsID < 0 { // otherwise ParentIndex is a link of another namespace
			iface.MacvlanOf = attrs.ParentIndex
		}
		if len(attrs.HardwareAddr) == len(iface.MAC) {
			iface.MAC = l2.MAC(attrs.HardwareAddr)
		}
		slices.SortFunc(iface.Addrs, netip.Prefix.Compare)
		interfaces = append(interfaces, iface)
	}
	slices.SortFunc(interfaces, func(a, b Device) int { return strings.Compare(a.Name, b.Name) })
	return interfaces
}

// prefixesByIndex groups addresses by ifindex: all of them, and the deprecated ones among them.
func prefixesByIndex(addrs []rtnl.Addr) (all, deprecated map[int][]netip.Prefix) {
	all = map[int][]netip.Prefix{}
	deprecated = map[int][]netip.Prefix{}
	for _, a := range addrs {
		if a.IPNet == nil {
			continue
		}
		ip, ok := netip.AddrFromSlice(a.IP)
		if !ok {
			continue
		}
		bits, _ := a.Mask.Size()
		prefix := netip.PrefixFrom(ip.Unmap(), bits)
		all[a.LinkIndex] = append(all[a.LinkIndex], prefix)
		if a.Flags&unix.IFA_F_DEPRECATED != 0 {
			deprecated[a.LinkIndex] = append(deprecated[a.LinkIndex], prefix)
		}
	}
	return all, deprecated
}

// GatewayOf returns the Device.Gateway of the interface with the given index.
func GatewayOf(index int) netip.Addr {
	interfaces := []Device{{Index: index}}
	addGateways(interfaces)
	return interfaces[0].Gateway
}

// addGateways sets Device.Gateway. For each family, it looks up the route to an unused address, because listing all
// routes is slow on a node with a full routing table. A route change is only noticed when an interface next changes.
func addGateways(interfaces []Device) {
	for _, unused := range []string{unusedIPv6, unusedIPv4} {
		routes, _ := rtnl.RouteGet(net.ParseIP(unused)) // it fails if there is no route
		for _, r := range routes {
			i := slices.IndexFunc(interfaces, func(iface Device) bool { return iface.Index == r.LinkIndex })
			if ip, ok := netip.AddrFromSlice(r.Gw); ok && i >= 0 {
				interfaces[i].Gateway = ip.Unmap()
			}
		}
	}
}

// addDefaultRoutes sets Device.DefaultRoute, with the same limitations as addGateways.
func addDefaultRoutes(interfaces []Device) {
	wholeRoute := &rtnl.RouteGetOptions{FIBMatch: true} // with all paths, not only the one that this address takes
	for family, unused := range [2]string{model.IPv4: unusedIPv4, model.IPv6: unusedIPv6} {
		routes, _ := rtnl.RouteGetWithOptions(net.ParseIP(unused), wholeRoute) // it fails if there is no route
		var indexes []int
		for _, r := range routes {
			indexes = append(indexes, r.LinkIndex)
			for _, hop := range r.MultiPath {
				indexes = append(indexes, hop.LinkIndex)
			}
		}
		for i := range interfaces {
			interfaces[i].DefaultRoute[family] = slices.Contains(indexes, interfaces[i].Index)
		}
	}
}

// isUp reports whether an interface can carry traffic. IFF_RUNNING is the operational state; "unknown" counts as up,
// because many virtual devices report nothing else. IFF_LOWER_UP is the carrier.
func isUp(attrs *rtnl.LinkAttrs) bool {
	const all = unix.IFF_UP | unix.IFF_RUNNING | unix.IFF_LOWER_UP
	return attrs.RawFlags&all == all
}

// isPort reports whether an interface is a port of a bridge or a bond. A VRF member also has a master, but is not a
// port.
func isPort(attrs *rtnl.LinkAttrs) bool {
	_, inVRF := attrs.Slave.(*rtnl.VrfSlave)
	return attrs.MasterIndex != 0 && !inVRF
}
