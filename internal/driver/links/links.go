// SPDX-License-Identifier: Apache-2.0

// Package links watches the network interfaces of this node, and their addresses, with netlink.
//
// After any message of the kernel it lists everything again, at most once per short interval. It does not use the content of
// the messages, and the kernel tells when it has dropped some, so a lost message does no harm.
package links

import (
	"net/netip"
	"os"

	"github.com/heraldlb/herald/internal/core/l2"
)

// Interface is a network interface.
type Interface struct {
	Name  string
	Index int
	MAC   l2.MAC // zero if it has no Ethernet address
	Up    bool   // set up by the administrator, and has carrier
	Addrs []netip.Prefix
	// Deprecated are those of Addrs whose preferred lifetime is over (RFC 4862 section 5.5.4).
	Deprecated []netip.Prefix
	// Gateway is the router of a default route on the link, of IPv4 if there is one; it is not valid if there is none.
	Gateway netip.Addr
	// NoARP means that the link takes no part in ARP and NDP: it is a port of a bridge or a bond, or has the flag NOARP.
	NoARP bool
	// Veth means that the link is one end of a veth pair, as those of Pods are.
	Veth bool
}

// StrictReversePath reports whether a link drops the IPv4 packets whose replies would leave by another link (RFC 3704 section 2.2).
func StrictReversePath(name string) bool {
	mode := func(link string) string {
		text, _ := os.ReadFile("/proc/sys/net/ipv4/conf/" + link + "/rp_filter") // the link may be gone
		return string(text)
	}
	return max(mode("all"), mode(name)) == "1\n"
}
