// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// network is a node that masquerades the connections of two Pods to a server.
type network struct {
	t                     *testing.T
	pods, node, outside   *netns.NS
	pod, otherPod         netip.Addr
	nodeIP, vip, serverIP netip.Addr
	podCIDR               netip.Prefix
	eth0                  int
	server                net.PacketConn
}

// inBothFamilies runs a test with a new network of each IP family.
func inBothFamilies(t *testing.T, test func(*network)) {
	t.Helper()
	for _, formats := range [][2]string{{"10.244.1.%d", "192.0.2.%d"}, {"fd00:1::%d", "2001:db8::%d"}} {
		inside := func(host int) netip.Addr { return netip.MustParseAddr(fmt.Sprintf(formats[0], host)) }
		lan := func(host int) netip.Addr { return netip.MustParseAddr(fmt.Sprintf(formats[1], host)) }
		n := &network{
			t: t, pods: netns.New(t), node: netns.New(t), outside: netns.New(t),
			pod: inside(5), otherPod: inside(6), nodeIP: lan(11), vip: lan(128), serverIP: lan(7),
		}
		n.connect(inside(1))
		test(n)
	}
}

// connect sets the network up. podGateway is the node's IP in the subnet of the Pods.
func (n *network) connect(podGateway netip.Addr) {
	t := n.t
	subnet := func(ip netip.Addr) netip.Prefix { return netip.PrefixFrom(ip, ip.BitLen()-8) }
	n.podCIDR = subnet(n.pod).Masked()
	netns.Veth(t, n.node, "cni0", n.pods, "eth0")
	netns.Veth(t, n.node, "eth0", n.outside, "eth0")
	n.eth0 = n.node.Link(t, "eth0").Attrs().Index
	n.pods.AddAddr(t, "eth0", subnet(n.pod))
	n.pods.AddAddr(t, "eth0", subnet(n.otherPod))
	n.node.AddAddr(t, "cni0", subnet(podGateway))
	n.node.AddAddr(t, "eth0", subnet(n.nodeIP))
	n.outside.AddAddr(t, "eth0", subnet(n.serverIP))
	n.pods.AddRoute(t, "eth0", subnet(n.serverIP).Masked(), podGateway)
	n.node.Sysctl(t, "net/ipv4/ip_forward", "1")
	n.node.Sysctl(t, "net/ipv6/conf/all/forwarding", "1")
	n.node.NFT(t, "table inet cni { chain out { type nat hook postrouting priority 100; iif cni0 masquerade; }; }")
	n.outside.Do(t, func() (err error) {
		n.server, err = new(net.ListenConfig).ListenPacket(t.Context(), "udp", ":5060")
		return err
	})
	t.Cleanup(func() { _ = n.server.Close() })
}

// listenTCP makes the server accept connections on port 80.
func (n *network) listenTCP() {
	t := n.t
	n.outside.Do(t, func() error {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", ":80")
		if err == nil {
			t.Cleanup(func() { _ = listener.Close() })
		}
		return err
	})
}

// egress returns the rules for the first Pod, on the owner of the VIP or on another node.
func (n *network) egress(owner bool) *ruleset.Desired {
	request := ruleset.EgressRequest{VIP: n.vip, Pods: []netip.Addr{n.pod}}
	e := ruleset.Egress{EgressRequest: request, Exits: []int{n.eth0}}
	if owner {
		e.Interfaces = e.Exits
	}
	return &ruleset.Desired{Egress: []ruleset.Egress{e}, ClusterPrefixes: []netip.Prefix{n.podCIDR}}
}

// dial connects from an IP of the Pods to a port of the server.
func (n *network) dial(protocol string, from netip.Addr, port uint16) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: netns.Timeout, LocalAddr: &net.UDPAddr{IP: from.AsSlice()}}
	if protocol == "tcp" {
		dialer.LocalAddr = &net.TCPAddr{IP: from.AsSlice()}
	}
	n.pods.Do(n.t, func() error {
		conn, err = dialer.DialContext(n.t.Context(), protocol, netip.AddrPortFrom(n.serverIP, port).String())
		return nil
	})
	if err == nil {
		n.t.Cleanup(func() { _ = conn.Close() })
	}
	return conn, err
}

// flow returns a function that sends a text in one UDP flow from an IP of the Pods.
func (n *network) flow(from netip.Addr) (send func(text string)) {
	conn, err := n.dial("udp", from, 5060)
	if err != nil {
		n.t.Fatal(err)
	}
	return func(text string) { _, _ = conn.Write([]byte(text)) } // expect notices a failure
}

