// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// problems records the faults that prevent or impair serving the VIP. Each string is a message for users, and is empty
// if there is no such fault.
type problems struct {
	// conflict is set while another host answers ARP or NDP for the VIP.
	conflict string
	// vipOnInterface is set while another program, such as keepalived, has the VIP configured on one of this node's
	// interfaces. ARP and NDP probes cannot detect that, because they only find other hosts.
	vipOnInterface string
	// rulesError is set while the nftables rules cannot be written.
	rulesError string
	// routesError is set while the local routes cannot be added. The node still serves, because the API port works
	// without them.
	routesError string
	// servingRoutesError is the routesError from when the node last served, or the result of the startup check if it
	// has not served yet. It must be remembered, because only a serving node adds local routes: routesError clears as
	// soon as the VIP leaves. If all nodes had the fault, they would otherwise pass the VIP around forever.
	servingRoutesError string
	// routesLastGood is the last time at which servingRoutesError was empty.
	routesLastGood time.Time
	// credentials is the last ProbeResult.CredentialsProblem. It does not prevent serving.
	credentials string
	// noResets is set if the kernel cannot reset stale connections. It does not prevent serving.
	noResets string

	// missingIPs are those of Attachment.Own that the interface has lost.
	missingIPs []netip.Prefix
	// engine tells which nodes and API servers the failover engine (package election) cannot reach.
	engine election.Status

	// A foreign node is configured with one of this node's VIPs, but with a different key or list of VIPs. For example,
	// a new node with the wrong key sees the existing control plane as foreign. It must not take the VIP, even while
	// the foreign owner restarts. However, anyone can forge a foreign hello, so they are ignored once this node or one
	// of its peers has served.
	foreignOwner     netip.Addr // a foreign node that has served
	lastForeignHello time.Time  // from any foreign node
	groupHasServed   bool       // this node or a peer has served since this process started
}

// Unsupported lists the optional kernel features. Each field is the reason why the feature is unavailable, or nil if it
// works. A node can serve the VIP without any of them.
type Unsupported struct {
	// LocalReset resets the connections of the node's own processes when the VIP comes or goes.
	LocalReset error
	// ClientReset records the clients of the API server, which get tickle ACKs after a failover (rule 4).
	ClientReset error
	// LocalRoutes make the VIP a local address (rule 3).
	LocalRoutes error
}

// problems returns the node's initial problems.
func (u Unsupported) problems() problems {
	var noResets []string
	if u.LocalReset != nil {
		noResets = append(noResets, "local connections are not reset when the VIP moves: "+u.LocalReset.Error())
	}
	if u.ClientReset != nil {
		noResets = append(noResets, "clients are not reset when this node fails: "+u.ClientReset.Error())
	}
	return problems{noResets: strings.Join(noResets, "; "), servingRoutesError: describeRoutesError(u.LocalRoutes)}
}

// describeRoutesError says what a failure of the local routes means. It returns "" for nil.
func describeRoutesError(err error) string {
	if err == nil {
		return ""
	}
	return "hostPorts and host processes are not reachable at the VIP: " + err.Error()
}

// SetL2 records the state of the ARP and NDP responder: whether it answers for the VIP, and any conflict.
func (m *Machine) SetL2(state l2.State) {
	m.self.Serving = slices.ContainsFunc(state.Addresses, func(v l2.VIPState) bool { return len(v.Interfaces) > 0 })
	m.problems.conflict = ""
	if len(state.Conflicts) > 0 {
		c := state.Conflicts[0]
		m.problems.conflict = fmt.Sprintf("another host (%s) answers for %s on %s. If it is a node with kube-vip or "+
			"keepalived, stop that; if it is a node with Herald, open ports %d and %d; "+
			"otherwise use a different address",
			c.MAC, c.Address, c.Interface, m.cfg.Port, m.cfg.HelloPort())
	}
}

// SetInterfaces records this node's network interfaces.
func (m *Machine) SetInterfaces(interfaces []CandidateNIC) {
	m.problems.missingIPs = m.attachment.missing(interfaces)
	m.problems.vipOnInterface = ""
	for _, iface := range interfaces {
		if iface.Name == m.attachment.Interface {
			m.mac = iface.MAC
			m.recoveryTime = iface.RecoveryTime
		}
		i := slices.IndexFunc(iface.Addrs, func(p netip.Prefix) bool { return m.isVIP(p.Addr()) })
		// A VIP that kube-proxy has put on its interface does not mean that another program serves it.
		if i >= 0 && !m.cfg.usesBGP() && iface.Name != model.IPVSInterface {
			m.problems.vipOnInterface = fmt.Sprintf(
				"%s is on interface %s of this node: stop kube-vip or keepalived, on this node last",
				iface.Addrs[i].Addr(), iface.Name)
		}
	}
}

// SetEngineStatus records the status of the failover engine.
func (m *Machine) SetEngineStatus(status election.Status) { m.problems.engine = status }

// KernelState is the result of one attempt to program Work.Rules into the kernel.
type KernelState struct {
	// Connections are the open connections to the API port of the VIPs that pass this node.
	Connections []model.Connection
	// RulesErr says why the translations could not be written, and RoutesErr why the local routes could not.
	RulesErr, RoutesErr error
	// Serving means that the attempt was for the rules of a serving node, which include local routes.
	Serving bool
}

