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

// Free checks that neither a node nor another host uses an IP of the range. replies is the outcome of the probes.
func (r Reports) Free(ips model.Range, probes []netip.Addr, replies map[netip.Addr]string) Result {
	users := map[netip.Addr]string{}
	maps.Copy(users, replies)
	for _, node := range slices.Sorted(maps.Keys(r)) {
		for _, address := range r[node].Addresses {
			if ips.Contains(address.Addr()) {
				users[address.Addr()] = "node " + node
			}
		}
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
