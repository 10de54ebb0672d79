// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// maxClockSkew is the maximum by which a node's clock is ahead. Each start of its speaker picks a new random skew.
const maxClockSkew = 20 * time.Second

// node is a host of the cluster. It outlives its speakers.
type node struct {
	name      model.NodeName
	host      uint16    // the last 16 bits of its IPs and MAC addresses
	ports     [2]Port   // on LAN and Second
	bond      bond.Bond // below both ports
	clockSkew time.Duration
	// millicores is the CPU of its election, or 0 if there is no limit.
	millicores float64

	kernelDown bool // it is powered off, or paused as a whole
	rebooted   bool // it has been powered off since its last speaker started
	paused     bool // its speaker takes no steps
	firewalled bool // a firewall drops the messages between its speaker and all others
	apiBlocked bool // it cannot reach the API server

	hung      bool // none of its processes runs; it is paused too
	rejecting bool // a firewall rejects all connections to it; it is firewalled too

	components     [componentCount]componentState
	endpoint       endpoint
	leftGracefully bool // its speaker has just got SIGTERM; the model of MetalLB resets it

	subnets map[Segment][]Segment // see Cluster.SetSubnets

	otherLB map[netip.Addr]OtherLB // the VIPs that another load balancer on it answers for

	pod          PodState // of its speaker
	planInFlight bool     // deliverPlan is scheduled
	speaker      *speaker // nil if none runs
	alarms       int      // how often election.Ready.Alarm was set, by all its speakers

	roles []ruleset.Role // its kernel has the nftables rules for these
}

// clock returns the time as a node sees it.
func (c *Cluster) clock(n *node) time.Time { return c.Time().Add(n.clockSkew) }

// Start powers nodes on, and starts their speakers. A speaker that still runs is killed first.
func (c *Cluster) Start(names ...model.NodeName) {
	for _, name := range names {
		c.noteChange("start %s", name)
		n := c.byName[name]
		n.kernelDown = false
		n.paused = false
		n.pod = PodHasIP
		n.clockSkew = c.upTo(maxClockSkew)
		n.speaker = c.newSpeaker(n)
		n.rebooted = false
		c.step(n, func(m *election.Machine) { m.SetInterfaces(c.interfaces(n)) })
	}
	c.distributePlans()
}

// Stop shuts a speaker down as SIGTERM does; see election.Machine.Stop. If the node is leaving the cluster, it has no
// speaker Pod afterwards. Otherwise the speaker is restarting, and the test calls Start when the new one is to run.
func (c *Cluster) Stop(name model.NodeName, leaving bool) {
	c.noteChange("stop %s, leaving: %v", name, leaving)
	n := c.byName[name]
	if leaving {
		n.pod = NoPod
	}
	c.terminate(n, leaving)
	c.distributePlans()
}

// terminate sends SIGTERM to the speaker of a node, if one runs.
func (c *Cluster) terminate(n *node, leaving bool) {
	if n.speaker != nil {
		n.speaker.stopping = true
	}
	c.step(n, func(m *election.Machine) { m.Stop(leaving) })
}

// Kill ends a speaker as SIGKILL does. The kernel of its node keeps running.
func (c *Cluster) Kill(name model.NodeName) {
	c.noteChange("kill %s", name)
	c.byName[name].speaker = nil
}

// PowerOff ends the speaker and the kernel of a node.
func (c *Cluster) PowerOff(name model.NodeName) {
	c.noteChange("power off %s", name)
	n := c.byName[name]
	n.speaker = nil
	n.kernelDown = true
	n.rebooted = true
	n.roles = nil
}

// PauseSpeaker pauses or resumes the speaker of a node, as SIGSTOP and SIGCONT do. The kernel keeps answering probes.
func (c *Cluster) PauseSpeaker(name model.NodeName, paused bool) {
	c.noteChange("speaker of %s is paused: %v", name, paused)
	n := c.byName[name]
	n.kernelDown = !n.runs(Kernel)
	c.setPaused(n, paused)
}

// PauseNode pauses or resumes a node with its kernel, as a hypervisor does with a virtual machine.
func (c *Cluster) PauseNode(name model.NodeName, paused bool) {
	c.noteChange("node %s is paused: %v", name, paused)
	n := c.byName[name]
	n.kernelDown = paused
	c.setPaused(n, paused)
}

