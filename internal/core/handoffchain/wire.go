// SPDX-License-Identifier: Apache-2.0

package handoffchain

import (
	"net/netip"
	"strings"
)

// On the wire, a Membership is the opaque extension of a node's gossiped record: the byte wireFormat, and then Addr and
// the bounds of VIPs, each as one byte with its length followed by the IP. The bounds are ascending IPs that
// alternately begin and end a range; see VIPSet.
const wireFormat = "\x01"

// Encode returns the wire form of a Membership. It is empty unless the node has its handoff rules installed
// (Forwarding).
func (m Membership) Encode() string {
	if !m.Forwarding {
		return ""
	}
	data := []byte(wireFormat)
	for _, ip := range append([]netip.Addr{m.Addr}, m.VIPs...) {
		data = append(data, byte(ip.BitLen()/8))
		data = append(data, ip.AsSlice()...)
	}
	return string(data)
}

// Decode is the inverse of Encode. It returns the zero Membership for anything that it does not understand.
func Decode(data string) Membership {
	rest, known := strings.CutPrefix(data, wireFormat)
	if !known || rest == "" {
		return Membership{}
	}
	var ips []netip.Addr
	for rest != "" {
		end := 1 + int(rest[0])
		if end > len(rest) {
			return Membership{}
		}
		ip, ok := netip.AddrFromSlice([]byte(rest[1:end]))
		if !ok {
			return Membership{}
		}
		ips = append(ips, ip)
		rest = rest[end:]
	}
	m := Membership{Forwarding: true, Addr: ips[0], VIPs: ips[1:]}
	if !m.VIPs.Valid() {
		return Membership{}
	}
	return m
}