// SetKernel records the result of programming the kernel.
func (m *Machine) SetKernel(state KernelState) {
	m.resets.tracker.SetLocal(state.Connections)
	m.problems.rulesError = ""
	if state.RulesErr != nil {
		m.problems.rulesError = state.RulesErr.Error()
	}
	m.problems.routesError = describeRoutesError(state.RoutesErr)
	if state.Serving {
		m.problems.servingRoutesError = m.problems.routesError
	}
}

func (m *Machine) isVIP(ip netip.Addr) bool { return slices.Contains(m.vips, ip) }

// receiveForeign handles a hello from a node with a different key or a different list of VIPs.
func (m *Machine) receiveForeign(now time.Time, hello *Hello) {
	if m.cfg.usesBGP() || !slices.ContainsFunc(hello.Addresses, m.isVIP) {
		return
	}
	m.problems.lastForeignHello = now
	if hello.Serving {
		m.problems.foreignOwner = hello.Addr
	}
}

// applyProblems derives this node's Problem and Ineligible from the problems, and caps its health. An Ineligible node
// is left out of the election, whereas one with capped health only ranks lower.
func (m *Machine) applyProblems(now time.Time, reachable []*peer) {
	p := &m.problems
	foreign := m.checkForeignOwner(now, reachable)

	// Nodes communicate over their first IP, so a node that loses it is isolated. A dual-stack node that loses only its
	// second IP can still serve one family, and remains a last resort.
	isolated := slices.Contains(p.missingIPs, m.attachment.Own[0])
	var missing string
	maxHealth := Ready
	if len(p.missingIPs) > 0 {
		missing = fmt.Sprintf("interface %s no longer has its own addresses %v", m.attachment.Interface, p.missingIPs)
		maxHealth = NotResponding
	}
	if p.rulesError != "" || isolated {
		maxHealth = NotListening
	}
	m.self.Best = min(m.self.Best, maxHealth)
	m.self.Worst = min(m.self.Worst, maxHealth)

	blocked := m.checkBlockedPeers(now)
	blockedAPI := m.checkBlockedAPIServers(now)
	routes := m.checkLocalRoutes(now)
	m.self.Problem = cmp.Or(p.rulesError, missing, p.vipOnInterface, foreign, p.conflict,
		blockedAPI, blocked, routes, p.credentials, p.noResets)
	vipInUse := p.vipOnInterface != "" || foreign != ""
	m.self.Ineligible = isolated || (vipInUse && !m.self.Serving)
}

// checkLocalRoutes sets NoLocalRoutes if they have failed for localRoutesTimeout, and describes any failure.
// NoLocalRoutes ranks the node below others that are equally healthy.
func (m *Machine) checkLocalRoutes(now time.Time) (problem string) {
	p := &m.problems
	if p.servingRoutesError == "" {
		p.routesLastGood = now
	}
	m.self.NoLocalRoutes = now.Sub(p.routesLastGood) >= localRoutesTimeout
	if m.self.NoLocalRoutes && !m.self.Serving {
		return "other nodes are preferred until speaker vip restarts, because this node has a routing error: " +
			p.servingRoutesError
	}
	return p.routesError
}

// checkForeignOwner returns a message if this node must leave the VIP to a foreign node.
func (m *Machine) checkForeignOwner(now time.Time, reachable []*peer) (problem string) {
	p := &m.problems
	if m.self.Serving || slices.ContainsFunc(reachable, isServing) {
		p.groupHasServed = true
	}
	// Only replace foreign nodes that have gone silent if this node has an API server to offer.
	mayReplace := now.Sub(p.lastForeignHello) >= 2*DeadInterval && m.self.Best > NotListening
	if p.groupHasServed || mayReplace {
		p.foreignOwner = netip.Addr{}
	}
	if !p.foreignOwner.IsValid() {
		return ""
	}
	return fmt.Sprintf("node %s serves the address with a different key or address list: copy its %s, "+
		"and use the same --address", p.foreignOwner, m.cfg.KeyFile)
}

// checkBlockedPeers returns a message if a peer's hellos arrive but the failover engine cannot reach it, which suggests
// a firewall. In that state, the VIP cannot move to the healthier of the two nodes.
func (m *Machine) checkBlockedPeers(now time.Time) (problem string) {
	for _, p := range m.sortedPeers() {
		if p.Unreachable || !slices.Contains(m.problems.engine.Unreachable, p.id) {
			p.blockedSince = time.Time{}
			continue
		}
		if p.blockedSince.IsZero() {
			p.blockedSince = now
		}
		if now.Sub(p.blockedSince) >= blockedPortDelay {
			problem = fmt.Sprintf(
				"node %s is reachable on port %d, but not on port %d: open that port for TCP and UDP",
				p.Addr, m.cfg.HelloPort(), m.cfg.Port)
		}
	}
	return problem
}

// checkBlockedAPIServers returns a message if a peer reports a working API server that this node cannot reach. This
// does not move the VIP, because the firewall could just as well be on this node.
func (m *Machine) checkBlockedAPIServers(now time.Time) (problem string) {
	for _, p := range m.sortedPeers() {
		if p.Unreachable || p.Worst < Responding {
			p.lastAPIFailure = now
		}
		respondsLocally := now.Sub(p.lastAPIFailure) >= blockedAPIDelay
		if respondsLocally && slices.Contains(m.problems.engine.ChecksBlocked, p.id) {
			problem = fmt.Sprintf("the API server on node %s responds locally, but is unreachable from this node: "+
				"open TCP port %d in the firewall", p.Addr, m.cfg.APIPort)
		}
	}
	return problem
}
