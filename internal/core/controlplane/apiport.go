// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// A data plane may drop all ports of a LoadBalancer IP that no Service uses, as Cilium does. If that IP is the
// control-plane VIP, this includes the API port. The owner's own connections are not affected, so the speakers on the
// backups check for it. See docs/decisions/0016-control-plane-address.md.

// blockedRounds is the number of consecutive rounds that must show a blocked API port.
const blockedRounds = 5

// PortCheck names the two addresses at which a backup reaches the owner's API server.
type PortCheck struct {
	VIP netip.AddrPort
	// Direct has the owner's own IP, in the family of the VIP.
	Direct netip.AddrPort
}

// PortResult is the result of a PortCheck.
type PortResult struct {
	// VIPAnswers means that a connection to the VIP was accepted or refused.
	VIPAnswers bool
	// DirectResponds rules out an outage of the API server. It also rules out the owner's firewall, which sees the same
	// destination for both addresses.
	DirectResponds bool
	// VIPAnswersPing rules out that the VIP leads nowhere, as with a stale neighbor entry after a failover.
	VIPAnswersPing bool
}

// PortChecks returns a check for each VIP that a Service shares. It returns none unless this node is a backup of
// exactly one reachable owner in L2 mode. s may be nil.
func (s *Status) PortChecks(cluster *model.Snapshot) []PortCheck {
	if s == nil || s.Nodes[0].Serving || len(s.Routers) > 0 {
		return nil
	}
	owners := slices.DeleteFunc(slices.Clone(s.Nodes), func(n Node) bool { return !n.Serving || n.Unreachable })
	if len(owners) != 1 {
		return nil
	}
	var checks []PortCheck
	for _, vip := range s.Addresses {
		sharesVIP := func(svc model.Service) bool { return slices.Contains(svc.ControlPlaneVIPs, vip) }
		direct := nodeIPInFamily(cluster.Nodes, owners[0].Addr, model.FamilyOf(vip))
		if direct.IsValid() && slices.ContainsFunc(cluster.Services, sharesVIP) {
			checks = append(checks, PortCheck{
				VIP:    netip.AddrPortFrom(vip, s.APIPort),
				Direct: netip.AddrPortFrom(direct, s.APIPort),
			})
		}
	}
	return checks
}

// nodeIPInFamily returns an IP in the given family of the node that owns ip, or the zero Addr.
func nodeIPInFamily(nodes []model.Node, ip netip.Addr, family model.Family) netip.Addr {
	inFamily := func(a netip.Addr) bool { return model.FamilyOf(a) == family }
	if inFamily(ip) {
		return ip
	}
	for _, node := range nodes {
		if i := slices.IndexFunc(node.Addresses, inFamily); i >= 0 && slices.Contains(node.Addresses, ip) {
			return node.Addresses[i]
		}
	}
	return netip.Addr{}
}

// PortMonitor concludes from rounds of checks whether the API port is blocked. The zero value is ready for use.
type PortMonitor struct {
	// failures counts consecutive rounds. A new owner means a new key, so a failover restarts the count.
	failures map[PortCheck]int
}

// Observe takes all results of one round, and reports whether the API port of a VIP is blocked.
func (m *PortMonitor) Observe(round map[PortCheck]PortResult) (blocked bool) {
	failures := map[PortCheck]int{}
	for check, result := range round { // the result does not depend on the order
		if !result.VIPAnswers && result.DirectResponds && result.VIPAnswersPing {
			failures[check] = m.failures[check] + 1
			blocked = blocked || failures[check] >= blockedRounds
		}
	}
	m.failures = failures
	return blocked
}