// setPaused pauses or resumes a speaker. One that resumes first gets the inputs that have queued up.
func (c *Cluster) setPaused(n *node, paused bool) {
	n.paused = paused
	if paused || n.speaker == nil {
		return
	}
	queued := n.speaker.queued
	n.speaker.queued = nil
	for _, in := range queued {
		c.step(n, in)
	}
	c.step(n, noInput)
	c.distributePlans()
}

// SetFirewalled sets whether a firewall on a node blocks the gossip port, in both directions. ARP and NDP still pass.
func (c *Cluster) SetFirewalled(name model.NodeName, firewalled bool) {
	c.noteChange("gossip port of %s is firewalled: %v", name, firewalled)
	c.byName[name].firewalled = firewalled
}

// State returns the state of a VIP's group on a node. It is election.Inactive if no speaker runs there.
func (c *Cluster) State(name model.NodeName, vip netip.Addr) election.State {
	s := c.byName[name].speaker
	if s == nil {
		return election.Inactive
	}
	return s.election.State(vip)
}

// OwnerInTable returns the owner of a VIP according to the table of a node's speaker. It is empty if there is none.
func (c *Cluster) OwnerInTable(name model.NodeName, vip netip.Addr) model.NodeName {
	return c.byName[name].speaker.claim(vip).Owner
}

// Status returns what a speaker reports to the API server. The speaker must run.
func (c *Cluster) Status(name model.NodeName) election.Status {
	return c.byName[name].speaker.election.Status()
}

// Alarms returns how often the speakers of a node have asked to report their status without delay.
func (c *Cluster) Alarms(name model.NodeName) int { return c.byName[name].alarms }

// Monitored returns the peers that a speaker monitors, sorted by name. The speaker must run.
func (c *Cluster) Monitored(name model.NodeName) (peers []model.NodeName) {
	for _, peer := range c.byName[name].speaker.election.Liveness().Nodes {
		if peer.Monitored {
			peers = append(peers, peer.Node)
		}
	}
	return peers
}

// Answering returns the nodes whose speakers answer for a VIP with their own MAC address. A proxy is not among them.
func (c *Cluster) Answering(vip netip.Addr) []model.NodeName { return c.AllAnswering()[vip] }

// AllAnswering is Answering for all VIPs that any node answers for.
func (c *Cluster) AllAnswering() map[netip.Addr][]model.NodeName {
	answering := map[netip.Addr][]model.NodeName{}
	for _, n := range c.nodes {
		if n.speaker == nil || n.paused {
			continue
		}
		for _, vip := range n.speaker.responder.State().Addresses {
			if len(vip.Interfaces) > 0 && !slices.Contains(answering[vip.IP], n.name) {
				answering[vip.IP] = append(answering[vip.IP], n.name)
			}
		}
	}
	return answering
}

// interfaces returns the NICs of a node as its speaker sees them now.
func (c *Cluster) interfaces(n *node) []election.LocalNIC {
	var nics []election.LocalNIC
	for seg := range VLAN(c.cfg.VLANs) {
		if seg == OffSubnet {
			continue
		}
		id := interfaceOn(seg, n.host)
		ip := c.address(seg, n.host)
		carrier := seg == mesh || n.ports[seg.physical()].hasCarrier()
		nic := election.LocalNIC{
			NICRecord: replication.NICRecord{Name: id.Name, MAC: id.MAC, Up: carrier},
			Index:     id.Index,
		}
		if seg != mesh {
			nic.RecoveryTime = n.bond.RecoveryTime()
			nic.BalancesLoad = n.bond.BalancesLoad()
		}
		switch {
		case seg == mesh:
			nic.Addrs = []netip.Prefix{netip.PrefixFrom(ip, ip.BitLen())}
		case !c.hasIPs(seg):
		case carrier: // as with systemd-networkd, an interface without a carrier has no IP
			if seg != LAN || n.runs(IP) {
				nic.Addrs = c.addressesOn(n, seg)
			}
			if !c.cfg.IPv6Disabled {
				nic.Addrs = append(nic.Addrs, netip.PrefixFrom(l2.LinkLocal(id.MAC), 64))
			}
		}
		if seg == LAN && carrier && n.runs(IP) && !c.cfg.NoGateway {
			nic.Gateway = c.address(LAN, gatewayHost)
		}
		nics = append(nics, nic)
	}
	return nics
}

// SetDeadInterval changes Config.DeadInterval for the speakers that start from now on.
func (c *Cluster) SetDeadInterval(d time.Duration) { c.cfg.DeadInterval = d }
