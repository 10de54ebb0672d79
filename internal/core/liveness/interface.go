// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/pace"
)

const (
	// maxSilentRounds is the number of unanswered rounds of probes after which an interface is silent. It is below
	// maxMisses, so a node knows that it is isolated before its peers consider it failed.
	maxSilentRounds = 4
	// maxReferencePeers is the number of other nodes that one round probes.
	maxReferencePeers = 4
	// gatewayRediscoveryRounds is after how many unanswered rounds the gateway is probed by broadcast again.
	gatewayRediscoveryRounds = 10
	// unmonitoredAfterProbes is the number of unanswered probes to a running peer after which an interface on which no
	// node has ever answered is reported.
	unmonitoredAfterProbes = 5
)

// nicState is a NIC of this node, with what shows whether it works (docs/development/protocol.md, section 4.4).
type nicState struct {
	MonitoredNIC

	// gateway is the router as a reference host, whose replies show that the NIC works. Its MAC address is zero until
	// it has answered.
	gateway target
	// lastGatewayDiscovery is when the gateway was last probed by broadcast while its MAC address was unknown.
	lastGatewayDiscovery time.Time
	// client is the last host whose request arrived while the interface was silent. It is a reference host of last
	// resort; its MAC address is zero if there is none.
	client target

	// lastReply is when any host last answered on the interface.
	lastReply time.Time
	// peerAnswered means that another node has answered at some time, so probes between nodes are not filtered.
	peerAnswered bool
	// unmonitored means that no node has ever answered on the interface, although some should have.
	unmonitored bool
	// lastRound is when the reference hosts were last probed.
	lastRound time.Time
	// silentRounds is the number of rounds of probes to the reference hosts since the last reply.
	silentRounds int
	// silent means that the reference hosts have stopped answering, for longer than a bond needs to recover.
	silent bool
}

// everAnswered reports whether any host has ever answered on the interface.
func (nic *nicState) everAnswered() bool { return !nic.lastReply.IsZero() }

// forgetReplies makes the interface one on which no host has ever answered.
func (nic *nicState) forgetReplies() { nic.lastReply = time.Time{} }

// onReply records that some host has answered.
func (nic *nicState) onReply(now time.Time, sender target) {
	nic.lastReply = now
	nic.silentRounds = 0
	nic.silent = false
	if sender.addr == nic.gateway.addr {
		nic.gateway = sender
	}
}

// onPeerReply records that another node has answered, which is a better reference host than a client.
func (nic *nicState) onPeerReply() {
	nic.peerAnswered = true
	nic.unmonitored = false
	nic.client = target{}
}

// onRequest makes the sender of a request a reference host if the interface is silent. The request itself proves
// nothing: packets may pass in one direction only.
func (nic *nicState) onRequest(sender target) {
	if nic.silent && !sender.addr.IsUnspecified() {
		nic.client = sender
	}
}

// nicSet sends probes on the NICs of this node, and finds out from reference hosts whether each of them works. A
// reference host is a third party that is known to answer. If it does while a peer does not, the fault is the peer's;
// if none does, it may be this node's.
type nicSet struct {
	*step
	peers      *peerSet
	interfaces []*nicState
	// silentARP limits the ARP requests on interfaces on which nothing answers. A switch counts them against its ARP
	// rate limit even while it is not forwarding.
	silentARP pace.TokenBucket
	// vipInterfaces names the local interfaces on whose segments there is a VIP.
	vipInterfaces []string
}

// SetInterfaces sets the NICs of this node, also those without a carrier. A NIC that keeps its name keeps its state.
func (d *Detector) SetInterfaces(interfaces []MonitoredNIC) {
	next := make([]*nicState, len(interfaces))
	for i, spec := range interfaces {
		nic := &nicState{}
		old := slices.IndexFunc(d.nics.interfaces, func(o *nicState) bool { return o.Name == spec.Name })
		if old >= 0 {
			nic = d.nics.interfaces[old]
		}
		nic.MonitoredNIC = spec
		if spec.Gateway.IsValid() && spec.Gateway != nic.gateway.addr {
			nic.gateway = target{nic: spec.Name, addr: spec.Gateway}
		}
		if !spec.Up {
			// A switch port may forward nothing for a while after the carrier is back, as with spanning tree.
			d.nics.markSilent(nic)
		}
		next[i] = nic
	}
	d.nics.interfaces = next
	d.ready.Changed = true
}

