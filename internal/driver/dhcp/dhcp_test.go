// SPDX-License-Identifier: Apache-2.0

//go:build linux

package dhcp_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/dhcp"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

// lan has a node, and a server that gives out 192.168.2.50 and .51 for an hour, and lists its leases in a file.
type lan struct {
	node   *netns.NS
	leases string
}

func newLAN(t *testing.T, program string) lan {
	t.Helper()
	node := netns.New(t)
	server := netns.New(t)
	netns.Veth(t, node, "eth0", server, "eth0")
	return serve(t, node, server, program, "192.168.2.1/24")
}

// serve starts a DHCP server on eth0 of a host, which gets the address.
func serve(t *testing.T, node, server *netns.NS, program, address string, dnsmasqFlags ...string) lan {
	t.Helper()
	dir := t.TempDir()
	l := lan{node, filepath.Join(dir, "leases")}
	server.AddAddr(t, "eth0", netip.MustParsePrefix(address))
	switch path := router.Program(t, program); program {
	case "dnsmasq":
		router.Start(t, server, path, append(dnsmasqFlags, "--no-daemon", "--conf-file=/dev/null", "--port=0",
			"--no-ping", "--dhcp-range=192.168.2.50,192.168.2.51,255.255.255.0,1h", "--dhcp-leasefile="+l.leases)...)
	case "kea-dhcp4":
		config := `{"Dhcp4": {"interfaces-config": {"interfaces": ["eth0"],
				"service-sockets-max-retries": 1000, "service-sockets-retry-wait-time": 20},
			"lease-database": {"type": "memfile", "lfc-interval": 0, "name": %q}, "valid-lifetime": 3600,
			"subnet4": [{"id": 1, "subnet": "192.168.2.0/24", "pools": [{"pool": "192.168.2.50-192.168.2.51"}]}]}}`
		if err := os.WriteFile(dir+"/kea.json", fmt.Appendf(nil, config, l.leases), 0o600); err != nil {
			t.Fatal(err)
		}
		router.Start(t, server, "env", "KEA_PIDFILE_DIR="+dir, "KEA_LOCKFILE_DIR=none", "KEA_DHCP_DATA_DIR="+dir, path,
			"-c", dir+"/kea.json")
	}
	l.lists(t, "")
	return l
}

func (l lan) lists(t *testing.T, pattern string) {
	t.Helper()
	netns.Eventually(t, func() error {
		text, err := os.ReadFile(l.leases)
		if !regexp.MustCompile(pattern).Match(text) {
			return errors.Join(err, fmt.Errorf("the leases do not match %s:\n%s", pattern, text))
		}
		return err
	})
}

func (l lan) obtain(t *testing.T, had model.Lease, refusal string) (got model.Lease, err error) {
	t.Helper()
	l.node.Do(t, func() error {
		got, err = dhcp.Obtain(
			t.Context(),
			dhcp.Request{
				Interface:     "eth0",
				Hostname:      "web-shop",
				Lease:         had,
				RefusalReason: func(netip.Addr) string { return refusal },
			},
		)
		return nil
	})
	return got, err
}

func TestServers(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"dnsmasq", "kea-dhcp4"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			l := newLAN(t, program)
			a, first := l.obtain(t, model.Lease{MAC: "02:00:00:00:00:0a"}, "")
			l.lists(t, "02:00:00:00:00:0a.*web-shop")
			b, second := l.obtain(t, model.Lease{MAC: "02:00:00:00:00:0b"}, "")
			err := errors.Join(first, second)
			asConfigured := a.Until.Sub(a.Since).Hours() == 1 && a.Server.String() == "192.168.2.1"
			if err != nil || a.Address == b.Address || !asConfigured {
				t.Fatalf("got %+v and %+v: %v", a, b, err)
			}

			l.node.SetMAC(t, "eth0", [6]byte{2, 1, 1, 1, 1, 1}) // another node
			if again, err := l.obtain(t, a, ""); err != nil || again.Address != a.Address {
				t.Errorf("renewed as %+v: %v", again, err)
			}

			l.node.Do(t, func() error { return dhcp.Release("eth0", a) })
			if c, err := l.obtain(t, model.Lease{MAC: "02:00:00:00:00:0c"}, ""); err != nil || c.Address != a.Address {
				t.Errorf("after the release, the next client gets %+v: %v", c, err)
			}

			wrong := b
			wrong.Address = a.Address
			if again, err := l.obtain(t, wrong, ""); err != nil || again.Address != b.Address {
				t.Errorf("the server corrects the address to %+v: %v", again, err)
			}
		})
	}
}

// obtainsRenewsAndReleases goes through the life of a lease from the server with this IP.
func (l lan) obtainsRenewsAndReleases(t *testing.T, server string) {
	t.Helper()
	a, err := l.obtain(t, model.Lease{MAC: "02:00:00:00:00:0a"}, "")
	if err != nil || a.Server.String() != server {
		t.Fatalf("got %+v: %v", a, err)
	}
	if again, err := l.obtain(t, a, ""); err != nil || again.Address != a.Address {
		t.Fatalf("renewed as %+v: %v", again, err)
	}
	if _, err := l.obtain(t, model.Lease{MAC: "02:00:00:00:00:0b"}, ""); err != nil {
		t.Fatal(err)
	}
	l.node.Do(t, func() error { return dhcp.Release("eth0", a) })
	if c, err := l.obtain(t, model.Lease{MAC: "02:00:00:00:00:0c"}, ""); err != nil || c.Address != a.Address {
		t.Errorf("after the release, the next client gets %+v: %v", c, err)
	}
}

