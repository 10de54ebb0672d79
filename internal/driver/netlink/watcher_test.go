// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

func running(t *testing.T) *Watcher {
	t.Helper()
	w := NewWatcher(slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- w.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	return w
}

// await waits, by Changed alone, until the interface passes the check. A nil check waits until it is gone.
func await(t *testing.T, w *Watcher, name string, check func(Device) bool) Device {
	t.Helper()
	deadline := time.After(netns.Timeout)
	for {
		interfaces := w.Snapshot()
		i := slices.IndexFunc(interfaces, func(l Device) bool { return l.Name == name })
		switch {
		case i < 0 && check == nil:
			return Device{}
		case i >= 0 && check != nil && check(interfaces[i]):
			return interfaces[i]
		}
		select {
		case <-w.Changed():
		case <-deadline:
			t.Fatalf("%s did not become as wanted: %+v", name, interfaces)
		}
	}
}

func TestWatch(t *testing.T) {
	t.Parallel()
	host := netns.Host(t)
	far := netns.New(t)
	w := running(t)
	await(t, w, "lo", func(l Device) bool { return l.Up })
	netns.Veth(t, host, "watch0", far, "eth0")

	l := await(t, w, "watch0", func(l Device) bool { return l.Up })
	if l.Index == 0 || !l.MAC.IsUnicast() {
		t.Errorf("new interface: %+v", l)
	}
	far.Down(t, "eth0")
	await(t, w, "watch0", func(l Device) bool { return !l.Up })
	far.Up(t, "eth0")
	await(t, w, "watch0", func(l Device) bool { return l.Up })
	host.Down(t, "watch0")
	await(t, w, "watch0", func(l Device) bool { return !l.Up })
	host.Up(t, "watch0")

	mac := l2.MAC{2, 0, 0, 0, 0, 7}
	host.SetMAC(t, "watch0", mac)
	await(t, w, "watch0", func(l Device) bool { return l.MAC == mac && l.Up })

	v6 := netip.MustParsePrefix("2001:db8::1/64")
	v4 := netip.MustParsePrefix("192.0.2.1/24")
	host.AddAddr(t, "watch0", v6)
	host.AddAddr(t, "watch0", v4)
	l = await(
		t,
		w,
		"watch0",
		func(l Device) bool { return slices.Contains(l.Addrs, v4) && slices.Contains(l.Addrs, v6) },
	)
	if !slices.IsSortedFunc(l.Addrs, netip.Prefix.Compare) {
		t.Errorf("addresses are not sorted: %v", l.Addrs)
	}

	host.Bridge(t, "watchbr0", "watch0")
	t.Cleanup(func() { host.Delete(t, "watchbr0") })
	await(t, w, "watchbr0", func(l Device) bool { return l.Up })

	host.Delete(t, "watch0")
	await(t, w, "watch0", nil)
	byName := func(a, b Device) int { return strings.Compare(a.Name, b.Name) }
	if interfaces := w.Snapshot(); !slices.IsSortedFunc(interfaces, byName) {
		t.Errorf("interfaces are not sorted: %+v", interfaces)
	}
}

func TestLoopback(t *testing.T) {
	t.Parallel()
	netns.Host(t)
	w := running(t)
	got := await(t, w, "lo", func(l Device) bool { return len(l.Addrs) == 2 })
	want := Device{
		Name: "lo", Index: 1, Up: true,
		Addrs: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8"), netip.MustParsePrefix("::1/128")},
	}
	equal := cmp.Comparer(func(a, b netip.Prefix) bool { return a == b })
	if diff := cmp.Diff(want, got, equal, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("lo (-want +got):\n%s", diff)
	}
}

// TestManyChanges makes more changes than there are listings: the last one must be seen.
func TestManyChanges(t *testing.T) {
	t.Parallel()
	host := netns.Host(t)
	far := netns.New(t)
	w := running(t)
	netns.Veth(t, host, "many0", far, "eth0")
	var last netip.Prefix
	for i := range 200 {
		last = netip.MustParsePrefix(fmt.Sprintf("198.51.100.%d/32", i+1))
		host.AddAddr(t, "many0", last)
	}
	l := await(t, w, "many0", func(l Device) bool { return slices.Contains(l.Addrs, last) })
	v4 := slices.DeleteFunc(slices.Clone(l.Addrs), func(p netip.Prefix) bool { return p.Addr().Is6() })
	if len(v4) != 200 {
		t.Errorf("%d IPv4 addresses", len(v4))
	}
}

func TestBeforeRun(t *testing.T) {
	t.Parallel()
	if got := NewWatcher(slog.New(slog.DiscardHandler)).Snapshot(); got != nil {
		t.Errorf("snapshot before the first listing: %v", got)
	}
}

func TestBridgePortAndGateway(t *testing.T) { //nolint:paralleltest // there is one default route
	host := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, host, "port0", far, "eth0")
	for _, line := range []string{
		"link add bridge0 up type bridge", "link set port0 master bridge0", "address add 198.51.100.2/24 dev bridge0",
		"route add default via 198.51.100.1",
	} {
		host.IP(t, line)
	}
	w := running(t)
	await(t, w, "port0", func(l Device) bool { return l.NoARP && l.Veth })
	await(
		t,
		w,
		"bridge0",
		func(l Device) bool { return !l.NoARP && !l.Veth && l.Gateway == netip.MustParseAddr("198.51.100.1") },
	)
}

