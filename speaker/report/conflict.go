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
)

// describeConflict returns a message that names the other hosts that use a VIP, this node, and the likely fix.
// inCluster means that those hosts may be nodes of this cluster, so that another IP would have the same conflict.
//
// A VIP that is also configured on an interface of this node is most likely on every node: kube-proxy in IPVS mode puts
// it there, and every kernel answers ARP for it.
func (n *Node) describeConflict(
	self model.NodeName, a *l2.VIPState, others []l2.Conflict,
) (text string, inCluster bool) {
	texts := make([]string, len(others))
	remedy := "find the host with that MAC address, or take the address out of the pool"
	for i, c := range others {
		texts[i] = fmt.Sprintf("%s (seen on %s)", c.MAC, c.Interface)
		if node, ok := n.NodesByMAC[c.MAC]; ok {
			inCluster = true
			texts[i] = announce.NodeText(node) + ", " + texts[i]
			remedy = "that node has the address on an interface " +
				"(with kube-proxy in IPVS mode set strictARP: true, else remove it there), " +
				"or another load balancer runs there, " +
				"or its speaker cannot be reached on the memberlist port or has another key"
		}
	}
	for _, l := range n.Interfaces {
		if slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr() == a.IP }) {
			inCluster = true
			remedy = fmt.Sprintf("the address is configured on interface %s of this node, so probably on every node: "+
				"with kube-proxy in IPVS mode set strictARP: true, else remove it there", l.Name)
		}
	}
	text = fmt.Sprintf("node %q does not announce %s, because somebody else has it", self, a.IP)
	if len(a.Interfaces) > 0 {
		text = fmt.Sprintf("node %q announces %s, but somebody else answers for it too", self, a.IP)
	}
	return fmt.Sprintf("%s: %s; %s", text, strings.Join(texts, "; "), remedy), inCluster
}
