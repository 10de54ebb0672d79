// SPDX-License-Identifier: Apache-2.0

//go:build linux

package healthcheck

import (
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

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/ipspan"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// tapFixture is a server with a VIP and another IP of one family, and a client.
type tapFixture struct {
	client, server *netns.NS
	vip, other     netip.Addr
	tap            *Tap
}

func newTapFixture(t *testing.T, subnet netip.Prefix) *tapFixture {
	t.Helper()
	b := &tapFixture{client: netns.New(t), server: netns.New(t), tap: NewTap(slog.Default())}
	netns.Veth(t, b.client, "eth0", b.server, "eth0")
	b.other = subnet.Addr().Next()
	b.vip = b.other.Next()
	b.client.AddAddr(t, "eth0", subnet)
	b.server.AddAddr(t, "eth0", netip.PrefixFrom(b.other, subnet.Bits()))
	b.server.AddAddr(t, "eth0", netip.PrefixFrom(b.vip, subnet.Bits()))
	t.Cleanup(func() {
		b.tap.apply(TapConfig{})
		b.tap.readers.Wait()
	})
	return b
}

func (b *tapFixture) set(t *testing.T) {
	t.Helper()
	cfg := TapConfig{NICs: []int{b.server.Link(t, "eth0").Attrs().Index}, VIPs: only(b.vip)}
	b.server.Do(t, func() error {
		b.tap.apply(cfg)
		return nil
	})
}

// exchange opens a connection to an IP of the server, which sends one byte.
func (b *tapFixture) exchange(t *testing.T, ip netip.Addr) {
	t.Helper()
	var listener net.Listener
	b.server.Do(t, func() (err error) {
		listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
		return err
	})
	defer listener.Close()
	b.client.Do(t, func() error {
		outgoing, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
		if err != nil {
			return err
		}
		defer outgoing.Close()
		incoming, err := listener.Accept()
		if err != nil {
			return err
		}
		defer incoming.Close()
		_, err = incoming.Write([]byte{1})
		return err
	})
}

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

func TestTap(t *testing.T) {
	t.Parallel()
	for _, subnet := range []string{"192.0.2.1/24", "2001:db8::1/64"} {
		t.Run(subnet, func(t *testing.T) {
			t.Parallel()
			b := newTapFixture(t, netip.MustParsePrefix(subnet))
			b.set(t)
			b.exchange(t, b.other)
			b.exchange(t, b.vip)
			var seen []health.SYN
			netns.Eventually(t, func() error {
				seen = append(seen, b.tap.Take().SYNs...)
				if len(seen) != 1 || seen[0].Destination.Addr() != b.vip || seen[0].Flags != tcpip.SYN {
					return fmt.Errorf("seen %+v, want one SYN for the VIP", seen)
				}
				return nil
			})
		})
	}
}

// sendSYN sends a SYN for a port of the VIP, in a frame for the given MAC.
func (b *tapFixture) sendSYN(t *testing.T, to l2.MAC, port uint16) {
	t.Helper()
	syn := tcpip.Segment{
		Source:      netip.AddrPortFrom(b.other.Prev(), 1),
		Destination: netip.AddrPortFrom(b.vip, port),
		Flags:       tcpip.SYN,
	}
	protocol := unix.ETH_P_IPV6
	if b.vip.Is4() {
		protocol = unix.ETH_P_IP
	}
	nic := &net.Interface{Index: b.client.Link(t, "eth0").Attrs().Index}
	b.client.Do(t, func() error {
		conn, err := packet.Listen(nic, packet.Datagram, protocol, nil)
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.WriteTo(syn.Packet(), &packet.Addr{HardwareAddr: to[:]})
		return err
	})
}

// On each kind of interface, the Tap ignores a SYN that a switch has flooded, and sees one that is meant for the node.
func TestTapIgnoresFramesForOtherHosts(t *testing.T) {
	t.Parallel()
	var (
		own      = l2.MAC{2, 0, 0, 0, 0, 1} // of the interface that has the VIP
		deadNode = l2.MAC{2, 0, 0, 0, 0, 2}
		otherNIC = l2.MAC{2, 0, 0, 0, 0, 3}
	)
	const floodedPort, ownPort = 81, 80
	plain := []string{"link set eth0 address " + own.String()}
	macvlan := []string{"link add upper link eth0 up address " + own.String() + " type macvlan"}
	bridge := []string{"link add upper up address " + own.String() + " type bridge", "link set eth0 master upper"}
	promiscuousBridge := append(slices.Clone(bridge), "link set upper promisc on")
	for name, tt := range map[string]struct {
		setup  []string
		tapped string
		// macs is empty where the kernel marks the frame as PACKET_HOST.
		macs []l2.MAC
	}{
		"NIC":                 {plain, "eth0", nil},
		"macvlan":             {macvlan, "upper", nil},
		"parent of a macvlan": {macvlan, "eth0", []l2.MAC{otherNIC, own}},
		"bridge":              {promiscuousBridge, "upper", nil},
		"port of a bridge":    {bridge, "eth0", []l2.MAC{own, otherNIC}},
	} {
		for family, subnet := range map[string]string{"IPv4": "192.0.2.1/24", "IPv6": "2001:db8::1/64"} {
			t.Run(name+"/"+family, func(t *testing.T) {
				t.Parallel()
				b := newTapFixture(t, netip.MustParsePrefix(subnet))
				for _, command := range tt.setup {
					b.server.IP(t, command)
				}
				nic := b.server.Link(t, tt.tapped).Attrs().Index
				b.server.Do(t, func() error {
					b.tap.apply(TapConfig{NICs: []int{nic}, MACs: tt.macs, VIPs: only(b.vip)})
					return nil
				})
				var seen []health.SYN
				toPort := func(port uint16) func(health.SYN) bool {
					return func(syn health.SYN) bool { return syn.Destination.Port() == port }
				}
				netns.Eventually(t, func() error { // a new bridge port takes a moment to forward
					b.sendSYN(t, deadNode, floodedPort)
					b.sendSYN(t, own, ownPort)
					seen = append(seen, b.tap.Take().SYNs...)
					if !slices.ContainsFunc(seen, toPort(ownPort)) {
						return errors.New("the SYN for this node was not seen")
					}
					return nil
				})
				if slices.ContainsFunc(seen, toPort(floodedPort)) {
					t.Error("the SYN for another node was seen")
				}
			})
		}
	}
}

// However many SYNs arrive, the Tap reads 1,000 a second. It counts the others as skipped.
func TestTapUnderFlood(t *testing.T) {
	t.Parallel()
	subnet := netip.MustParsePrefix("192.0.2.1/24")
	b := newTapFixture(t, subnet)
	b.set(t)
	const flood = 50_000
	var read, skipped int
	take := func() {
		traffic := b.tap.Take()
		read += len(traffic.SYNs)
		skipped += int(traffic.Skipped)
	}
	began := time.Now()
	b.client.Do(t, func() error {
		conn, err := net.DialIP("ip4:tcp", nil, &net.IPAddr{IP: b.vip.AsSlice()})
		if err != nil {
			return err
		}
		defer conn.Close()
		source := netip.AddrPortFrom(subnet.Addr(), 1)
		syn := tcpip.Segment{Source: source, Destination: netip.AddrPortFrom(b.vip, 80), Flags: tcpip.SYN}
		const ipHeaderSize = 20
		for range flood {
			_, _ = conn.Write(syn.Packet()[ipHeaderSize:])
			take()
		}
		return nil
	})
	if limit := batchSize * int(1+time.Since(began)/batchInterval); read == 0 || read > limit {
		t.Errorf("read %d of %d SYNs, want at most %d", read, flood, limit)
	}
	netns.Eventually(t, func() error {
		take()
		if skipped == 0 || read+skipped > flood {
			return fmt.Errorf("read %d and skipped %d of %d SYNs", read, skipped, flood)
		}
		return nil
	})
}

func only(vip netip.Addr) table.Map[netip.Addr, bool] {
	return table.Of(map[netip.Addr]bool{vip: true})
}

func TestSpansOfManyVIPs(t *testing.T) {
	t.Parallel()
	vips := map[netip.Addr]bool{}
	for i := range 10_000 {
		vips[netip.AddrFrom4([4]byte{10, byte(i / 100), byte(i % 100), 1})] = true
	}
	tap := NewTap(nil)
	tap.apply(TapConfig{VIPs: table.Of(vips)})
	spans := tap.cover.Spans()
	bridgesWideGap := func(s ipspan.Span) bool { return s.Low>>16 != s.High>>16 }
	if len(spans) != maxSpans || slices.ContainsFunc(spans, bridgesWideGap) {
		t.Errorf("%d spans: %x", len(spans), spans)
	}
}
