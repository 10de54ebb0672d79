// SPDX-License-Identifier: Apache-2.0

//go:build linux

package vip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// neighbours are rules like those of kube-proxy and of the CNI's portmap plugin. All lead to port 8080 of the node,
// whose number is the argument.
const neighbours = `table inet others {
	chain endpoint {
		meta l4proto { tcp, udp } dnat ip to 192.0.2.%[1]s:8080
		meta l4proto { tcp, udp } dnat ip6 to [2001:db8::%[1]s]:8080
	}
	chain services {
		ip daddr 192.0.2.9 tcp dport { 80, 6443 } goto endpoint
		ip6 daddr 2001:db8::9 tcp dport { 80, 6443 } goto endpoint
		fib daddr type local tcp dport 81 goto endpoint
		ip daddr 192.0.2.%[1]s th dport 30080 goto endpoint
		ip6 daddr 2001:db8::%[1]s th dport 30080 goto endpoint
	}
	chain from-others { type nat hook prerouting priority -100; jump services; }
	chain from-node { type nat hook output priority -100; jump services; }
}`

// greet starts a TCP server that sends the name of the host. It may bind an IP that the host does not have.
func (m *host) greet(address string) {
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) })
	}}
	var listener net.Listener
	m.ns.Do(m.t, func() (err error) {
		listener, err = config.Listen(m.t.Context(), "tcp", address)
		return err
	})
	context.AfterFunc(m.t.Context(), func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, m.name)
			_ = conn.Close()
		}
	}()
}

// greetUDP starts a UDP server that answers with the name of the host.
func (m *host) greetUDP(address string) {
	var conn net.PacketConn
	m.ns.Do(m.t, func() (err error) {
		conn, err = (&net.ListenConfig{}).ListenPacket(m.t.Context(), "udp", address)
		return err
	})
	context.AfterFunc(m.t.Context(), func() { _ = conn.Close() })
	go func() {
		for {
			_, from, err := conn.ReadFrom(make([]byte, 1))
			if err != nil {
				return
			}
			_, _ = conn.WriteTo([]byte(m.name), from)
		}
	}()
}

// greeting returns what a server of greet or greetUDP sends.
func (m *host) greeting(network string, to netip.AddrPort) (name string, err error) {
	var conn net.Conn
	m.ns.Do(m.t, func() error {
		conn, err = (&net.Dialer{Timeout: time.Second}).DialContext(m.t.Context(), network, to.String())
		return nil
	})
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if network == "udp" {
		_, _ = conn.Write([]byte{0})
	}
	buf := make([]byte, 16)
	n, err := conn.Read(buf)
	return string(buf[:n]), err
}

// exec runs a program on the host.
func (m *host) exec(name string, args ...string) (out []byte, err error) {
	if _, err := exec.LookPath(name); err != nil {
		netns.Skip(m.t, "the program "+name+" is missing")
	}
	m.ns.Do(m.t, func() error {
		out, err = exec.CommandContext(m.t.Context(), name, args...).CombinedOutput()
		return nil
	})
	return out, err
}

// expectPorts waits until a client reaches a server on all ports of the VIPs, and with ping.
func expectPorts(server, client *host) {
	server.t.Helper()
	for _, vip := range addresses {
		if vip.Is6() && strings.Contains(client.name, "Pod") {
			continue
		}
		for _, port := range []struct {
			what, network string
			number        uint16
		}{
			{"an external IP", "tcp", 80},
			{"a hostPort", "tcp", 81},
			{"a NodePort", "tcp", 30080},
			{"a NodePort", "udp", 30080},
			{"a process on all IPs", "tcp", 8080},
			{"a process on all IPs, in the range of NodePorts", "tcp", 30081},
			{"a process on the VIP", "tcp", 8443},
		} {
			netns.Eventually(server.t, func() error {
				got, err := client.greeting(port.network, netip.AddrPortFrom(vip, port.number))
				if got != server.name {
					return fmt.Errorf("%s to %s, %v: got %q, want %s: %w",
						client.name, vip, port, got, server.name, err)
				}
				return nil
			})
		}
		if out, err := client.exec("ping", "-c1", "-W5", vip.String()); err != nil {
			server.t.Errorf("%s: %v: %s", client.name, err, out)
		}
	}
}

// TestOtherPorts: what works at an IP on a NIC works at the VIP, and follows it.
func TestOtherPorts(t *testing.T) {
	t.Parallel()
	first, second, client := pair(newLAN(t))
	for _, node := range []*host{first, second} {
		node.ns.NFT(t, fmt.Sprintf(neighbours, node.name[1:]))
		node.greet(":8080")
		node.greet(":30081")
		node.greetUDP("192.0.2." + node.name[1:] + ":8080")
		node.greetUDP("[2001:db8::" + node.name[1:] + "]:8080")
		for _, vip := range addresses {
			node.greet(netip.AddrPortFrom(vip, 8443).String())
		}
	}
	for _, from := range []*host{client, first, first.pod(second)} {
		expectPorts(first, from)
		reaches(first, from) // no Service takes the port of the API server
	}
	for _, vip := range addresses {
		if out, err := first.exec("ip", "address"); err != nil || strings.Contains(string(out), vip.String()+"/") {
			t.Errorf("the kubelet can see the VIP %s (error: %v):\n%s", vip, err, out)
		}
	}

	first.unlisten()
	expectPorts(second, client)
	for _, vip := range addresses {
		netns.Eventually(t, func() error {
			if got, err := first.greeting("tcp", netip.AddrPortFrom(vip, 8443)); got != second.name {
				return fmt.Errorf("the previous owner reaches %q at %s: %w", got, vip, err)
			}
			return nil
		})
	}
}