// expect checks the next datagram that the server gets. So one that was sent before it has been dropped.
func (n *network) expect(text string, from netip.Addr) {
	n.t.Helper()
	buffer := make([]byte, 100)
	_ = n.server.SetReadDeadline(time.Now().Add(netns.Timeout))
	size, source, err := n.server.ReadFrom(buffer)
	if err != nil {
		n.t.Fatalf("%q from %s: %v", text, from, err)
	}
	if got := netip.MustParseAddrPort(source.String()).Addr(); string(buffer[:size]) != text || got != from {
		n.t.Fatalf("got %q from %s, want %q from %s", buffer[:size], got, text, from)
	}
}

func TestEgressFailsClosed(t *testing.T) {
	t.Parallel()
	inBothFamilies(t, func(n *network) {
		early := n.flow(n.pod)
		early("before the rules")
		n.expect("before the rules", n.nodeIP)

		write(t, n.node, n.egress(false), 1)
		early("an old flow, on another node")
		waiting := n.flow(n.pod)
		waiting("a new flow, on another node")
		n.flow(n.otherPod)("another Pod")
		n.expect("another Pod", n.nodeIP)

		write(t, n.node, n.egress(true), 1)
		early("an old flow, on the owner")
		for range 2 {
			waiting("the VIP has come")
			n.expect("the VIP has come", n.vip)
		}
	})
}

func TestEgressResetsOldConnection(t *testing.T) {
	t.Parallel()
	inBothFamilies(t, func(n *network) {
		n.listenTCP()
		conn, err := n.dial("tcp", n.pod, 80)
		if err != nil {
			t.Fatal(err)
		}
		write(t, n.node, n.egress(true), 1)
		_ = conn.SetDeadline(time.Now().Add(netns.Timeout))
		_, writeErr := conn.Write([]byte{0})
		if _, err := conn.Read([]byte{0}); !errors.Is(errors.Join(writeErr, err), syscall.ECONNRESET) {
			t.Errorf("got %v, want a reset", err)
		}

		noVIP := n.egress(false)
		noVIP.Egress[0].VIP = netip.Addr{}
		write(t, n.node, noVIP, 1)
		if _, err := n.dial("tcp", n.pod, 80); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("without a VIP of the family: got %v, want a refusal", err)
		}
	})
}

// expectNoAnswer checks that the SYN of the first Pod is neither answered nor refused.
func (n *network) expectNoAnswer() {
	n.t.Helper()
	dialer := net.Dialer{Timeout: 300 * time.Millisecond, LocalAddr: &net.TCPAddr{IP: n.pod.AsSlice()}}
	n.pods.Do(n.t, func() error {
		_, err := dialer.DialContext(n.t.Context(), "tcp", netip.AddrPortFrom(n.serverIP, 80).String())
		if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
			n.t.Errorf("from %s: got %v, want a timeout", n.pod, err)
		}
		return nil
	})
}

func TestEgressWaitsForFirstIP(t *testing.T) {
	t.Parallel()
	inBothFamilies(t, func(n *network) {
		n.listenTCP()
		desired := n.egress(false)
		desired.Egress[0].VIP = netip.Addr{}
		desired.Egress[0].AwaitsIP = true
		write(t, n.node, desired, 1)
		if _, err := n.dial("tcp", n.otherPod, 80); err != nil {
			t.Fatal(err)
		}
		n.expectNoAnswer()
	})
}

// TestEgressWithoutConntrack: a Pod can answer a connection that conntrack does not know, but cannot open one.
func TestEgressWithoutConntrack(t *testing.T) {
	t.Parallel()
	// If only the client's packets are untracked, the SYN-ACK is invalid.
	for _, untracked := range []string{"meta l4proto tcp", "tcp dport 8080"} {
		inBothFamilies(t, func(n *network) {
			n.listenTCP()
			n.outside.AddRoute(t, "eth0", n.podCIDR, n.nodeIP)
			n.node.NFT(t, "table inet raw { chain in { type filter hook prerouting priority raw; "+
				untracked+" notrack; }; }")
			write(t, n.node, n.egress(false), 1)
			var listener net.Listener
			n.pods.Do(t, func() (err error) {
				listener, err = new(net.ListenConfig).Listen(t.Context(), "tcp", ":8080")
				return err
			})
			n.outside.Do(t, func() error {
				dialer := net.Dialer{Timeout: netns.Timeout}
				conn, err := dialer.DialContext(t.Context(), "tcp", netip.AddrPortFrom(n.pod, 8080).String())
				if err != nil {
					return err
				}
				return errors.Join(conn.Close(), listener.Close())
			})
			n.expectNoAnswer()
		})
	}
}

