// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/chain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// racks is a router with a client and three nodes, each in a subnet of its own, with an MTU of 1500. The nodes form a
// chain in this order. Each has the VIP, and a server on it that counts the bytes of a connection.
type racks struct {
	t              *testing.T
	router, client *netns.NS
	nodes          []*netns.NS
	underlay       model.Family // of the speakers' IPs
	vip            netip.Addr
	settings       nft.Settings
	written        []nft.Written // by node
}

// hostIn returns an IP in the subnet with a number. The router is host 1.
func hostIn(family model.Family, subnet, host int) netip.Addr {
	if family == model.IPv4 {
		return netip.MustParseAddr(fmt.Sprintf("10.0.%d.%d", subnet, host))
	}
	return netip.MustParseAddr(fmt.Sprintf("fd00:%d::%d", subnet, host))
}

// clientSubnet is the number of the client's subnet. That of a node is its index.
const clientSubnet = 9

// inAllFamilies runs a test with each family of the VIP in a tunnel of each family.
func inAllFamilies(t *testing.T, test func(*racks)) {
	t.Helper()
	needRoot(t)
	for _, underlay := range []model.Family{model.IPv4, model.IPv6} {
		for _, vip := range []string{"198.51.100.1", "2001:db8::1"} {
			t.Run(fmt.Sprint(vip, " over ", underlay), func(t *testing.T) {
				t.Parallel()
				test(newRacks(t, underlay, netip.MustParseAddr(vip)))
			})
		}
	}
}

func newRacks(t *testing.T, underlay model.Family, vip netip.Addr) *racks {
	t.Helper()
	r := &racks{t: t, router: netns.New(t), underlay: underlay, vip: vip, written: make([]nft.Written, 3)}
	r.settings = nft.Settings{Lease: time.Hour, ForwardRate: 1e6, TunnelPort: 7949}
	r.router.Sysctl(t, "net/ipv4/ip_forward", "1")
	r.router.Sysctl(t, "net/ipv6/conf/all/forwarding", "1")
	r.client = r.addHost(clientSubnet)
	for i := range r.written {
		node := r.addHost(i)
		node.Sysctl(t, "net/ipv4/conf/all/rp_filter", "1")
		node.AddAddr(t, "lo", netip.PrefixFrom(vip, vip.BitLen()))
		r.serve(node)
		r.nodes = append(r.nodes, node)
	}
	for i := range r.nodes {
		r.write(i, true)
	}
	return r
}

func (r *racks) addHost(subnet int) *netns.NS {
	t := r.t
	host := netns.New(t)
	port := fmt.Sprint("port", subnet)
	netns.Veth(t, host, "eth0", r.router, port)
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		gateway := hostIn(family, subnet, 1)
		bits := gateway.BitLen() - 8
		r.router.AddAddr(t, port, netip.PrefixFrom(gateway, bits))
		host.AddAddr(t, "eth0", netip.PrefixFrom(hostIn(family, subnet, 2), bits))
		host.AddRoute(t, "eth0", netip.PrefixFrom(gateway, 0).Masked(), gateway)
	}
	return host
}

func (r *racks) serve(node *netns.NS) {
	var listener net.Listener
	node.Do(r.t, func() (err error) {
		listener, err = new(net.ListenConfig).Listen(r.t.Context(), "tcp", ":80")
		return err
	})
	r.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				size, _ := io.Copy(io.Discard, conn)
				_, _ = fmt.Fprint(conn, size)
				_ = conn.Close()
			}()
		}
	}()
}

// tunnel returns the driver of a node's tunnel.
func (r *racks) tunnel(node int) *netlink.Tunnel {
	local := netip.AddrPortFrom(hostIn(r.underlay, node, 2), 7949)
	return &netlink.Tunnel{Local: local, Secret: []byte("secret")}
}

