// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// describeConflict returns a message that names this node, the other hosts that use a VIP, and the likely fix.
//
// If this node's own kernel answers for the VIP, as it does with IPVS and no strictARP, every node's kernel probably
// does. That cause is reported even if the conflicting MAC address is unknown, because it may belong to a node without
// a speaker.
func (n *Node) describeConflict(self model.NodeName, a *l2.VIPStatus, others []l2.Conflict) string {
	texts := make([]string, len(others))
	remedy := "find the host with that MAC address, or remove the address from the pool"
	for i, c := range others {
		texts[i] = fmt.Sprintf("%s (seen on %s)", c.MAC, c.Interface)
		if node, ok := n.NodesByMAC[c.MAC]; ok {
			texts[i] = announce.NodeText(node) + ", " + texts[i]
			remedy = "that node has the address on an interface, or another load balancer runs there, " +
				"or its speaker cannot be reached on the memberlist port or has a different key"
			if a.IP.Is4() && n.hasIPVS() {
				remedy += ", or its kube-proxy still lacks strictARP: true"
			}
		}
	}
	if holder := n.kernelAnswersFrom(a.IP, others); holder != "" {
		remedy = "the address is configured on interface " + holder + " of this node, so probably on every node: "
		if holder == model.IPVSInterface {
			remedy += "set strictARP: true in the kube-proxy configuration"
		} else {
			remedy += "remove it there"
		}
	}
	text := fmt.Sprintf("node %q does not announce %s, because another host is using it", self, a.IP)
	if len(a.Interfaces) > 0 {
		text = fmt.Sprintf("node %q announces %s, but another host answers for it too", self, a.IP)
	}
	return fmt.Sprintf("%s: %s; %s", text, strings.Join(texts, "; "), remedy)
}

// hasIPVS reports whether kube-proxy runs in IPVS mode on this node, or has done so.
func (n *Node) hasIPVS() bool {
	return slices.ContainsFunc(n.Interfaces, func(l netlink.Device) bool { return l.Name == model.IPVSInterface })
}

// kernelAnswersFrom returns the name of an interface of this node that has a VIP, if that makes the kernel answer for
// the VIP where one of the conflicts was seen. Otherwise it returns "". Linux answers ARP for the IPs of all its
// interfaces, unless arp_ignore forbids that. It answers NDP only on the interface that has the IP.
func (n *Node) kernelAnswersFrom(vip netip.Addr, conflicts []l2.Conflict) string {
	for _, holder := range n.Interfaces {
		hasVIP := slices.ContainsFunc(holder.Addrs, func(p netip.Prefix) bool { return p.Addr() == vip })
		answers := func(c l2.Conflict) bool {
			return c.Interface == holder.Name || (vip.Is4() && !n.Sysctls.Interfaces[c.Interface].StrictARP)
		}
		if hasVIP && slices.ContainsFunc(conflicts, answers) {
			return holder.Name
		}
	}
	return ""
}