// markSilent records that nothing answers on an interface. The probes that peers have missed there prove nothing.
func (n *nicSet) markSilent(nic *nicState) {
	nic.silentRounds = maxSilentRounds + 1
	nic.silent = true
	n.ready.Changed = true
	for _, p := range n.peers.active {
		for _, path := range p.paths {
			if path.nic == nic.Name {
				n.resetPath(path)
			}
		}
	}
}

// upInterface returns the local interface of a name, or nil if there is none or it has no carrier.
func (n *nicSet) upInterface(name string) *nicState {
	for _, nic := range n.interfaces {
		if nic.Name == name && nic.Up {
			return nic
		}
	}
	return nil
}

// referenceHosts lists the hosts whose answers show that an interface works, while the suspect does not answer on it.
// They come in tiers, of which none is empty: peers that answer link probes (NDP for their link-local address), the
// gateway and a client, and the kernels of peers (ARP or NDP for their own IP). Each unanswered round adds a tier, so
// ARP is sent only if nothing else gets a reply.
func (n *nicSet) referenceHosts(nic *nicState, suspect *peer) (tiers [][]target) {
	var links, others, kernels []target
	for _, p := range n.peers.active {
		for _, path := range p.paths {
			if p == suspect || path.nic != nic.Name || !path.up() {
				continue
			}
			if n.answersLinkProbes(p, path) {
				links = append(links, path.linkTarget())
			}
			kernels = append(kernels, path.kernelTarget())
		}
	}
	for _, host := range []target{nic.gateway, nic.client} {
		if host.mac != (l2.MAC{}) && n.canProbe(host) {
			others = append(others, host)
		}
	}
	for _, tier := range [][]target{links, others, kernels} {
		if len(tier) > 0 {
			tiers = append(tiers, tier[:min(len(tier), maxReferencePeers)])
		}
	}
	return tiers
}

// answersLinkProbes reports whether a peer is expected to answer the next link probe on one of its paths.
func (n *nicSet) answersLinkProbes(p *peer, path *path) bool {
	inFlight := path.unanswered == 1 && n.now.Sub(path.lastProbe) < n.timing.fastProbeInterval()/2
	// While heartbeats arrive on the path, an unanswered link probe was merely lost.
	provenByHeartbeats := path.carriesHeartbeats && !n.overdue(p)
	return path.linkProbeAnswered || (path.byLinkProbe && (inFlight || provenByHeartbeats))
}

// probeReferenceHosts sends a round of probes to the reference hosts because a path is unanswered, unless another path
// has just caused one. The interface becomes silent when too many rounds have been unanswered for recoveryTime, which
// is how long a bond may need to replace a failed member, or 0.
func (n *nicSet) probeReferenceHosts(
	nic *nicState, tiers [][]target, unanswered *path, recoveryTime time.Duration,
) {
	if n.now.Sub(nic.lastRound) < n.timing.fastProbeInterval()/2 || n.awaitsSpeakers(nic) {
		return
	}
	nic.lastRound = n.now
	nic.silentRounds++
	silence := min(n.now.Sub(unanswered.silentSince), n.now.Sub(nic.lastReply))
	mayBeRecovering := recoveryTime > 0 && silence < recoveryTime+bondMargin-isolationLead
	tooLong := nic.silentRounds > maxSilentRounds && !mayBeRecovering
	if tooLong && !nic.silent {
		n.markSilent(nic)
	}
	for _, tier := range tiers[:min(len(tiers), nic.silentRounds)] {
		for _, host := range tier {
			n.sendReferenceProbe(nic, host)
		}
	}
	if nic.silentRounds >= maxSilentRounds-1 {
		n.sendReferenceProbe(nic, unanswered.kernelTarget())
	}
	// The gateway may have another MAC address by now: broadcast after the first unanswered round, and then rarely.
	if nic.silentRounds == 2 || nic.silentRounds%gatewayRediscoveryRounds == 0 {
		n.sendProbe(nic, target{nic: nic.Name, addr: nic.Gateway})
	}
}

// sendReferenceProbe probes a reference host. A silent interface probes all its paths often anyway, so it sends no
// kernel probes for peers here: they would all reach the switch when the port forwards again.
func (n *nicSet) sendReferenceProbe(nic *nicState, host target) {
	if !nic.silent || host == nic.gateway || host == nic.client {
		n.sendProbe(nic, host)
	}
}

