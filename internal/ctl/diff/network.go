// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// network is what the speakers announce in an outcome.
type network struct {
	snapshot model.Snapshot
	plan     announce.Result
	// disabled means that Herald runs without speakers.
	disabled bool
	// withSpeaker are the nodes that have a speaker.
	withSpeaker sets.Set[model.NodeName]
	// idle are the Services without endpoints, which have no clients to disturb.
	idle sets.Set[model.ServiceKey]
	// silences has the Services with IPs that no node may announce.
	silences map[model.ServiceKey]silence
	routers  routers
	// newPasswords names the Secrets whose password the edits have changed.
	newPasswords []string
}

// newNetwork plans the announcements. A Service without endpoints is judged as if it had some on every node: it may be
// new, or scaled to zero for now.
func newNetwork(o *outcome, withSpeaker sets.Set[model.NodeName]) *network {
	n := &network{
		snapshot:    o.snapshot,
		disabled:    o.state.NoSpeakers,
		withSpeaker: withSpeaker,
		idle:        sets.New[model.ServiceKey](),
	}
	n.snapshot.Services = slices.Clone(n.snapshot.Services)
	for i := range n.snapshot.Services {
		if svc := &n.snapshot.Services[i]; len(svc.Endpoints) == 0 && !svc.Everywhere {
			svc.Everywhere, svc.Local = true, false
			n.idle.Insert(svc.Key)
		}
	}
	n.snapshot.Nodes = slices.DeleteFunc(slices.Clone(n.snapshot.Nodes), func(node model.Node) bool {
		return !n.withSpeaker.Has(node.Name)
	})
	n.plan = announce.Plan(&n.snapshot, "")
	n.findSilences()
	return n
}

// speakerNodes returns the nodes that have a speaker before and after the edits. release may be nil.
//
// A node keeps its speaker while the DaemonSet selects it, and gets one when the DaemonSet begins to select it. If a
// selected node has none now, something else prevents that, such as a taint. Before the first speaker is installed,
// every selected node is expected to get one.
func speakerNodes(before, after *outcome, release *manifest.Release) (had, has sets.Set[model.NodeName]) {
	placement := &corev1.PodSpec{}
	if stored, _ := before.state.SpeakerDaemonSet(); stored != nil {
		placement = stored.Template.Placement()
	}
	selectedBefore := before.nodesSelectedBy(placement)
	if release != nil && release.Speaker != nil {
		placement = release.Speaker
	}
	selectedAfter := after.nodesSelectedBy(placement)

	running := sets.New[model.NodeName]()
	for _, pod := range before.state.Pods {
		if pod.Component == api.ComponentSpeaker {
			running.Insert(model.NodeName(pod.Node))
		}
	}
	if len(running) == 0 {
		return selectedBefore, selectedAfter
	}
	had = selectedBefore.Intersection(running)
	has = selectedAfter.Intersection(had)
	for node := range selectedAfter.Difference(selectedBefore) {
		if hasJoined := before.snapshot.Node(node) != nil; hasJoined {
			has.Insert(node)
		}
	}
	return had, has
}

// nodesSelectedBy returns the nodes that the speakers' Pod spec selects.
func (o *outcome) nodesSelectedBy(spec *corev1.PodSpec) sets.Set[model.NodeName] {
	nodes := sets.New[model.NodeName]()
	if o.state.NoSpeakers {
		return nodes
	}
	affinity := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: *spec})
	for _, node := range o.state.Nodes {
		if isSelected, _ := affinity.Match(node); isSelected { // a malformed term selects nothing
			nodes.Insert(model.NodeName(node.Name))
		}
	}
	return nodes
}

// silence lists the IPs of a Service that no node may announce, with the reason for the first.
type silence struct {
	ips []netip.Addr
	why string
}

func (n *network) findSilences() {
	paths := n.plan.Paths(&announce.Reports{})
	n.silences = map[model.ServiceKey]silence{}
	for i := range n.snapshot.Services {
		svc := &n.snapshot.Services[i]
		for _, ip := range slices.Backward(svc.Assigned) {
			part := n.plan.PartWith(svc.Key, ip)
			if why := n.whySilent(part, ip, paths[part]); why != "" {
				n.silences[svc.Key] = silence{ips: slices.Insert(n.silences[svc.Key].ips, 0, ip), why: why}
			}
		}
	}
}

