// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/packet"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

var (
	far4 = netip.MustParsePrefix("192.0.2.200/24")
	far6 = netip.MustParsePrefix("2001:db8::200/64")
	vip4 = netip.MustParseAddr("192.0.2.1")
	vip6 = netip.MustParseAddr("2001:db8::1:2:3")

	otherMAC = l2.MAC{2, 0, 0, 0, 0, 0xf}
)

// vethPair connects an interface of this host with eth0 of a new namespace that has far4 and far6.
func vethPair(tb testing.TB, name string) (host, far *netns.NS) {
	tb.Helper()
	host = netns.Host(tb)
	far = netns.New(tb)
	connect(tb, host, name, far)
	return host, far
}

func connect(tb testing.TB, host *netns.NS, name string, far *netns.NS) {
	tb.Helper()
	netns.Veth(tb, host, name, far, "eth0")
	far.AddAddr(tb, "eth0", far4)
	far.AddAddr(tb, "eth0", far6)
}

// localInterface describes an interface of this host as it is now.
func localInterface(tb testing.TB, name string) l2.Interface {
	tb.Helper()
	ifi, err := net.InterfaceByName(name)
	if err != nil {
		tb.Fatal(err)
	}
	return l2.Interface{Name: name, Index: ifi.Index, MAC: l2.MAC(ifi.HardwareAddr)}
}

// own is the desired state with some addresses on one interface.
func own(iface l2.Interface, ips ...netip.Addr) draft {
	w := draft{Desired: l2.Desired{LocalMACs: []l2.MAC{iface.MAC}}}
	for _, ip := range ips {
		w.VIPs = append(w.VIPs, l2.VIP{IP: ip, Interface: iface})
	}
	return w
}

// silent returns a configuration with which the driver only answers, and announces nothing.
func silent() l2.Config { return l2.Config{} }

// running returns a driver that runs until the end of the test.
func running(tb testing.TB, cfg l2.Config) *Driver {
	tb.Helper()
	d := New(cfg, slog.New(slog.DiscardHandler))
	run(tb, d)
	return d
}

func run(tb testing.TB, d *Driver) {
	tb.Helper()
	ctx, cancel := context.WithCancel(tb.Context())
	done := make(chan error)
	go func() { done <- d.Run(ctx) }()
	tb.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			tb.Errorf("Run: %v", err)
		}
	})
}

// awaitState waits until the state is as expected.
func awaitState(t *testing.T, d *Driver, check func(l2.State) bool) l2.State {
	t.Helper()
	var s l2.State
	netns.Eventually(t, func() error {
		s = d.State()
		if !check(s) {
			return fmt.Errorf("state is %+v", s)
		}
		return nil
	})
	return s
}

// awaitNeighbor waits until the far kernel knows this MAC for an address.
func awaitNeighbor(t *testing.T, far *netns.NS, ip netip.Addr, want l2.MAC) {
	t.Helper()
	netns.Eventually(t, func() error {
		if got := far.Neighbor(t, "eth0", ip); !slices.Equal(got, want[:]) {
			return fmt.Errorf("%v is at %v, want %v", ip, got, want)
		}
		return nil
	})
}

// triggerResolution makes the far kernel send something to an address, so that it must find out its MAC.
func triggerResolution(t *testing.T, far *netns.NS, ip netip.Addr) {
	t.Helper()
	far.Do(t, func() error {
		conn, err := net.Dial("udp", netip.AddrPortFrom(ip, 9).String())
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Write([]byte("x"))
		return err
	})
}

// wire is a raw socket at the remote end, for packets that a kernel cannot be made to send.
type wire struct {
	conn *packet.Conn
	mac  l2.MAC
	buf  []byte
}

func newWire(tb testing.TB, far *netns.NS, protocol int) *wire {
	tb.Helper()
	w := &wire{buf: make([]byte, 2048)}
	far.Do(tb, func() error {
		ifi, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		w.mac = l2.MAC(ifi.HardwareAddr)
		if w.conn, err = packet.Listen(ifi, packet.Raw, protocol, nil); err != nil {
			return err
		}
		raw, err := w.conn.SyscallConn()
		if err != nil {
			return err
		}
		// A host that joins thousands of groups reports them all at once.
		closed := raw.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, readBuffer)
			if errors.Is(err, unix.EPERM) { // without root, as much as the host allows
				err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, readBuffer)
			}
		})
		return errors.Join(closed, err)
	})
	tb.Cleanup(func() { w.conn.Close() })
	return w
}

