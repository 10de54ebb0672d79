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

// problems are the conditions that keep a node from serving. Each text is for people, and empty while all is well.
type problems struct {
	// conflict is set while another host answers ARP or NDP for the VIP.
	conflict string
	// vipOnInterface is set while other software has the VIP on an interface of this node. No probe would find that.
	vipOnInterface string
	// rulesError is set while the nftables rules cannot be written.
	rulesError string
	// routesError is set while the local routes cannot be set. The node serves all the same: the API port needs none.
	routesError string
	// servingRoutesError is the routesError from when the node last served, or else from its start. Only a serving node
	// has local routes, so without it the VIP would go round for ever among nodes that all have the fault.
	servingRoutesError string
	// routesLastGood is the last time at which servingRoutesError was empty.
	routesLastGood time.Time
	// credentials is the last ProbeResult.CredentialsProblem. The node serves all the same.
	credentials string
	// noResets is set if the kernel cannot reset stale connections. The node serves all the same.
	noResets string

	// missingIPs are those of Attachment.Own that the interface has lost.
	missingIPs []netip.Prefix
	// engine tells which nodes and API servers the failover engine cannot reach.
	engine election.Status

	// Foreign nodes share a VIP with this one, but have another key or further VIPs. They may have been there first,
	// and must be left alone also while their owner restarts. Anybody can pose as one, so they count only until a node
	// with the right key has served.
	foreignOwner     netip.Addr // a foreign node that has served
	lastForeignHello time.Time  // from any foreign node
	groupHasServed   bool       // this node or a peer has served since this process started
}

// Unsupported has, for each feature that a node can serve without, why its kernel does not support it, or nil.
type Unsupported struct {
	// LocalReset resets the connections of the node's own processes when the VIP comes or goes.
	LocalReset error
	// ClientReset records the clients of the API server, which get tickle ACKs after a failover (rule 4).
	ClientReset error
	// LocalRoutes make the VIP a local address (rule 3).
	LocalRoutes error
}

// problems returns those with which a node starts.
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

// SetL2 gives the state of the ARP and NDP responder: whether it answers for the VIP, and any conflict.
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

// SetInterfaces gives the network interfaces of this node.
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

// SetEngineStatus gives the status of the failover engine.
func (m *Machine) SetEngineStatus(status election.Status) { m.problems.engine = status }

// KernelState is the result of one attempt to give the kernel Work.Rules.
type KernelState struct {
	// Connections are the open connections to the API port of the VIPs that pass this node.
	Connections []model.Connection
	// RulesErr says why the translations could not be written, and RoutesErr why the local routes could not.
	RulesErr, RoutesErr error
	// Serving means that the attempt was for the rules of a serving node, which include local routes.
	Serving bool
}

// SetKernel gives the state of the kernel.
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

// receiveForeign takes a hello that has another key or other VIPs.
func (m *Machine) receiveForeign(now time.Time, hello *Hello) {
	if m.cfg.usesBGP() || !slices.ContainsFunc(hello.Addresses, m.isVIP) {
		return
	}
	m.problems.lastForeignHello = now
	if hello.Serving {
		m.problems.foreignOwner = hello.Addr
	}
}

// applyProblems derives this node's Problem and Ineligible from the problems, and caps its health.
func (m *Machine) applyProblems(now time.Time, reachable []*peer) {
	p := &m.problems
	foreign := m.checkForeignOwner(now, reachable)

	// Without its first IP, the node reaches no other node, so it cannot switch over. Without the second one, it is
	// still better than nothing.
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
func (m *Machine) checkLocalRoutes(now time.Time) (problem string) {
	p := &m.problems
	if p.servingRoutesError == "" {
		p.routesLastGood = now
	}
	m.self.NoLocalRoutes = now.Sub(p.routesLastGood) >= localRoutesTimeout
	if m.self.NoLocalRoutes && !m.self.Serving {
		return "other nodes are preferred until speaker vip restarts, because on this one " + p.servingRoutesError
	}
	return p.routesError
}

// checkForeignOwner describes the foreign node that has the VIP, if there is one that still counts.
func (m *Machine) checkForeignOwner(now time.Time, reachable []*peer) (problem string) {
	p := &m.problems
	if m.self.Serving || slices.ContainsFunc(reachable, isServing) {
		p.groupHasServed = true
	}
	// A node without an API server has nothing to offer in the place of the foreign nodes, so it goes on waiting.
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

// checkBlockedPeers describes a peer that a firewall hides from the failover engine, if there is one. The VIP would
// not follow the health of the two nodes.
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

// checkBlockedAPIServers describes a peer whose API server responds on its own node, but not to this one, if there is
// one. The VIP does not move for that, because the firewall may as well be on this node.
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