func TestDefaultRouteInterfaces(t *testing.T) {
	t.Parallel()
	ipv4 := [2]bool{true, false}
	ipv6 := [2]bool{false, true}
	for route, want := range map[string][2][2]bool{
		"-4 route add default nexthop via 10.1.1.1 nexthop via 10.1.2.1":               {ipv4, ipv4},
		"-6 route add default nexthop via fe80::1 dev up1 nexthop via fe80::1 dev up2": {ipv6, ipv6},
		"-4 route add default dev up1":                                                 {ipv4, {}},
		"-4 route add default via inet6 fe80::1 dev up2":                               {{}, ipv4},
		"-4 route add unreachable default":                                             {},
	} {
		ns := netns.New(t)
		far := netns.New(t)
		netns.Veth(t, ns, "up1", far, "eth1")
		netns.Veth(t, ns, "up2", far, "eth2")
		ns.AddAddr(t, "up1", netip.MustParsePrefix("10.1.1.2/24"))
		ns.AddAddr(t, "up2", netip.MustParsePrefix("10.1.2.2/24"))
		w := NewWatcher(slog.New(slog.DiscardHandler))
		ns.IP(t, route)
		netns.Eventually(t, func() (err error) {
			ns.Do(t, func() error {
				err = w.refresh() // a change of an interface can interrupt it
				return nil
			})
			return err
		})
		byName := map[string][2]bool{}
		for _, iface := range w.Snapshot() {
			byName[iface.Name] = iface.DefaultRoute
		}
		if got := [2][2]bool{byName["up1"], byName["up2"]}; got != want {
			t.Errorf("%s: got %v, want %v", route, got, want)
		}
	}
}

func TestDefaultGateways(t *testing.T) { //nolint:paralleltest // the routes are those of the whole namespace
	host := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, host, "up1", far, "eth1")
	netns.Veth(t, host, "up2", far, "eth2")
	for _, line := range []string{
		"address add 10.1.1.2/24 dev up1",
		"address add 10.1.2.2/24 dev up2",
		"route add default metric 10 nexthop via 10.1.1.1 nexthop via 10.1.2.1",
		"route add default metric 20 via 10.1.1.3",
		"-4 route add default metric 30 via inet6 fe80::4 dev up2",
		"-4 route add default metric 40 nexthop via inet6 fe80::5 dev up1 nexthop via inet6 fe80::5 dev up2",
		"-6 route add default metric 10 nexthop via fe80::1 dev up1 nexthop via fe80::1 dev up2",
		// These do not count.
		"route add default metric 50 dev up1",
		"route add default table 200 via 10.1.1.9",
		"route add 0.0.0.0/1 via 10.1.1.9",
	} {
		host.IP(t, line)
	}
	gateways, err := DefaultGateways()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, g := range gateways {
		if strings.HasPrefix(g.Interface, "up") { // other tests have routes, too
			got = append(got, g.String())
		}
	}
	want := []string{
		"10.1.1.1%up1",
		"10.1.2.1%up2",
		"10.1.1.3%up1",
		"fe80::4%up2",
		"fe80::5%up1",
		"fe80::5%up2",
		"fe80::1%up1",
		"fe80::1%up2",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