func (w *wire) send(tb testing.TB, p l2.Packet) {
	tb.Helper()
	w.write(tb, frameOf(&p))
}

func (w *wire) write(tb testing.TB, frame []byte) {
	tb.Helper()
	if _, err := w.conn.WriteTo(frame, &packet.Addr{HardwareAddr: frame[:6]}); err != nil {
		tb.Fatal(err)
	}
}

// receive returns the next packet of one of these kinds and its frame.
func (w *wire) receive(tb testing.TB, kinds ...l2.Kind) (l2.Packet, []byte) {
	tb.Helper()
	if err := w.conn.SetReadDeadline(time.Now().Add(netns.Timeout)); err != nil {
		tb.Fatal(err)
	}
	for {
		n, _, err := w.conn.ReadFrom(w.buf)
		if err != nil {
			tb.Fatalf("waiting for kinds %v: %v", kinds, err)
		}
		if p, err := parseFrame(w.buf[:n]); err == nil && slices.Contains(kinds, p.Kind) {
			return p, slices.Clone(w.buf[:n])
		}
	}
}

// receiveUnsolicited is like receive, but leaves out answers.
func (w *wire) receiveUnsolicited(tb testing.TB, kind l2.Kind) l2.Packet {
	tb.Helper()
	for {
		if p, _ := w.receive(tb, kind); p.Dst != w.mac {
			return p
		}
	}
}

func broadcast() l2.MAC { return l2.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff} }

func (w *wire) request(ip netip.Addr) l2.Packet {
	return l2.Packet{
		Kind: l2.ARPRequest, Src: w.mac, Dst: broadcast(),
		SenderMAC: w.mac, SenderIP: far4.Addr(), TargetIP: ip,
	}
}

func (w *wire) solicitation(ip netip.Addr) l2.Packet {
	group := l2.SolicitedNode(ip)
	a := group.As16()
	return l2.Packet{
		Kind: l2.Solicitation, Src: w.mac, Dst: l2.MAC{0x33, 0x33, a[12], a[13], a[14], a[15]},
		SenderMAC: w.mac, SenderIP: far6.Addr(), TargetIP: ip, DestIP: group,
	}
}

// ready waits until the driver answers on the wire, and drops what else came so far. It may ask more than once, so it
// ends with a request from another address: no answer to an earlier one follows that answer.
func (w *wire) ready(tb testing.TB, ips ...netip.Addr) {
	tb.Helper()
	for _, ip := range ips {
		q := w.request(ip)
		kind := l2.ARPReply
		if ip.Is6() {
			q = w.solicitation(ip)
			kind = l2.Advertisement
		}
		netns.Eventually(tb, func() error {
			w.send(tb, q)
			return w.pollReply(kind, ip)
		})
		q.SenderIP = q.SenderIP.Next()
		w.send(tb, q)
		for {
			if p, _ := w.receive(tb, kind); p.TargetIP == q.SenderIP || p.DestIP == q.SenderIP {
				break
			}
		}
	}
}

// pollReply returns an error unless a unicast reply of this kind for ip arrives within 20 ms.
func (w *wire) pollReply(kind l2.Kind, ip netip.Addr) error {
	if err := w.conn.SetReadDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
		return err
	}
	for {
		n, _, err := w.conn.ReadFrom(w.buf)
		if err != nil {
			return fmt.Errorf("no answer for %v: %w", ip, err)
		}
		p, err := parseFrame(w.buf[:n])
		if err != nil {
			continue
		}
		if p.Kind == kind && p.SenderIP == ip && p.Dst == w.mac {
			return nil
		}
	}
}

const (
	arp = unix.ETH_P_ARP
	ip6 = unix.ETH_P_IPV6
)

// draft is an l2.Desired whose VIPs a test can edit.
type draft struct {
	l2.Desired
	VIPs []l2.VIP
}

func (d *Driver) set(w draft) {
	w.Desired.VIPs = l2.VIPsOf(w.VIPs...)
	d.Set(w.Desired)
}
