// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// TestManyMulticastGroups joins more groups than one socket may, and more than the process may have sockets. It answers
// for all of them, and leaves them.
func TestManyMulticastGroups(t *testing.T) { //nolint:paralleltest // it lowers limits of the process and of its namespace
	host, far := vethPair(t, "many0")
	// The kernel joins the group of the link-local address. With one of 256 random MAC addresses, groupsOn would count
	// that, too.
	host.Down(t, "many0")
	host.SetMAC(t, "many0", [6]byte{2, 0, 0, 0, 0, 1})
	host.Up(t, "many0")
	lowerLimits(t)
	d := running(t, silent())
	l := localInterface(t, "many0")
	var ips []netip.Addr
	for i := range 3000 { // the cost for the kernel grows with the square
		ips = append(ips, netip.MustParseAddr(fmt.Sprintf("2001:db8::aa:%x", i)))
	}
	begin := time.Now()
	d.set(own(l, ips...))
	awaitGroups(t, len(ips))
	t.Logf("joined %d groups in %v", len(ips), time.Since(begin))
	w := newWire(t, far, ip6)
	w.ready(t, ips[0])
	for i := 1; i < len(ips); i += 9 {
		ip := ips[i]
		w.send(t, w.solicitation(ip))
		if p, _ := w.receive(t, l2.Advertisement); p.TargetIP != ip {
			t.Fatalf("asked for %v, got %+v", ip, p)
		}
	}
	// Two addresses share a group: it stays until both are gone.
	twin := netip.MustParseAddr("2001:db8:0:1::aa:0")
	d.set(own(l, ips[0], twin))
	awaitGroups(t, 1)
	d.set(own(l, twin))
	w.ready(t, twin)
	awaitGroups(t, 1)
	d.set(own(l))
	awaitGroups(t, 0)
}

// lowerLimits sets the limits of a small host until the end of the test.
func lowerLimits(t *testing.T) {
	t.Helper()
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1024, Max: files.Max}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Setrlimit(unix.RLIMIT_NOFILE, &files) })
	// Older kernels have no such file in a namespace. Their value is the one that is written here.
	const optmem = "/proc/sys/net/core/optmem_max"
	if before, err := os.ReadFile(optmem); err == nil && os.WriteFile(optmem, []byte("20480"), 0) == nil {
		t.Cleanup(func() { _ = os.WriteFile(optmem, before, 0) })
	}
}

// heldLog is a log that holds up its writer until the test lets it go on.
type heldLog struct{ written, goOn chan struct{} }

func (l heldLog) Write(b []byte) (int, error) {
	close(l.written) // a second warning panics: there must be only one
	<-l.goOn
	return len(b), nil
}

// failingJoin returns a driver that has failed to join the group of vip6. The goroutine that joins waits until goOn.
func failingJoin(t *testing.T, host *netns.NS, name string) (d *Driver, goOn func()) {
	t.Helper()
	if err := host.Handle.LinkSetMTU(host.Link(t, name), 1000); err != nil { // too small for IPv6
		t.Fatal(err)
	}
	log := heldLog{make(chan struct{}), make(chan struct{})}
	d = New(l2.Config{Repeats: []time.Duration{0}}, slog.New(slog.NewTextHandler(log, nil)))
	run(t, d)
	goOn = sync.OnceFunc(func() { close(log.goOn) })
	t.Cleanup(goOn)
	d.set(own(localInterface(t, name), vip6))
	select {
	case <-log.written:
	case <-time.After(netns.Timeout):
		t.Fatal("no warning about the group")
	}
	return d, goOn
}

// TestFailedJoinIsRetried: the driver repeats a join that has failed, although the addresses stay the same.
func TestFailedJoinIsRetried(t *testing.T) {
	t.Parallel()
	host, _ := vethPair(t, "again0")
	_, goOn := failingJoin(t, host, "again0")
	if err := host.Handle.LinkSetMTU(host.Link(t, "again0"), 1500); err != nil {
		t.Fatal(err)
	}
	goOn()
	netns.Eventually(t, func() error {
		if !joined(t, "again0", l2.SolicitedNode(vip6)) {
			return fmt.Errorf("not in the group of %v", vip6)
		}
		return nil
	})
}

// TestGroupsFollowShims adds and removes a shim while the VIPs stay the same.
func TestGroupsFollowShims(t *testing.T) {
	t.Parallel()
	vethPair(t, "parent0")
	vethPair(t, "shim0")
	parent, shim := localInterface(t, "parent0"), localInterface(t, "shim0")
	vips := l2.VIPsOf(own(parent, vip6).VIPs...)
	g := groups{wanted: map[group]int{}, joined: map[group]int{}, sockets: map[int]int{}}
	t.Cleanup(func() { _ = g.set(l2.Desired{}) })
	for _, shims := range [][]l2.Shim{nil, {{Interface: shim, Parent: parent.Index}}, nil} {
		if err := g.set(l2.Desired{VIPs: vips, Shims: shims}); err != nil {
			t.Fatal(err)
		}
		if got, want := joined(t, "shim0", l2.SolicitedNode(vip6)), shims != nil; got != want {
			t.Errorf("with the shims %v, shim0 is in the group: %t, want %t", shims, got, want)
		}
	}
}

// TestAnnouncedWhileJoining: an address is announced, although the node is not done with the groups of others.
func TestAnnouncedWhileJoining(t *testing.T) {
	t.Parallel()
	host, far := vethPair(t, "joins0")
	w := newWire(t, far, arp)
	d, _ := failingJoin(t, host, "joins0")
	d.set(own(localInterface(t, "joins0"), vip4, vip6))
	if p := w.receiveUnsolicited(t, l2.ARPRequest); p.TargetIP != vip4 {
		t.Errorf("announced %v, want %v", p.TargetIP, vip4)
	}
}

// joined says whether the kernel is in a group on an interface.
func joined(t *testing.T, name string, group netip.Addr) bool {
	t.Helper()
	return slices.Contains(groupsOf6(t, name), fmt.Sprintf("%x", group.As16()))
}

// groupsOf6 lists the IPv6 groups that the kernel is in on an interface, as it writes them.
func groupsOf6(t *testing.T, name string) (groups []string) {
	t.Helper()
	b, err := os.ReadFile("/proc/thread-self/net/igmp6")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		if fields := strings.Fields(line); len(fields) > 2 && fields[1] == name {
			groups = append(groups, fields[2])
		}
	}
	return groups
}

// groupsOn counts the solicited-node groups of addresses that end in ::aa:0 to ::aa:ffff that the kernel is in on an
// interface. It asks as this thread: the first one of the process may have been left in another namespace
// by NS.Do.
func groupsOn(t *testing.T, name string) int {
	t.Helper()
	n := 0
	for _, group := range groupsOf6(t, name) {
		if strings.HasPrefix(group, "ff0200000000000000000001ffaa") {
			n++
		}
	}
	return n
}

// awaitGroups takes its time: joining thousands of groups keeps the kernel busy, and so does counting them.
func awaitGroups(t *testing.T, want int) {
	t.Helper()
	got := groupsOn(t, "many0")
	for deadline := time.Now().Add(time.Minute); got != want; got = groupsOn(t, "many0") {
		if time.Now().After(deadline) {
			t.Fatalf("in %d groups, want %d", got, want)
		}
		time.Sleep(100 * time.Millisecond)
	}
}
