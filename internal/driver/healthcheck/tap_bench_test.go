// SPDX-License-Identifier: Apache-2.0

//go:build linux

package healthcheck

import (
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/testing/netns"
)

// BenchmarkTapCost measures by how much a Tap slows down one TCP connection that its node forwards. Each iteration is a
// pair of transfers, with and without the Tap, and the result is the median. Packets are at most 1,500 bytes, as
// without segmentation offload, which is the worst case. Run it with -benchtime 201x.
func BenchmarkTapCost(b *testing.B) {
	vip := netip.MustParseAddr("198.51.100.2")
	node, client, server := forwardedConnection(b, vip)
	cfg := TapConfig{NICs: []int{node.Link(b, "eth0").Attrs().Index}, VIPs: only(vip)}
	for _, bb := range []struct {
		name     string
		from, to net.Conn
	}{
		{"upload", client, server},
		{"download", server, client},
	} {
		b.Run(bb.name, func(b *testing.B) {
			tap := NewTap(slog.Default())
			defer tap.readers.Wait()
			defer tap.apply(TapConfig{})
			configs := [2]TapConfig{{}, cfg}
			var costs []float64
			for b.Loop() {
				var took [2]time.Duration
				for _, i := range []int{len(costs) % 2, 1 - len(costs)%2} { // each comes first in turn
					node.Do(b, func() error {
						tap.apply(configs[i])
						return nil
					})
					took[i] = transfer(b, bb.from, bb.to)
				}
				costs = append(costs, 100*(1-took[0].Seconds()/took[1].Seconds()))
			}
			slices.Sort(costs)
			b.ReportMetric(costs[len(costs)/2], "%slower")
		})
	}
}

// forwardedConnection returns a node that tracks and forwards connections to a VIP, and the two ends of one.
func forwardedConnection(b *testing.B, vip netip.Addr) (node *netns.NS, client, server net.Conn) {
	b.Helper()
	node = netns.New(b)
	node.Sysctl(b, "net/ipv4/ip_forward", "1")
	node.NFT(b, "table ip t { chain c { type filter hook forward priority 0; ct state invalid drop; }; }")
	var hosts []*netns.NS
	for i, ip := range []netip.Addr{netip.MustParseAddr("192.0.2.2"), vip} {
		host := netns.New(b)
		nic := []string{"eth0", "eth1"}[i]
		netns.Veth(b, node, nic, host, "eth0")
		node.AddAddr(b, nic, netip.PrefixFrom(ip.Prev(), 24))
		host.AddAddr(b, "eth0", netip.PrefixFrom(ip, 24))
		host.AddRoute(b, "eth0", netip.MustParsePrefix("0.0.0.0/0"), ip.Prev())
		if err := host.Handle.LinkSetGSOMaxSegs(host.Link(b, "eth0"), 1); err != nil {
			b.Fatal(err)
		}
		hosts = append(hosts, host)
	}
	var listener net.Listener
	hosts[1].Do(b, func() (err error) {
		listener, err = net.Listen("tcp4", netip.AddrPortFrom(vip, 80).String())
		return err
	})
	defer listener.Close()
	hosts[0].Do(b, func() (err error) {
		if client, err = net.Dial("tcp4", listener.Addr().String()); err == nil {
			server, err = listener.Accept()
		}
		return err
	})
	b.Cleanup(func() {
		_ = client.Close()
		_ = server.Close()
	})
	return node, client, server
}

// transfer returns how long it takes to send 8 MB.
func transfer(b *testing.B, from, to net.Conn) time.Duration {
	b.Helper()
	data := make([]byte, 8<<20)
	began := time.Now()
	go func() { _, _ = from.Write(data) }()
	if _, err := io.CopyN(io.Discard, to, int64(len(data))); err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}
