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

// conflict names the other stations that have an address, and this node, which heard
// them. It reports whether they may be nodes of this cluster, so that another address
// would be no better.
//
// An address that is also configured on an interface of this node is most likely on
// every node: kube-proxy in IPVS mode puts it there, and every kernel answers for it.
func (n *Node) conflict(self model.NodeName, a *l2.VIPState, others []l2.Conflict) (text string, ours bool) {
	texts := make([]string, len(others))
	remedy := "find the machine with that MAC address, or take the address out of the pool"
	for i, c := range others {
		texts[i] = fmt.Sprintf("%s (seen on %s)", c.MAC, c.Interface)
		if node, ok := n.NodesByMAC[c.MAC]; ok {
			ours = true
			texts[i] = announce.NodeText(node) + ", " + texts[i]
			remedy = "that node has the address on an interface (with kube-proxy in IPVS mode set strictARP: true, else remove it there), " +
				"or another load balancer runs there, or its speaker cannot be reached on the memberlist port or has another key"
		}
	}
	for _, l := range n.Links {
		if slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr() == a.IP }) {
			ours = true
			remedy = fmt.Sprintf("the address is configured on interface %s of this node, so probably on every node: "+
				"with kube-proxy in IPVS mode set strictARP: true, else remove it there", l.Name)
		}
	}
	text = fmt.Sprintf("node %q does not announce %s, because somebody else has it", self, a.IP)
	if len(a.Interfaces) > 0 {
		text = fmt.Sprintf("node %q announces %s, but somebody else answers for it too", self, a.IP)
	}
	return fmt.Sprintf("%s: %s; %s", text, strings.Join(texts, "; "), remedy), ours
}
