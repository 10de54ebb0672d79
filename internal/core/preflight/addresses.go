// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// maxProbes limits the IPs of a range that are probed. Probes are paced for switches that rate-limit ARP, and the
// speaker checks each IP again before it announces it.
const maxProbes = 64

// Attached returns the sorted names of the nodes that have a subnet containing the whole range.
func (r Reports) Attached(ips model.Range) []string {
	contains := func(subnet netip.Prefix) bool { return subnet.Contains(ips.From) && subnet.Contains(ips.To) }
	return r.nodesWhere(func(n Report) bool { return slices.ContainsFunc(n.Addresses, contains) })
}

// Subnet checks that clients can find a range with ARP or NDP.
func (r Reports) Subnet(ips model.Range) Result {
	if nodes := r.Attached(ips); len(nodes) > 0 {
		return Pass("%s is in a subnet of %s", ips, List(nodes))
	}
	// The subnet that most nodes share is the LAN. The others are likely Pod networks.
	nodeCount := map[string]int{}
	for _, n := range r {
		for _, address := range n.Addresses {
			if !address.IsSingleIP() {
				nodeCount[address.Masked().String()]++
			}
		}
	}
	subnets := slices.Sorted(maps.Keys(nodeCount))
	slices.SortStableFunc(subnets, func(a, b string) int { return nodeCount[b] - nodeCount[a] })
	return Result{
		Severity: Failure,
		Message:  fmt.Sprintf("%s is outside the nodes' subnets (%s)", ips, List(subnets)),
		Fix:      "Choose IPs from the nodes' LAN. Ignore this check for a network in which the nodes have no IP.",
	}
}

// ToProbe returns the first IPs of a range, except for those that Services already have.
func ToProbe(ips model.Range, assigned map[netip.Addr]bool) (probes []netip.Addr) {
	for ip := ips.From; ips.Contains(ip) && len(probes) < maxProbes; ip = ip.Next() {
		if !assigned[ip] {
			probes = append(probes, ip)
		}
	}
	return probes
}

// Reply is an ARP reply or a neighbor advertisement.
type Reply struct {
	IP  netip.Addr
	MAC string
	// Override is NDP's flag of that name, which a proxy does not set. ARP has no such flag.
	Override bool
}

// Probed is the outcome of probing IPs.
type Probed struct {
	// Hosts maps each IP that is in use to a MAC address that replied.
	Hosts map[netip.Addr]string `json:"hosts,omitempty"`
	// Proxied is true if the gateway replied as a proxy.
	Proxied bool `json:"proxied,omitempty"`
}

// Add records a reply. gateway contains the default gateway's replies for its own IP. A reply from the same MAC address
// for another IP counts as proxy ARP or NDP rather than as a host, unless it has the Override flag.
func (p *Probed) Add(reply Reply, gateway []Reply) {
	isProxy := func(own Reply) bool { return own.MAC == reply.MAC && own.IP != reply.IP }
	if !reply.Override && slices.ContainsFunc(gateway, isProxy) {
		p.Proxied = true
		return
	}
	if p.Hosts == nil {
		p.Hosts = map[netip.Addr]string{}
	}
	p.Hosts[reply.IP] = reply.MAC
}

// Free checks that neither a node nor another host uses an IP of the range.
func (r Reports) Free(ips model.Range, probes []netip.Addr, found Probed) Result {
	users := map[netip.Addr]string{}
	maps.Copy(users, found.Hosts)
	for _, node := range slices.Sorted(maps.Keys(r)) {
		for _, address := range r[node].Addresses {
			if ips.Contains(address.Addr()) {
				users[address.Addr()] = "node " + node
			}
		}
	}
	if len(users) == 0 && found.Proxied {
		return Pass("only the gateway replied in %s (IPs probed: %d)\n"+
			"Herald treats this as proxy ARP or NDP. Make sure that the gateway does not use these IPs itself.",
			ips, len(probes))
	}
	if len(users) == 0 {
		return Pass("no host replied in %s (IPs probed: %d)", ips, len(probes))
	}
	var used []string
	for _, ip := range slices.SortedFunc(maps.Keys(users), netip.Addr.Compare) {
		used = append(used, fmt.Sprintf("%s (%s)", ip, users[ip]))
	}
	return Result{
		Severity: Failure,
		Message:  "already in use: " + List(used),
		Fix:      "Choose unused IPs outside your DHCP server's range.",
	}
}
