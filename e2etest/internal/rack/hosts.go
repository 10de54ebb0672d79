// SPDX-License-Identifier: Apache-2.0

//go:build linux

package rack

import (
	"fmt"
	"net/netip"

	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/lab"
)

// The last part of the IPs of hosts.
const (
	gatewayHost = 1
	switchHost  = 2
	vipHost     = 9
	firstNode   = 11
	firstClient = 101
)

// subnet is an IPv4 and an IPv6 prefix on one link. Both end with a byte that is zero.
type subnet struct{ v4, v6 netip.Prefix }

func parseSubnet(v4, v6 string) subnet {
	return subnet{v4: netip.MustParsePrefix(v4), v6: netip.MustParsePrefix(v6)}
}

func lanSubnet() subnet    { return parseSubnet("192.168.2.0/24", "fd00:2::/64") }
func secondSubnet() subnet { return parseSubnet(lab.SecondRange4, lab.SecondRange6) }

func (s subnet) prefixes() []netip.Prefix { return []netip.Prefix{s.v4, s.v6} }

// ips returns the IPs of the subnet that end with this byte, IPv4 first.
func (s subnet) ips(last int) []netip.Addr {
	v4 := s.v4.Addr().As4()
	v6 := s.v6.Addr().As16()
	v4[3] = byte(last)
	v6[15] = byte(last)
	return []netip.Addr{netip.AddrFrom4(v4), netip.AddrFrom16(v6)}
}

// host is a node, a client or the gateway. Its network namespace has its name.
type host struct {
	name string
	// last is the last byte of its IPs and MACs.
	last int
}

func gateway() host { return host{name: "gateway", last: gatewayHost} }

func numbered(name string, first, count int) []host {
	hosts := make([]host, count)
	for i := range hosts {
		hosts[i] = host{name: fmt.Sprint(name, i+1), last: first + i}
	}
	return hosts
}

// nicByte is the index of the byte in which the MACs of one host differ.
const nicByte = 4

// mac returns the MAC of the NIC with this index.
func (h host) mac(nic int) frames.MAC {
	return frames.MAC{0x02, 'L', 'A', 'B', byte(nic), byte(h.last)}
}

// FirstMAC returns the MAC of eth0 of the host that has this MAC. Some bonds use those of all their NICs.
func FirstMAC(mac frames.MAC) frames.MAC {
	mac[nicByte] = 0
	return mac
}

// pods returns the subnet for the Pods of a node.
func (h host) pods() subnet {
	n := h.last - firstNode + 1
	return parseSubnet(fmt.Sprintf("10.244.%d.0/24", n), fmt.Sprintf("fd00:244:0:%d::/64", n))
}

// PodName returns the name of the Pod with the server on a node. It has the second IP of the node's Pod CIDRs.
func PodName(node string) string { return "web-" + node }

func (h host) status() lab.HostStatus {
	return lab.HostStatus{Name: h.name, IPs: lanSubnet().ips(h.last), MAC: h.mac(0).String()}
}
