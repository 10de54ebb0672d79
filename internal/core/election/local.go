// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/replication"
)

// lifecycle indicates whether the speaker is shutting down, and why.
type lifecycle uint8

const (
	operating      lifecycle = iota
	restarting               // a new speaker will follow on this node, so its groups stay
	leavingCluster           // none will follow, so its groups are switched over
)

// localNode is the state of this node, which it publishes in its record.
type localNode struct {
	*view

	lifecycle lifecycle
	// interfaces is nil until the first SetInterfaces.
	interfaces []*nicState
	// scratch is reused for the interfaces of the record, which is rebuilt in every step.
	scratch []replication.NICRecord
}

// interfaceNamed returns the interface with the given name, or nil.
func (n *localNode) interfaceNamed(name string) *nicState {
	for _, nic := range n.interfaces {
		if nic.Name == name {
			return nic
		}
	}
	return nil
}

// lastDisconnected returns when the NIC with the speaker's IP was last isolated, or the process paused. It is zero if
// neither has happened.
func (n *localNode) lastDisconnected() time.Time {
	for _, nic := range n.interfaces {
		if slices.ContainsFunc(nic.Addrs, n.isSpeakerIP) {
			return nic.lastIsolated
		}
	}
	return time.Time{}
}

// offClusterNetwork reports whether the NIC with the speaker's IP is isolated. The node may still reach clients on
// other NICs, but no Pods on other nodes.
func (n *localNode) offClusterNetwork() bool {
	return slices.ContainsFunc(n.interfaces, func(nic *nicState) bool {
		return nic.isolated && slices.ContainsFunc(nic.Addrs, n.isSpeakerIP)
	})
}

func (n *localNode) isSpeakerIP(p netip.Prefix) bool { return p.Addr() == n.cfg.Addr }

// hasLostSpeakerIP reports whether nic used to have the speaker's IP and no NIC has it now, as when a DHCP lease
// expires. The node then cannot reply to clients, although its link still works.
func (n *localNode) hasLostSpeakerIP(nic *nicState) bool {
	hasSpeakerIP := func(other *nicState) bool { return slices.ContainsFunc(other.Assigned, n.isSpeakerIP) }
	return slices.ContainsFunc(nic.Addrs, n.isSpeakerIP) && !slices.ContainsFunc(n.interfaces, hasSpeakerIP)
}

// nicState is a NIC of this node (section 5.2). Assigned has its current IPs, whereas Addrs may also have lost ones;
// see withRememberedAddrs.
type nicState struct {
	liveness.MonitoredNIC

	// isolated means that the node must not answer on the NIC. It is set when the NIC loses its carrier or the
	// speaker's IP, or all hosts stop answering probes on it. A backup may take over during such an outage, so it stays
	// set afterwards until a peer confirms that the replicated table of VIP owners is up to date, or for resyncTimeout.
	isolated bool
	// lastIsolated is the most recent time at which the NIC was not working or the process was paused.
	lastIsolated time.Time
	// lastOutage is like lastIsolated, but also advances for as long as no host has ever answered on the NIC. A node
	// with a recent outage loses conflicts; see elector.partitionSize.
	lastOutage time.Time

	vips vipSearch
}

// usable reports whether the node may answer on the NIC.
func (nic *nicState) usable() bool { return nic.Up && !nic.isolated }

// assignedSubnetContains reports whether an IP lies in the subnet of an IP that the NIC has at this moment.
func (nic *nicState) assignedSubnetContains(ip netip.Addr) bool {
	assigned := replication.NICRecord{Addrs: nic.Assigned}
	return assigned.OnSubnet(ip)
}

// onPause records that the process was paused until now, which also restarts the NIC's wait for the table.
func (nic *nicState) onPause(now time.Time) {
	nic.lastOutage = now
	nic.lastIsolated = now
}