// roles returns the role of a node.
func (r *racks) roles(node int, settled bool) []ruleset.Role {
	c := chain.Chain{VIP: r.vip, Settled: settled}
	for i := range r.written {
		c.Nodes = append(c.Nodes, chain.Node{Name: model.NodeName(strconv.Itoa(i)), Addr: hostIn(r.underlay, i, 2)})
	}
	self := c.Nodes[node]
	return ruleset.WithChains(nil, []chain.Chain{c}, &ruleset.Network{Self: self.Name, Addr: self.Addr})
}

// desired returns the rules of a node.
func (r *racks) desired(node int, settled bool) ruleset.Desired {
	desired, _ := ruleset.Plan(&ruleset.Inputs{Draining: true}, r.roles(node, settled), nil)
	return desired
}

// write gives a node its tunnel and its rules.
func (r *racks) write(node int, settled bool) {
	desired := r.desired(node, settled)
	r.nodes[node].Do(r.t, func() (err error) {
		settings := r.settings
		if settings.TunnelIndex, err = r.tunnel(node).Set(&desired.Tunnel); err != nil {
			return err
		}
		r.written[node], err = r.written[node].Update(&desired, settings)
		return err
	})
}

// routeTo makes the router send all packets for the VIP to a node.
func (r *racks) routeTo(node int) {
	to := netip.PrefixFrom(r.vip, r.vip.BitLen())
	r.router.AddRoute(r.t, fmt.Sprint("port", node), to, hostIn(model.FamilyOf(r.vip), node, 2))
}

// connect opens a connection to a node.
func (r *racks) connect(node int) *net.TCPConn {
	r.routeTo(node)
	var conn net.Conn
	r.client.Do(r.t, func() (err error) {
		dialer := net.Dialer{Timeout: netns.Timeout}
		conn, err = dialer.DialContext(r.t.Context(), "tcp", netip.AddrPortFrom(r.vip, 80).String())
		return err
	})
	r.t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(netns.Timeout))
	tcp, _ := conn.(*net.TCPConn)
	return tcp
}

// upload sends a megabyte, and returns an error unless the server has got it.
func upload(conn *net.TCPConn) error {
	const size = 1 << 20
	_, writeErr := conn.Write(make([]byte, size))
	closeErr := conn.CloseWrite()
	answer, readErr := io.ReadAll(conn)
	if string(answer) == strconv.Itoa(size) {
		return nil
	}
	return errors.Join(fmt.Errorf("the server has got %q bytes", answer), writeErr, closeErr, readErr)
}

// sendStrays sends TCP ACKs that belong to no connection.
func (r *racks) sendStrays(count int) {
	client := hostIn(model.FamilyOf(r.vip), clientSubnet, 2)
	strays := make([]tcpip.Segment, count)
	for i := range strays {
		port := uint16(1000 + i%20_000) // below the ephemeral ports
		strays[i] = tcpip.Segment{Source: netip.AddrPortFrom(client, port), Seq: 1, Ack: 1, Flags: tcpip.ACK}
	}
	r.send(strays...)
}

// send sends segments from the client to port 80 of the VIP.
func (r *racks) send(segments ...tcpip.Segment) {
	const tcpHeaderSize = 20
	var conn net.Conn
	r.client.Do(r.t, func() (err error) {
		conn, err = new(net.Dialer).DialContext(r.t.Context(), "ip:tcp", r.vip.String())
		return err
	})
	defer func() { _ = conn.Close() }()
	for _, segment := range segments {
		segment.Destination = netip.AddrPortFrom(r.vip, 80)
		packet := segment.Packet()
		_, _ = conn.Write(packet[len(packet)-tcpHeaderSize:]) // the callers count what arrives
	}
}

// count adds a counter for the packets that match at a hook, and returns a function that reads it.
func (r *racks) count(ns *netns.NS, hook, match string) func() int {
	table := "table inet " + strings.Fields(hook)[0] + "-count"
	ns.NFT(r.t, table+" { chain c { type filter hook "+hook+"; "+match+" counter; }; }")
	return func() int {
		packets := regexp.MustCompile(`packets (\d+)`).FindStringSubmatch(ns.NFT(r.t, "list "+table))
		n, _ := strconv.Atoi(packets[1])
		return n
	}
}

