// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// topology derives the probe paths to other nodes from their records and the local interfaces. A path leads from a
// local NIC to a peer's NIC on the same L2 segment. A record lists the NICs that a node has published by gossip.
type topology struct {
	directory Directory
	nics      *nicSet
}

// probedPathsTo returns the paths to a node that are probed: those on the interfaces with a VIP, and the one that its
// heartbeats take.
func (t *topology) probedPathsTo(node model.NodeName) []pathSpec {
	speakerAddr := t.directory.SpeakerAddr(node)
	return slices.DeleteFunc(t.pathsTo(node), func(p pathSpec) bool {
		isGuessedHeartbeatPath := p.mac == l2.MAC{} && p.addr == speakerAddr
		return !p.carriesHeartbeats && !isGuessedHeartbeatPath && !slices.Contains(t.nics.vipInterfaces, p.nic)
	})
}

// pathsTo returns all paths to a node: at least one for each local interface.
func (t *topology) pathsTo(node model.NodeName) (specs []pathSpec) {
	speakerAddr := t.directory.SpeakerAddr(node)
	remotes := t.directory.Record(node).Interfaces
	for _, local := range t.nics.interfaces {
		found := false
		for i := range remotes {
			if local.SameSegment(&remotes[i]) {
				specs = append(specs, newPathSpec(local, &remotes[i], speakerAddr))
				found = true
			}
		}
		if !found { // as when the node's record is unknown
			guess := target{nic: local.Name}
			if local.OnSubnet(speakerAddr) {
				guess.addr = speakerAddr
			}
			specs = append(specs, pathSpec{target: guess})
		}
	}
	return specs
}

// newPathSpec describes the path between two interfaces on the same segment.
func newPathSpec(local *nicState, remote *replication.NICRecord, speakerAddr netip.Addr) pathSpec {
	addr := probeAddr(local, remote, speakerAddr)
	return pathSpec{
		target:             target{nic: local.Name, addr: addr, mac: remote.MAC},
		remoteDown:         !remote.Up,
		remoteIsolated:     remote.Isolated,
		remoteRecoveryTime: remote.RecoveryTime,
		carriesHeartbeats:  addr == speakerAddr && local.OnSubnet(addr),
		linkLocal:          linkLocalOf(remote),
		remoteHasNoIP:      len(remote.Addrs) == 0,
	}
}

// probeAddr returns the IP for which to probe a remote interface: the speaker's if the interface has that one or none
// at all (by default, Linux answers ARP for any of its IPs), else one in a subnet of the local interface, else its
// first.
func probeAddr(local *nicState, remote *replication.NICRecord, speakerAddr netip.Addr) netip.Addr {
	isSpeakerAddr := func(p netip.Prefix) bool { return p.Addr() == speakerAddr }
	if len(remote.Addrs) == 0 || slices.ContainsFunc(remote.Addrs, isSpeakerAddr) {
		return speakerAddr
	}
	for _, p := range remote.Addrs {
		if p.Addr().IsGlobalUnicast() && local.OnSubnet(p.Addr()) {
			return p.Addr()
		}
	}
	return remote.Addrs[0].Addr()
}