// awaitKernel waits until a node has both local routes and both tables.
func (m *host) awaitKernel() {
	m.t.Helper()
	netns.Eventually(m.t, func() error {
		routes, _ := m.exec("ip", "route", "show", "table", "all", "type", "local")
		tables := m.ns.NFT(m.t, "list tables")
		if strings.Count(string(routes), "metric 18514") != 2 || strings.Count(tables, "herald") != 2 {
			return fmt.Errorf("%s has only:\n%s%s", m.name, routes, tables)
		}
		return nil
	})
}

// TestNoSecondOwner: a node whose process was killed still has its local routes when the VIP has moved.
func TestNoSecondOwner(t *testing.T) {
	t.Parallel()
	first, second, client := pair(newLAN(t))
	first.awaitKernel()
	_ = first.cmd.Process.Kill()
	first.lan.ns.Down(t, first.name)
	reaches(second, client)
	first.lan.ns.Up(t, first.name)
	netns.Eventually(t, func() error {
		_, err := client.exec("ping", "-c1", "-W1", "192.0.2.11")
		return err
	})

	vip := addresses[0]
	want := second.ns.Link(t, "eth0").Attrs().HardwareAddr.String()
	client.ns.AddAddr(t, "eth0", netip.MustParsePrefix("192.0.2.102/24"))
	first.ns.Do(t, func() error { // it must send an ARP request for a packet from the VIP
		dialer := net.Dialer{LocalAddr: &net.UDPAddr{IP: vip.AsSlice()}}
		conn, err := dialer.DialContext(t.Context(), "udp", "192.0.2.102:9")
		if err != nil {
			return err
		}
		_, err = conn.Write([]byte{0})
		return errors.Join(err, conn.Close())
	})
	netns.Eventually(t, func() error {
		if first.ns.Neighbor(t, "eth0", netip.MustParseAddr("192.0.2.102")) == nil {
			return errors.New("the client has not answered ARP")
		}
		return nil
	})
	if got := client.ns.Neighbor(t, "eth0", vip).String(); got != want {
		t.Errorf("after an ARP request of the previous owner, the client has %s, want %s", got, want)
	}

	out, _ := client.exec("arping", "-b", "-c2", "-w2", "-I", "eth0", vip.String())
	stale := first.ns.Link(t, "eth0").Attrs().HardwareAddr.String()
	if text := strings.ToLower(string(out)); !strings.Contains(text, want) || strings.Contains(text, stale) {
		t.Errorf("want a reply from %s only:\n%s", want, out)
	}
}

// TestRestoresImmediately checks that the rules and routes are restored without waiting for a tick: there is none.
func TestRestoresImmediately(t *testing.T) {
	t.Parallel()
	netns.RequirePacketRewriting(t)
	node := &host{lan: &lan{t: t}, name: "the node", ns: netns.Host(t)}
	netns.Veth(t, node.ns, "eth0", netns.New(t), "eth0")
	var translations []controlplane.Translation
	for i, own := range []netip.Prefix{netip.MustParsePrefix("192.0.2.11/24"), netip.MustParsePrefix("2001:db8::11/64")} {
		node.ns.AddAddr(t, "eth0", own)
		translations = append(translations, controlplane.Translation{
			From:      addresses[i],
			To:        own.Addr(),
			APIPort:   controlplane.DefaultAPIPort,
			NodePorts: controlplane.DefaultNodePorts(),
			Interface: "eth0",
			Local:     controlplane.ToSelf,
		})
	}
	k := newKernel(probeKernel(addresses))
	var running sync.WaitGroup
	running.Go(func() { _ = k.run(t.Context(), nil, slog.Default()) })
	t.Cleanup(running.Wait)
	awaitWrite := func(cause string) {
		t.Helper()
		select {
		case state := <-k.reports:
			if err := errors.Join(state.RulesErr, state.RoutesErr); err != nil {
				t.Fatalf("after %s: %v", cause, err)
			}
		case <-time.After(netns.Timeout):
			t.Fatalf("nothing was written after %s", cause)
		}
		node.awaitKernel()
	}

	k.desired.Put(translations)
	awaitWrite("the start")
	for _, damage := range []string{
		"nft flush ruleset",
		"nft delete table arp herald",
		"ip link delete herald0",
		"ip route delete local 2001:db8::9 table local",
	} {
		words := strings.Fields(damage)
		if out, err := node.exec(words[0], words[1:]...); err != nil {
			t.Fatalf("%s: %v: %s", damage, err, out)
		}
		awaitWrite(damage)
	}
}