// expect waits until a counter has a value.
func (r *racks) expect(what string, counter func() int, want int) {
	r.t.Helper()
	netns.Eventually(r.t, func() error {
		if got := counter(); got != want {
			return fmt.Errorf("%s: got %d, want %d", what, got, want)
		}
		return nil
	})
}

// TestConnectionsSurviveRehash: full-size packets reach the node that knows them from any other one, with strict
// reverse path filtering.
func TestConnectionsSurviveRehash(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		for server := range r.nodes {
			for entry := range r.nodes {
				conn := r.connect(server)
				r.routeTo(entry)
				if err := upload(conn); err != nil {
					r.t.Errorf("to node %d through node %d: %v", server, entry, err)
				}
			}
		}
	})
}

// TestStrayIsResetOnce: it passes the chain once, and returns to its entry node only if the chain is settled.
func TestStrayIsResetOnce(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		resets := r.count(r.client, "input priority 0", "tcp flags rst")
		hops := r.count(r.router, "forward priority 0", "udp dport 7949")
		r.routeTo(1)
		r.write(2, false)
		r.sendStrays(5)
		r.expect("hops of five packets, each to the nodes 0, 1 and 2", hops, 15)
		r.write(2, true)
		r.sendStrays(1)
		r.expect("hops of six packets, and of two returned copies", hops, 20)
		r.expect("resets", resets, 1)
	})
}

func TestFloodIsLimited(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		const sent = 5000
		hops := r.count(r.router, "forward priority 0", "udp dport 7949")
		r.routeTo(1)
		r.sendStrays(1)
		r.expect("hops of a packet that resolves all neighbours", hops, 5)
		r.settings.ForwardRate = 100
		began := time.Now()
		for node := range r.nodes {
			r.write(node, true)
		}
		r.sendStrays(sent)
		forwarded := hops() - 5
		allowed := len(r.nodes) * (10 + int(100*time.Since(began).Seconds()))
		var dropped uint64
		r.nodes[1].Do(r.t, func() error {
			dropped = r.written[1].OverRate()
			return nil
		})
		if forwarded == 0 || forwarded > allowed || dropped == 0 {
			r.t.Errorf("of %d packets, %d are dropped; %d hops, want 1 to %d", sent, dropped, forwarded, allowed)
		}
	})
}

// TestConntrackFlush: the node at which a connection enters picks it up again, as it would without Herald.
func TestConntrackFlush(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		for i, node := range r.nodes {
			conn := r.connect(i)
			node.Do(r.t, func() error {
				_, err := netlink.DeleteFlows(func(ruleset.Flow) bool { return true })
				return err
			})
			if err := upload(conn); err != nil {
				r.t.Errorf("node %d: %v", i, err)
			}
		}
	})
}

// TestReusedPort: a connection passes a node that still tracks an earlier one with the same ports.
func TestReusedPort(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		r.client.Sysctl(r.t, "net/ipv4/tcp_max_tw_buckets", "0")
		for entry := range 2 {
			r.client.Sysctl(r.t, "net/ipv4/ip_local_port_range", fmt.Sprint(40000+entry, 40000+entry))
			earlier := r.connect(1)
			_ = earlier.CloseWrite()
			_, _ = io.ReadAll(earlier)
			_ = earlier.Close()
			time.Sleep(100 * time.Millisecond) // sequence numbers follow a clock, and must leave the old window
			conn := r.connect(2)
			r.routeTo(entry)
			if err := upload(conn); err != nil {
				r.t.Errorf("through node %d: %v", entry, err)
			}
		}
	})
}

