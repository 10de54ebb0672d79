// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"net/netip"
	"time"
)

// A router with proxy ARP (RFC 1027) or proxy NDP (RFC 4861 section 7.2.8) answers for IPs that it does not use, so its
// replies are not conflicts. The Machine recognises the router as the host that also answers for the gateway's IP. A
// host "claims" an IP by sending an ARP or NDP packet that maps the IP to its MAC address; see Packet.Claim.

// router is the gateway of one interface.
type router struct {
	ip  netip.Addr
	mac MAC // zero until a host has claimed ip
	// askedAt is when a host was last asked whether it has ip.
	askedAt time.Time
}

// setRouters takes Desired.Gateways. It keeps what is known about the gateways that stay.
func (m *Machine) setRouters(gateways map[int]netip.Addr) {
	routers := make(map[int]*router, len(gateways))
	for index, ip := range gateways { // in any order
		r := m.routers[index]
		if r == nil || r.ip != ip {
			r = &router{ip: ip}
		}
		routers[index] = r
	}
	m.routers = routers
}

// learnRouter records the gateway's MAC if the packet reveals it. Earlier claims from that MAC are then assumed to be
// proxy replies, so they are dropped, and the VIPs that they blocked are probed again.
func (m *Machine) learnRouter(now time.Time, in *Packet) {
	ip, mac := in.Claim()
	r := m.routers[in.Interface]
	if r == nil || r.ip != ip {
		return
	}
	if r.mac == mac || !m.isRemote(mac) {
		return
	}
	r.mac = mac
	for t := range m.activeTargets {
		if t.Interface.Index != in.Interface || t.rival.mac != mac {
			continue
		}
		m.dropClaim(t)
		m.resumeProbing(now, t.IP)
	}
}

// resumeProbing ends the backoff of a contested VIP on all interfaces.
func (m *Machine) resumeProbing(now time.Time, ip netip.Addr) {
	for t := range m.targetsOf(ip) {
		if t.state == contested {
			m.startProbing(now, t)
		}
	}
}

// mayBeProxied reports whether a packet is of the kind that a proxy sends. A proxy announces nothing, and does not set
// the Override flag of NDP. ARP has no such flag.
func (p *Packet) mayBeProxied() bool { return p.isReply() && !p.Override }

// isProxyReply reports whether a packet is a reply of the gateway for an IP that is not known to be its own.
func (m *Machine) isProxyReply(in *Packet) bool {
	ip, mac := in.Claim()
	r := m.routers[in.Interface]
	fromRouter := r != nil && r.mac == mac
	return fromRouter && ip != r.ip && in.mayBeProxied()
}

// askForRouter returns a request that finds out whether the host that has claimed the VIP of a target is the gateway.
// Only that host receives it. Each interface sends at most one per Config.Recheck, the interval between conflict
// checks, and it counts against the rate limit for announcements. Other nodes of the cluster are not asked.
func (m *Machine) askForRouter(now time.Time, t *target, in *Packet) (Packet, bool) {
	_, mac := in.Claim()
	r := m.routers[in.Interface]
	if r == nil || r.mac == mac || now.Sub(r.askedAt) < m.cfg.Recheck {
		return Packet{}, false
	}
	contests := t.rival.mac == mac && !m.isPeer(mac)
	if !contests || !in.mayBeProxied() || !m.allows(now, r.ip, 1, urgentPriority) {
		return Packet{}, false
	}
	m.budgetFor(r.ip).announcements.add(now, 1)
	r.askedAt = now
	return NewRequest(t.Interface, netip.Addr{}, r.ip, mac), true
}
