// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// controllerInterval is how often the controller updates the status of the Services.
	controllerInterval = time.Second
	// maxWatchDelay is the longest that a change in the API server takes to reach a speaker.
	maxWatchDelay = 50 * time.Millisecond
	// gossipPort is the port of the messages between speakers.
	gossipPort = 7946
)

// PodState is what the API server has of a node's speaker Pod.
type PodState uint8

// When a Pod is replaced, its node goes through these in reverse order.
const (
	PodHasIP   PodState = iota // the kubelet has reported the Pod's IP
	PodPending                 // the Pod is scheduled, but has no IP yet
	NoPod                      // no Pod is scheduled on the node
)

// SetPod sets the state of a node's speaker Pod, until the next Start.
func (c *Cluster) SetPod(name model.NodeName, state PodState) {
	c.byName[name].pod = state
	c.distributePlans()
}

// NewGroup returns the VIP group of a new Service, for SetGroups. The VIP is the given host number in the segment's
// subnet. All nodes are candidates. Groups share the Candidates slice, so clone it before modifying it.
func (c *Cluster) NewGroup(seg Segment, host uint16) announce.Group {
	vip := c.address(seg, host)
	service := model.ServiceKey{Namespace: "default", Name: vip.String()}
	candidates := c.allCandidates
	if seg == Second && c.cfg.NoIPOnSecond {
		candidates = slices.Clone(candidates)
		for i := range candidates {
			candidates[i].Interfaces = []string{interfaceOn(Second, 0).Name}
		}
	}
	return announce.Group{
		Services:   []model.ServiceKey{service},
		Key:        vip,
		Addresses:  []netip.Addr{vip},
		Tentative:  []netip.Addr{vip},
		IDs:        []uint64{c.rng.next()},
		Candidates: candidates,
	}
}

// Groups returns a shallow copy of the VIP groups in the API server, sorted by key.
func (c *Cluster) Groups() []announce.Group { return slices.Clone(c.groups) }

// SetGroups replaces the VIP groups in the API server.
func (c *Cluster) SetGroups(groups ...announce.Group) {
	c.noteChange("the Services change")
	byKey := func(a, b announce.Group) int { return a.Key.Compare(b.Key) }
	c.storeGroups(slices.SortedFunc(slices.Values(groups), byKey))
}

// SetAPIReachable sets whether a node can reach the API server, provided that its port on the LAN works.
func (c *Cluster) SetAPIReachable(name model.NodeName, reachable bool) {
	c.noteChange("%s reaches the API server: %v", name, reachable)
	c.byName[name].apiBlocked = !reachable
	c.distributePlans()
}

func (c *Cluster) reachesAPIServer(n *node) bool {
	return !n.apiBlocked && n.runs(Rules) && c.isOnline(n)
}

// runController models the controller. If exactly one speaker reports that it answers for a VIP, the controller records
// that node as the owner in the status of the Service.
func (c *Cluster) runController() {
	cannotReport := func(name model.NodeName) bool { return !c.reachesAPIServer(c.byName[name]) }
	groups := c.Groups()
	answering := c.AllAnswering()
	changed := false
	for i := range groups {
		g := &groups[i]
		owners := slices.DeleteFunc(answering[g.Key], cannotReport)
		if len(owners) != 1 {
			continue
		}
		if g.Owner != owners[0] || g.Tentative != nil {
			g.Owner = owners[0]
			g.Tentative = nil
			changed = true
		}
	}
	if changed {
		c.storeGroups(groups)
	}
}

// storeGroups stores sorted groups, and distributes them. As in a speaker's plan, an unchanged group keeps its pointer.
func (c *Cluster) storeGroups(groups []announce.Group) {
	c.groups = groups
	equal := func(a, b *announce.Group) bool { return reflect.DeepEqual(a, b) }
	c.groupTable = c.groupTable.Like(election.GroupsOf(groups...), equal)
	c.distributePlans()
}

// distributePlans gives each speaker its current plan after a random delay.
func (c *Cluster) distributePlans() {
	for _, n := range c.nodes {
		if !n.planInFlight {
			n.planInFlight = true
			c.After(c.upTo(maxWatchDelay), func() { c.deliverPlan(n) })
		}
	}
}

// deliverPlan gives a speaker its current plan, if it runs and can reach the API server.
func (c *Cluster) deliverPlan(n *node) {
	n.planInFlight = false
	if n.speaker == nil || !c.reachesAPIServer(n) {
		return
	}
	plan := election.Plan{
		Groups:   c.groupTable,
		Nodes:    c.sortedNames,
		Speakers: make(map[model.NodeName]netip.AddrPort, len(c.nodes)),
		NodeIPs:  c.nodeIPs,
	}
	for _, peer := range c.nodes {
		switch {
		case peer == n:
		case peer.pod == PodHasIP:
			plan.Speakers[peer.name] = netip.AddrPortFrom(c.address(LAN, peer.host), gossipPort)
		case peer.pod == PodPending:
			plan.Speakers[peer.name] = netip.AddrPort{}
		}
	}
	c.step(n, func(m *election.Machine) { m.SetPlan(plan) })
	c.planGate(n, c.groups)
}