// TestLateDuplicateIsNotReturned: at its entry node, it would get a working connection reset.
func TestLateDuplicateIsNotReturned(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		conn := r.connect(1)
		r.routeTo(0)
		atEnd := r.count(r.nodes[2], "prerouting priority -300", "tcp dport 80")
		returned := r.count(r.nodes[0], "input priority 0", "tcp dport 80")
		// Conntrack finds a segment with these flags invalid, as it does one outside the window.
		r.send(tcpip.Segment{Source: netip.MustParseAddrPort(conn.LocalAddr().String()), Flags: tcpip.PSH})
		_, _ = conn.Write([]byte{0})
		r.expect("packets at the last node", atEnd, 1)
		_ = conn.CloseWrite()
		if answer, err := io.ReadAll(conn); string(answer) != "1" || returned() > 0 {
			r.t.Errorf("the server has got %q bytes, and %d packets have returned: %v", answer, returned(), err)
		}
	})
}

// TestFloodSparesForwardedConnections: they lose no packet, also if the rules are renewed meanwhile.
func TestFloodSparesForwardedConnections(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		r.settings.ForwardRate = 1000
		conn := r.connect(2)
		r.routeTo(0)
		match := fmt.Sprint("tcp sport ", netip.MustParseAddrPort(conn.LocalAddr().String()).Port())
		sent := r.count(r.client, "output priority 0", match)
		arrived := r.count(r.nodes[2], "input priority 0", match)
		for range 5 {
			_, _ = conn.Write([]byte{0})
			r.expect("lost packets", func() int { return sent() - arrived() }, 0)
			r.write(0, true)
			r.sendStrays(2000)
		}
	})
}

// TestProbe: a probe comes back unless forwarded packets would be lost in either direction.
func TestProbe(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		probe := ruleset.Probe{VIP: r.vip, To: r.roles(0, true)[0].After[0]}
		send := func() {
			probe.ID++
			r.nodes[0].Do(r.t, func() error {
				_ = r.written[0].SendProbe(probe) // the firewall may refuse it
				return nil
			})
		}
		echoes := func() (count int) {
			r.nodes[0].Do(r.t, func() error {
				count = len(r.written[0].Echoes())
				return nil
			})
			return count
		}
		send()
		r.expect("echoes", echoes, 1)
		for i, node := range r.nodes[:2] {
			node.NFT(r.t, "table inet wall { chain c { type filter hook output priority 0; "+
				"meta l4proto tcp ct state untracked drop; }; }")
			send()
			node.NFT(r.t, "delete table inet wall")
			r.write(0, true)
			send()
			r.expect("echoes", echoes, 2+i)
		}
	})
}

// TestRewriteLetsNothingPass: a single unknown packet that gets past the rules is reset, and with it its connection.
func TestRewriteLetsNothingPass(t *testing.T) {
	t.Parallel()
	if runtime.NumCPU() < 2 {
		t.Skip("needs two CPUs: one replaces the rules while the other handles a packet")
	}
	needRoot(t)
	r := newRacks(t, model.IPv4, netip.MustParseAddr("198.51.100.1"))
	r.routeTo(2)
	r.nodes[2].NFT(t, "table ip sink { chain c { type filter hook output priority 0; drop; }; }")
	passed := r.count(r.nodes[2], "prerouting priority -100", "tcp dport 80")
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.sendStrays(500_000)
	}()
	for rewrites := 0; ; rewrites++ {
		select {
		case <-done:
			if got := passed(); got > 0 {
				t.Errorf("%d packets have passed in %d rewrites", got, rewrites)
			}
			t.Log(rewrites, "rewrites")
			return
		default:
			r.write(2, true)
		}
	}
}

