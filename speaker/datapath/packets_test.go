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

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// rack is a router with a client in one subnet, and three nodes on a bridge in another. The nodes form a handoff
// chain in index order. Each has the VIP, and a server on it that counts the bytes of a connection.
type rack struct {
	t              *testing.T
	router, client *netns.NS
	nodes          []*netns.NS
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

// The numbers of the subnets.
const (
	nodeSubnet   = 1
	clientSubnet = 9
)

// nodeIP returns an IP of the node with an index.
func nodeIP(family model.Family, node int) netip.Addr { return hostIn(family, nodeSubnet, 10+node) }

// inAllFamilies runs a test with a VIP of each family.
func inAllFamilies(t *testing.T, test func(*rack)) {
	t.Helper()
	netns.RequirePacketRewriting(t)
	for _, vip := range []string{"198.51.100.1", "2001:db8::1"} {
		t.Run(vip, func(t *testing.T) {
			t.Parallel()
			test(newRack(t, netip.MustParseAddr(vip)))
		})
	}
}

func newRack(t *testing.T, vip netip.Addr) *rack {
	t.Helper()
	r := &rack{t: t, router: netns.New(t), client: netns.New(t), vip: vip, written: make([]nft.Written, 3)}
	r.settings = nft.Settings{Lease: time.Hour, ForwardRate: 1e6}
	r.router.Sysctl(t, "net/ipv4/ip_forward", "1")
	r.router.Sysctl(t, "net/ipv6/conf/all/forwarding", "1")
	netns.Veth(t, r.client, "eth0", r.router, "client")
	r.addAddrs(r.router, "client", clientSubnet, 1)
	r.configureHost(r.client, clientSubnet, 2)
	var ports []string
	for i := range r.written {
		node := netns.New(t)
		ports = append(ports, fmt.Sprint("port", i))
		netns.Veth(t, node, "eth0", r.router, ports[i])
		r.configureHost(node, nodeSubnet, 10+i)
		node.Sysctl(t, "net/ipv4/conf/all/rp_filter", "1")
		node.AddAddr(t, "lo", netip.PrefixFrom(vip, vip.BitLen()))
		r.serve(node)
		r.nodes = append(r.nodes, node)
	}
	r.router.Bridge(t, "nodes", ports...)
	r.addAddrs(r.router, "nodes", nodeSubnet, 1)
	for i := range r.nodes {
		r.write(i, true)
	}
	return r
}

// addAddrs gives an interface the IPs of a host in a subnet.
func (r *rack) addAddrs(ns *netns.NS, nic string, subnet, host int) {
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		ip := hostIn(family, subnet, host)
		ns.AddAddr(r.t, nic, netip.PrefixFrom(ip, ip.BitLen()-8))
	}
}

// configureHost gives a host its IPs, and default routes through the router.
func (r *rack) configureHost(ns *netns.NS, subnet, host int) {
	r.addAddrs(ns, "eth0", subnet, host)
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		gateway := hostIn(family, subnet, 1)
		ns.AddRoute(r.t, "eth0", netip.PrefixFrom(gateway, 0).Masked(), gateway)
	}
}