// discoverGateways probes each gateway now and then for as long as its MAC address is unknown, so that it is a
// reference host before one is needed. It leaves out the interfaces on which no peer is probed.
func (n *nicSet) discoverGateways() {
	anyPath := func(*path) bool { return true }
	for _, nic := range n.interfaces {
		unknown := nic.Up && nic.gateway.mac == (l2.MAC{})
		due := unknown && n.now.Sub(nic.lastGatewayDiscovery) >= slowProbeInterval
		if due && n.canProbe(nic.gateway) && n.peers.anyPathOn(nic.Name, anyPath) {
			nic.lastGatewayDiscovery = n.now
			n.sendProbe(nic, nic.gateway)
		}
	}
}

// Isolated reports whether a local interface has no carrier, or has stopped getting answers although a monitored peer
// used to answer on it.
func (d *Detector) Isolated(name string) bool {
	nic := d.nics.upInterface(name)
	if nic == nil {
		return true
	}
	return nic.silent && d.peers.anyPathOn(name, (*path).up)
}

// Verified reports whether a local interface has a carrier, and some host has answered on it at some time.
func (d *Detector) Verified(name string) bool {
	nic := d.nics.upInterface(name)
	return nic != nil && nic.everAnswered()
}

// HeartbeatInterfaceIsolated reports whether a local interface that carries heartbeats is Isolated.
func (d *Detector) HeartbeatInterfaceIsolated() bool {
	isolated := func(path *path) bool { return path.carriesHeartbeats && d.Isolated(path.nic) }
	return slices.ContainsFunc(d.peers.active, func(p *peer) bool { return slices.ContainsFunc(p.paths, isolated) })
}

// noteUnmonitored marks an interface on which no node has ever answered, although a running peer reports a working
// interface on its segment. On the path of the heartbeats that does no harm: they show whether it works.
func (n *nicSet) noteUnmonitored(nic *nicState, p *peer, path *path) {
	if nic.peerAnswered || nic.unmonitored || path.carriesHeartbeats {
		return
	}
	shouldAnswer := path.mac.IsUnicast() && !path.remoteDown && !n.overdue(p)
	// Interfaces of the same name may be in different subnets, as in racks.
	otherSubnet := path.addr.IsGlobalUnicast() && !path.remoteHasNoIP && !nic.OnSubnet(path.addr)
	if shouldAnswer && !otherSubnet && path.unanswered >= unmonitoredAfterProbes {
		nic.unmonitored = true
		n.ready.Changed = true
	}
}

// UnmonitoredInterfaces returns the names of the local interfaces on which no other node has ever answered a probe,
// although some should. Such an interface may have lost its segment, and no VIP would move if it did.
func (d *Detector) UnmonitoredInterfaces() (names []string) {
	for _, nic := range d.nics.interfaces {
		if nic.unmonitored {
			names = append(names, nic.Name)
		}
	}
	return names
}

// canProbe reports whether the IP of a host is known and may be probed. IPv4 hosts are probed only if some local
// segment has a VIP: switches rate-limit ARP, and without a VIP there is nothing to fail over.
func (n *nicSet) canProbe(host target) bool {
	return host.addr.Is6() || (host.addr.Is4() && len(n.vipInterfaces) > 0)
}

// sendProbe sends an ARP request or a neighbour solicitation for the IP of a host, if it can.
func (n *nicSet) sendProbe(nic *nicState, to target) {
	if !n.canProbe(to) {
		return
	}
	intoSilence := to.addr.Is4() && nic.silentRounds > 1
	mayPreventIsolation := to == nic.gateway && !nic.silent
	isRationed := intoSilence && !mayPreventIsolation && to != nic.client
	if isRationed && !n.silentARP.Take(n.now, 1) {
		return
	}
	// With a source IP, both kernels learn the other one's MAC address as soon as a partition ends.
	var source netip.Addr
	for _, own := range nic.Assigned {
		if own.Contains(to.addr) && own.Addr() != to.addr {
			source = own.Addr()
			break
		}
	}
	n.ready.Probes = append(n.ready.Probes, l2.NewRequest(nic.L2(), source, to.addr, to.mac))
}