// TestTunnelIsGuarded: only nodes can send into it, and they cannot open a connection through it.
func TestTunnelIsGuarded(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		t := r.t
		// The client knows the secret, and is no node. Node 0 sends all packets for the VIP through the tunnel.
		arrived := r.count(r.nodes[1], "prerouting priority -300", "iifname herald-handoff tcp dport 80")
		accepted := r.count(r.nodes[1], "input priority 0", "tcp dport 80")
		atPort := r.count(r.router, "forward priority 0", "udp dport 7949")
		sendSYN := func(from *netns.NS, subnet int) {
			peer := hostIn(r.underlay, 1, 2)
			from.Do(t, func() error {
				_, err := r.tunnel(subnet).Set(&ruleset.Tunnel{Peers: []netip.Addr{peer}, VIPs: []netip.Addr{r.vip}})
				return err
			})
			family := map[bool]string{true: "ip", false: "ip6"}[r.vip.Is4()]
			from.NFT(t, fmt.Sprintf("table %s attack { chain c { type filter hook output priority 0; "+
				"tcp dport 80 ct state new dup to %s device herald-handoff drop; }; }",
				family, ruleset.TunnelNextHop(peer, model.FamilyOf(r.vip))))
			from.Do(t, func() error {
				dialer := net.Dialer{Timeout: 100 * time.Millisecond} // less than one retransmission
				_, _ = dialer.DialContext(t.Context(), "tcp", netip.AddrPortFrom(r.vip, 80).String())
				return nil
			})
		}
		r.client.NFT(t, "table inet track { chain c { type filter hook output priority 1; ct state new; }; }")
		sendSYN(r.client, clientSubnet)
		r.expect("packets to the port", atPort, 1)
		sendSYN(r.nodes[0], 0)
		r.expect("packets to the port", atPort, 2)
		r.expect("packets out of the tunnel", arrived, 1)
		r.expect("packets that pass the rules", accepted, 0)
	})
}

// TestPeerReturns: a peer leaves the tunnel a moment before it leaves the rules. For a packet in between, the kernel
// makes a neighbour entry that leads nowhere. It must be replaced when the peer returns.
func TestPeerReturns(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		conn := r.connect(2)
		r.routeTo(1)
		withoutFirst := r.desired(1, true).Tunnel
		withoutFirst.Peers = withoutFirst.Peers[1:]
		r.nodes[1].Do(r.t, func() error {
			_, err := r.tunnel(1).Set(&withoutFirst)
			return err
		})
		forwarded := r.count(r.nodes[1], "postrouting priority 0", "oifname "+ruleset.TunnelName+" tcp dport 80")
		r.sendStrays(1)
		r.expect("forwarded packets", forwarded, 1)
		r.write(1, true)
		if err := upload(conn); err != nil {
			r.t.Error(err)
		}
	})
}

// TestTunnelIsRestored: Intact notices damage, Set repairs it, and nothing is left of a tunnel that is not needed.
func TestTunnelIsRestored(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *racks) {
		t := r.t
		node := r.nodes[0]
		desired := r.desired(0, true).Tunnel
		intact := func() (is bool) {
			index := node.Link(t, ruleset.TunnelName).Attrs().Index
			node.Do(t, func() error {
				is = r.tunnel(0).Intact(&desired, index)
				return nil
			})
			return is
		}
		for name, damage := range map[string]func(){
			"strict rp_filter": func() { node.Sysctl(t, "net/ipv4/conf/herald-handoff/rp_filter", "1") },
			"link down":        func() { node.Down(t, ruleset.TunnelName) },
		} {
			damage()
			noticed := !intact()
			r.write(0, true)
			conn := r.connect(2)
			r.routeTo(1)
			if err := upload(conn); err != nil || !noticed || !intact() {
				t.Errorf("%s: noticed: %v, repaired: %v, %v", name, noticed, intact(), err)
			}
		}
		node.Do(t, func() error {
			_, err := r.tunnel(0).Set(&ruleset.Tunnel{})
			return err
		})
		links, linksErr := node.Handle.LinkList()
		rules, rulesErr := node.Handle.RuleList(0)
		if left := fmt.Sprint(rules); len(links) != 2 || strings.Contains(left, "32002") {
			t.Errorf("%d devices and the rules %s are left: %v", len(links), left, errors.Join(linksErr, rulesErr))
		}
	})
}