func (r *rack) serve(node *netns.NS) {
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

// roles returns the role of a node.
func (r *rack) roles(node int, settled bool) []ruleset.Role {
	family := model.FamilyOf(r.vip)
	nic := r.nodes[node].Link(r.t, "eth0").Attrs().Index
	var members []ruleset.Member
	for i := range r.nodes {
		hop := ruleset.Hop{Interface: nic, Addr: nodeIP(family, i)}
		members = append(members, ruleset.Member{Hop: hop, ReplyTo: nodeIP(family, node)})
	}
	return []ruleset.Role{{VIP: r.vip, Before: members[:node], After: members[node+1:], Unsettled: !settled}}
}

// desired returns the rules of a node.
func (r *rack) desired(node int, settled bool) ruleset.Desired {
	desired, _ := ruleset.Plan(&ruleset.Inputs{ConnectionHandoff: true}, r.roles(node, settled), nil)
	return desired
}

// write gives a node its rules.
func (r *rack) write(node int, settled bool) {
	desired := r.desired(node, settled)
	r.nodes[node].Do(r.t, func() (err error) {
		r.written[node], err = r.written[node].Update(&desired, r.settings)
		return err
	})
}

// routeTo makes the router send all packets for the VIP to a node.
func (r *rack) routeTo(node int) {
	to := netip.PrefixFrom(r.vip, r.vip.BitLen())
	r.router.AddRoute(r.t, "nodes", to, nodeIP(model.FamilyOf(r.vip), node))
}

// connect opens a connection to a node.
func (r *rack) connect(node int) *net.TCPConn {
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
func (r *rack) sendStrays(count int) {
	client := hostIn(model.FamilyOf(r.vip), clientSubnet, 2)
	strays := make([]tcpip.Segment, count)
	for i := range strays {
		port := uint16(1000 + i%20_000) // below the ephemeral ports
		strays[i] = tcpip.Segment{Source: netip.AddrPortFrom(client, port), Seq: 1, Ack: 1, Flags: tcpip.ACK}
	}
	r.send(strays...)
}

// send sends segments from the client to port 80 of the VIP.
func (r *rack) send(segments ...tcpip.Segment) {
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
func (r *rack) count(ns *netns.NS, hook, match string) func() int {
	table := "table inet " + strings.Fields(hook)[0] + "-count"
	ns.NFT(r.t, table+" { chain c { type filter hook "+hook+"; "+match+" counter; }; }")
	return func() int {
		packets := regexp.MustCompile(`packets (\d+)`).FindStringSubmatch(ns.NFT(r.t, "list "+table))
		n, _ := strconv.Atoi(packets[1])
		return n
	}
}

// countHops returns a function that counts the packets for the VIP that the nodes have sent to each other.
func (r *rack) countHops() func() int {
	var counters []func() int
	for _, node := range r.nodes {
		counters = append(counters, r.count(node, "postrouting priority 0", "tcp dport 80"))
	}
	return func() (hops int) {
		for _, counter := range counters {
			hops += counter()
		}
		return hops
	}
}

// expect waits until a counter has a value.
func (r *rack) expect(what string, counter func() int, want int) {
	r.t.Helper()
	netns.Eventually(r.t, func() error {
		if got := counter(); got != want {
			return fmt.Errorf("%s: got %d, want %d", what, got, want)
		}
		return nil
	})
}

// TestConnectionsSurviveRehash: full-size packets reach the node with their conntrack entry from any other node, with
// strict reverse path filtering.
func TestConnectionsSurviveRehash(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *rack) {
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

// TestStrayIsResetOnce: a packet for which no node has a conntrack entry visits each member once. It returns to its
// entry node only if the handoff chain is settled.
func TestStrayIsResetOnce(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *rack) {
		resets := r.count(r.client, "input priority 0", "tcp flags rst")
		hops := r.countHops()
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
	inAllFamilies(t, func(r *rack) {
		const sent = 5000
		hops := r.countHops()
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
	inAllFamilies(t, func(r *rack) {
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
	inAllFamilies(t, func(r *rack) {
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

// TestLateDuplicateIsNotReturned: the entry node would answer it with a RST, and break a working connection.
func TestLateDuplicateIsNotReturned(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *rack) {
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

// TestFloodSparesForwardedConnections: they lose no packet, even if the rules are renewed meanwhile.
func TestFloodSparesForwardedConnections(t *testing.T) {
	t.Parallel()
	inAllFamilies(t, func(r *rack) {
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
	inAllFamilies(t, func(r *rack) {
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

// TestRewriteIsAtomic: there must be no gap between the old and new rules, because a single packet that is not
// forwarded resets its connection.
func TestRewriteIsAtomic(t *testing.T) {
	t.Parallel()
	if runtime.NumCPU() < 2 {
		t.Skip("needs two CPUs: one replaces the rules while the other handles a packet")
	}
	netns.RequirePacketRewriting(t)
	r := newRack(t, netip.MustParseAddr("198.51.100.1"))
	r.routeTo(2)
	r.nodes[2].NFT(t, "table ip sink { chain c { type filter hook output priority 0; drop; }; }")
	// This chain has the priority of Herald's. Once recreated, it runs after a chain that the next rewrite adds, and
	// before one that it deletes. It delays a packet there, as an interrupt occasionally does.
	slow := "table ip slow; delete table ip slow; table ip slow { chain c { type filter hook prerouting priority -160; " +
		strings.Repeat("jump delay; ", 50) + "}; chain delay { " + strings.Repeat("counter; ", 100) + "}; }"
	passed := r.count(r.nodes[2], "prerouting priority -100", "tcp dport 80")
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.sendStrays(50_000)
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
			r.nodes[2].NFT(t, slow)
			r.write(2, true)
		}
	}
}