// gateways returns the gateways of the interfaces that have one, by the index of the interface.
func (n *localNode) gateways() map[int]netip.Addr {
	gateways := map[int]netip.Addr{}
	for _, nic := range n.interfaces {
		if nic.Gateway.IsValid() {
			gateways[nic.Index] = nic.Gateway
		}
	}
	return gateways
}

// SetInterfaces sets the NICs on which this node may answer, including those without a carrier. Only the first
// replication.MaxInterfaces are used.
func (m *Machine) SetInterfaces(interfaces []LocalNIC) {
	m.local.setInterfaces(interfaces)
	m.extension.stale = true
	m.responder.stale = true
}

// setInterfaces replaces the NICs. Those that stay keep their history.
func (n *localNode) setInterfaces(interfaces []LocalNIC) {
	interfaces = interfaces[:min(len(interfaces), replication.MaxInterfaces)]
	nics := make([]*nicState, len(interfaces))
	specs := make([]liveness.MonitoredNIC, len(interfaces))
	for i, given := range interfaces {
		nic := n.interfaceNamed(given.Name)
		if nic == nil {
			nic = &nicState{}
		}
		spec := liveness.MonitoredNIC{
			NICRecord:    given.NICRecord,
			Index:        given.Index,
			Assigned:     given.Addrs,
			Gateway:      given.Gateway,
			BalancesLoad: given.BalancesLoad,
		}
		spec.Addrs = withRememberedAddrs(given.Addrs, nic.Addrs)
		nic.MonitoredNIC = spec
		nic.vips = vipSearch{}
		nics[i] = nic
		specs[i] = spec
	}
	n.interfaces = nics
	n.peers.SetInterfaces(specs)
}

// withRememberedAddrs returns the IPs assigned to a NIC. If there is no global IP of one family, it appends the NIC's
// earlier global IPs of that family. For example, Linux removes IPv6 addresses when a NIC goes down, but the NIC is
// still attached to their subnet, and must remain a client interface for the VIPs in it.
func withRememberedAddrs(assigned, earlier []netip.Prefix) []netip.Prefix {
	addrs := slices.Clone(assigned)
	for _, old := range earlier {
		replaces := func(p netip.Prefix) bool {
			return p.Addr().IsGlobalUnicast() && p.Addr().Is4() == old.Addr().Is4()
		}
		if old.Addr().IsGlobalUnicast() && !slices.ContainsFunc(assigned, replaces) {
			addrs = append(addrs, old)
		}
	}
	return addrs[:min(len(addrs), replication.MaxAddrs)]
}

// Interfaces returns this node's NICs as it has published them. Callers must not change them.
func (m *Machine) Interfaces() []replication.NICRecord { return m.table.Record(m.cfg.Self).Interfaces }

// solicitationSource returns an IPv6 address of a local interface. It is not valid if the interface has none.
func (n *localNode) solicitationSource(name string) netip.Addr {
	for _, p := range n.interfaceNamed(name).Assigned {
		if p.Addr().Is6() && !p.IsSingleIP() {
			return p.Addr()
		}
	}
	return netip.Addr{}
}

// indexedInterfaces returns this node's NICs with their subnets and indexes, in a new slice.
func (n *localNode) indexedInterfaces() (nics []LocalNIC) {
	for _, nic := range n.interfaces {
		nics = append(nics, LocalNIC{NICRecord: nic.NICRecord, Index: nic.Index})
	}
	return nics
}

// publishedInterfaces returns the NICs as the record lists them. The result is valid until the next call.
func (n *localNode) publishedInterfaces() []replication.NICRecord {
	nics := n.scratch[:0]
	for _, nic := range n.interfaces {
		nics = append(nics, replication.NICRecord{
			Name:         nic.Name,
			MAC:          nic.MAC,
			Up:           nic.usable(),
			Isolated:     nic.Up && nic.isolated,
			Addrs:        nic.Addrs,
			RecoveryTime: nic.RecoveryTime,
			MemberMACs:   nic.MemberMACs[:min(len(nic.MemberMACs), replication.MaxMemberMACs)],
		})
	}
	n.scratch = nics
	return nics
}