func TestServerOnTheNode(t *testing.T) {
	t.Parallel()
	for name, command := range map[string][]string{
		"dnsmasq":                  {"dnsmasq"},
		"dnsmasq bound to the NIC": {"dnsmasq", "--bind-interfaces", "--interface=eth0", "--except-interface=lo"},
		"Kea":                      {"kea-dhcp4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := netns.New(t)
			node.Up(t, "lo")
			netns.Veth(t, node, "eth0", netns.New(t), "eth0")
			l := serve(t, node, node, command[0], "192.168.2.11/24", command[1:]...)
			l.obtainsRenewsAndReleases(t, "192.168.2.11")
		})
	}
}

func TestServerBehindARelay(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"dnsmasq", "kea-dhcp4"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			node := netns.New(t)
			relay := netns.New(t)
			server := netns.New(t)
			netns.Veth(t, node, "eth0", relay, "lan")
			netns.Veth(t, relay, "uplink", server, "eth0")
			relay.AddAddr(t, "lan", netip.MustParsePrefix("192.168.2.1/24"))
			relay.AddAddr(t, "uplink", netip.MustParsePrefix("10.0.0.1/24"))
			router.Start(t, relay, router.Program(t, "dnsmasq"), "--no-daemon", "--conf-file=/dev/null", "--port=0",
				"--dhcp-relay=192.168.2.1,10.0.0.2")
			l := serve(t, node, server, program, "10.0.0.2/24")
			server.AddRoute(t, "eth0", netip.MustParsePrefix("192.168.2.0/24"), netip.MustParseAddr("10.0.0.1"))
			l.obtainsRenewsAndReleases(t, "10.0.0.2")
		})
	}
}

// The owner of a leased IP answers ping. That must not make a server that has lost its leases renumber the Service.
func TestServerHasLostItsLeases(t *testing.T) {
	t.Parallel()
	node := netns.New(t)
	server := netns.New(t)
	netns.Veth(t, node, "eth0", server, "eth0")
	server.AddAddr(t, "eth0", netip.MustParsePrefix("192.168.2.1/24"))
	node.AddAddr(t, "eth0", netip.MustParsePrefix("192.168.2.50/24")) // so that it answers ping
	l := lan{node, filepath.Join(t.TempDir(), "leases")}
	router.Start(t, server, router.Program(t, "dnsmasq"), "--no-daemon", "--conf-file=/dev/null", "--port=0",
		"--dhcp-range=192.168.2.50,192.168.2.51,1h", "--dhcp-leasefile="+l.leases)
	l.lists(t, "")
	had := model.Lease{
		MAC:     "02:00:00:00:00:0a",
		Address: netip.MustParseAddr("192.168.2.50"),
		Server:  netip.MustParseAddr("192.168.2.1"),
	}
	if got, err := l.obtain(t, had, ""); err != nil || got.Address != had.Address {
		t.Errorf("renewed as %+v: %v", got, err)
	}
}

func TestNoLease(t *testing.T) {
	t.Parallel()
	for program, want := range map[string]string{
		"dnsmasq": "the DHCP server 192.168.2.1 offers 192.168.2.5",
		"none":    "no DHCP server answers on eth0",
	} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			l := lan{node: netns.New(t)}
			netns.Veth(t, l.node, "eth0", l.node, "peer")
			if program != "none" {
				l = newLAN(t, program)
			}
			got, err := l.obtain(t, model.Lease{MAC: "02:00:00:00:00:0a"}, "a node has it")
			if !strings.Contains(fmt.Sprint(err), want) || got.Address.IsValid() {
				t.Errorf("got %+v and the error %v, want %q", got, err, want)
			}
		})
	}
}

// refusing is a server that refuses each request in the name of one address. If it is willing, it then grants it as
// 192.168.2.1. Of two real servers, either may answer first.
func refusing(t *testing.T, name string, willing bool) lan {
	t.Helper()
	l := lan{node: netns.New(t)}
	server := netns.New(t)
	netns.Veth(t, l.node, "eth0", server, "eth0")
	var conn net.PacketConn
	server.Do(t, func() (err error) {
		conn, err = nclient4.NewRawUDPConn("eth0", nclient4.ServerPort)
		return err
	})
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		for b := make([]byte, nclient4.MaxMessageSize); ; {
			n, _, err := conn.ReadFrom(b)
			m, bad := dhcpv4.FromBytes(b[:n])
			if err != nil || bad != nil {
				return
			}
			send := func(kind dhcpv4.MessageType, from string) {
				reply, _ := dhcpv4.NewReplyFromRequest(m, dhcpv4.WithMessageType(kind),
					dhcpv4.WithYourIP(net.ParseIP("192.168.2.50")), dhcpv4.WithLeaseTime(3600),
					dhcpv4.WithOption(dhcpv4.OptServerIdentifier(net.ParseIP(from))))
				_, _ = conn.WriteTo(reply.ToBytes(), &net.UDPAddr{IP: net.IPv4bcast, Port: nclient4.ClientPort})
			}
			grant := dhcpv4.MessageTypeOffer
			if m.MessageType() == dhcpv4.MessageTypeRequest {
				send(dhcpv4.MessageTypeNak, name)
				grant = dhcpv4.MessageTypeAck
			}
			if willing {
				send(grant, "192.168.2.1")
			}
		}
	}()
	return l
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	had, err := refusing(t, "192.168.2.2", true).obtain(t, model.Lease{MAC: "02:00:00:00:00:0a"}, "")
	if err != nil {
		t.Fatalf("another server refuses: %v", err)
	}
	got, err := refusing(t, "192.168.2.1", false).obtain(t, had, "")
	if got != had || !strings.Contains(fmt.Sprint(err), "192.168.2.1 refused 192.168.2.50") {
		t.Errorf("its own server refuses: got %+v and the error %v", got, err)
	}
}