// whySilent returns "" if some node may announce an IP, whether or not its speaker and its sessions are up.
func (n *network) whySilent(part model.Part, ip netip.Addr, paths []announce.Path) string {
	group := n.groupOf(part, ip)
	carries := func(p announce.Path) bool { return p.Carried[model.FamilyOf(ip)] }
	switch {
	case n.disabled:
		return "the speakers are disabled"
	case group != nil && len(group.Candidates) > 0, slices.ContainsFunc(paths, carries):
		return ""
	case n.plan.IsBGPVIP(ip):
		return fmt.Sprintf("no eligible node has a BGPPeer that carries %s", ip)
	case group != nil:
		return fmt.Sprintf("no node is eligible to announce %s", ip)
	}
	return fmt.Sprintf("no advertisement covers %s", ip)
}

// groupOf returns the group of an IP, or nil if no L2Advertisement covers it.
func (n *network) groupOf(part model.Part, ip netip.Addr) *announce.Group {
	if group, found := n.plan.Group(part); found && group.Has(ip) {
		return group
	}
	return nil
}

// networkChange compares what the speakers announce before and after the edits.
type networkChange struct {
	before, after *network
	// reports are those of the nodes that answer ARP and NDP now.
	reports map[model.Part][]announce.Report
	// events has the sessions that change.
	events map[sessionID]sessionEvent
	// rerouting caches the result of compareRoutes. Thousands of Services may have the same routes.
	rerouting map[[2]*routes]disruption
	// hasNewAttributes means that the path attributes of some route change.
	hasNewAttributes bool
	// restartsSpeakers means that the running speakers are replaced.
	restartsSpeakers bool
}

// compareNetworks prepares the comparison of two outcomes.
func compareNetworks(before, after *outcome, changes *manifest.Changes) *networkChange {
	hadSpeaker, hasSpeaker := speakerNodes(before, after, changes.Release)
	x := &networkChange{
		before:    newNetwork(before, hadSpeaker),
		after:     newNetwork(after, hasSpeaker),
		reports:   snapshot.L2Reports(before.state.L2Statuses),
		events:    map[sessionID]sessionEvent{},
		rerouting: map[[2]*routes]disruption{},
	}
	x.restartsSpeakers = changes.Release != nil && changes.Release.RestartsSpeakers
	x.after.newPasswords = changes.NewPasswords
	x.planSessions(before.state.BGPSessions)
	return x
}

// silences returns the IPs of a Service that no node may announce, before and after the edits. Without speakers,
// something else announces them.
func (x *networkChange) silences(key model.ServiceKey) (before, after silence) {
	if x.before.disabled && x.after.disabled {
		return silence{}, silence{}
	}
	return x.before.silences[key], x.after.silences[key]
}

// disruptionOf returns what clients would notice of an IP that a Service keeps.
func (x *networkChange) disruptionOf(key model.ServiceKey, ip netip.Addr) (worst disruption) {
	if x.before.idle.Has(key) || len(x.before.plan.ServicesAt(ip)) == 0 || len(x.after.plan.ServicesAt(ip)) == 0 {
		return disruption{}
	}
	owners := x.ownersOf(key, ip)
	for _, owner := range owners {
		if why := x.whyMoves(key, ip, owner); why != "" {
			return disruption{Moves, why}
		}
	}
	return x.reroutingOf(ip, owners)
}

// notes says what cannot be predicted about routers.
func (x *networkChange) notes() (notes []string) {
	for _, event := range x.events {
		if event.event != Closes {
			notes = append(notes, "diff cannot know whether a router will accept a new or changed BGP session.")
			break
		}
	}
	if x.hasNewAttributes {
		notes = append(notes, "The attributes or prefixes of some BGP routes change. "+
			"diff cannot know how the routers' policies will treat them.")
	}
	return notes
}