// TestDropUntranslated: the server's IP stands in for an advertised VIP, and the Pods for its clients.
func TestDropUntranslated(t *testing.T) {
	t.Parallel()
	inBothFamilies(t, func(n *network) {
		n.outside.AddRoute(t, "eth0", n.podCIDR, n.nodeIP)
		n.node.NFT(t, `table inet proxy {
			chain raw { type filter hook prerouting priority raw; udp length 17 notrack; }
			chain no-endpoints { type filter hook forward priority filter; tcp dport 81 reject with tcp reset; }
		}`)
		write(t, n.node, &ruleset.Desired{DropUntranslated: []netip.Addr{n.serverIP}}, 1)
		if _, err := n.dial("tcp", n.pod, 81); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("connecting to a port without endpoints: %v, want a refusal", err)
		}
		send := n.flow(n.pod)
		send("tracked")
		send("untracked") // 17 bytes with the UDP header
		n.expect("untracked", n.pod)
	})
}

// expectCount waits until the counters of one kind of traffic show that its packets leave the node, or are all lost.
func (n *network) expectCount(written nft.Written, traffic ruleset.Traffic, leave bool) {
	n.t.Helper()
	netns.Eventually(n.t, func() error {
		var count ruleset.Count
		n.node.Do(n.t, func() error {
			count = written.Counts()[ruleset.Path{Traffic: traffic, Family: model.FamilyOf(n.vip)}]
			return nil
		})
		if count.BeforeFirewall == 0 || (count.AfterFirewall > 0) != leave {
			return fmt.Errorf("%s from %s: %+v", traffic, n.pod, count)
		}
		return nil
	})
}

func TestCountsEgress(t *testing.T) {
	t.Parallel()
	inBothFamilies(t, func(n *network) {
		written := write(t, n.node, n.egress(true), 1)
		n.node.NFT(t, "table inet wall { chain wall { type filter hook forward priority 0; policy drop; }; }")
		n.flow(n.pod)("dropped")
		n.expectCount(written, ruleset.TrafficEgress, false)
		n.node.NFT(t, "delete table inet wall")
		n.flow(n.pod)("passes")
		n.expectCount(written, ruleset.TrafficEgress, true)
	})
}

func TestCountsGateway(t *testing.T) {
	t.Parallel()
	inBothFamilies(t, func(n *network) {
		// The server stands for a VIP, and the Pod for its client.
		to := ruleset.Hop{Interface: n.eth0, Addr: n.serverIP}
		gateway := ruleset.Gateway{To: to, Mark: ruleset.FirstMark, VIPs: []netip.Addr{n.serverIP}}
		written := write(t, n.node, &ruleset.Desired{Gateways: []ruleset.Gateway{gateway}}, 1)
		n.node.NFT(t, "table inet wall { chain wall { type filter hook prerouting priority 0; meta mark set 1; }; }")
		_, _ = n.dial("tcp", n.pod, 80) // the reset is a reply
		n.expectCount(written, ruleset.TrafficGateway, false)
		n.node.NFT(t, "delete table inet wall")
		_, _ = n.dial("tcp", n.pod, 80)
		n.expectCount(written, ruleset.TrafficGateway, true)
	})
}

// TestControlPlaneAtSecondMAC: a balance-alb bond also receives at the MAC addresses of its members, which a router
// learns as the node's. A rule stands for the bond here.
func TestControlPlaneAtSecondMAC(t *testing.T) {
	t.Parallel()
	inBothFamilies(t, func(n *network) {
		member := l2.MAC{2, 0, 0, 0, 0, 0xaa}
		n.node.NFT(t, "table netdev bond { chain in { type filter hook ingress device eth0 priority 0; "+
			"ether daddr "+member.String()+" meta pkttype set host; }; }")
		n.outside.AddRoute(t, "eth0", netip.PrefixFrom(n.vip, n.vip.BitLen()), n.nodeIP)
		n.outside.SetNeighbor(t, "eth0", n.nodeIP, member)
		translation := controlplane.Translation{From: n.vip, To: n.nodeIP, APIPort: 6443, Interface: "eth0"}
		translation.MAC = l2.MAC(n.node.Link(t, "eth0").Attrs().HardwareAddr)
		table := nft.NewControlPlaneTable([]controlplane.Translation{translation}, controlplane.Unsupported{})
		n.node.Do(t, table.Write)
		var listener net.Listener
		n.node.Do(t, func() (err error) {
			listener, err = new(net.ListenConfig).Listen(t.Context(), "tcp", ":6443")
			return err
		})
		n.outside.Do(t, func() error {
			dialer := net.Dialer{Timeout: netns.Timeout}
			conn, err := dialer.DialContext(t.Context(), "tcp", netip.AddrPortFrom(n.vip, 6443).String())
			if err != nil {
				return err
			}
			return errors.Join(conn.Close(), listener.Close())
		})
	})
}
