// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// planInput is everything that a plan is computed from. Its exported fields are the format of the saved file.
type planInput struct {
	// Node is the node of this speaker.
	Node model.NodeName
	// Peers are the other speakers: see findPeers.
	Peers map[model.NodeName]netip.AddrPort
	// Started is when each running speaker on another node was started.
	Started map[model.NodeName]time.Time `json:"-"`
	// Leaving means that this node is about to leave the cluster: see isLeaving.
	Leaving bool `json:"-"`
	// Snapshot is the configuration. It has no Services, and is replaced only if its content changes.
	Snapshot *model.Snapshot
	Services model.Services `json:"-"`
	// Interfaces are those that L2Advertisements name: see namedInterfaces.
	Interfaces []string
	// Problems are those of the configuration objects that concern this node.
	Problems []snapshot.Problem `json:"-"`
	// Outdated means that the API server has been out of reach for a while: see watchOutages.
	Outdated bool `json:"-"`
	// Saved is when the input was last known to be current. It is zero unless the input was loaded from the file.
	Saved time.Time `json:"-"`
}

// inputFollower converts the objects of the cluster to a planInput, as far as they have changed.
type inputFollower struct {
	opts     *Options
	config   snapshot.ConfigFollower
	services snapshot.ServiceFollower
	input    planInput
}

// update brings f.input up to date. It reports whether an object has changed that is not in the tables.
func (f *inputFollower) update(objs snapshot.Objects, tables snapshot.Tables) (objectsChanged bool) {
	options := f.opts.Options
	// A speaker cannot see other nodes' interfaces, so an edit that selects others waits for the controller to accept
	// it.
	options.FollowController = true
	f.input.Services = f.services.Update(tables, objs.NodePods, options)
	objs.NodePods = nil // only Services depend on them
	if !f.config.Update(objs, options) {
		return false
	}
	self := model.NodeName(f.opts.NodeName)
	f.input = planInput{
		Node:       self,
		Peers:      findPeers(objs.HeraldPods, self, f.opts.GossipBindPort),
		Started:    peerStartTimes(objs.HeraldPods, self),
		Leaving:    isLeaving(objs, self),
		Snapshot:   f.config.Config,
		Services:   f.input.Services,
		Interfaces: namedInterfaces(objs, f.config.Config),
		Problems:   snapshot.Concerning(self, f.config.Problems, objs),
	}
	return true
}

// namedInterfaces returns the sorted interfaces that L2Advertisements name, including in edits that are not in effect
// yet. The controller accepts such an edit once a speaker reports the interface, and a speaker reports a veth without
// an IP only if it is named.
func namedInterfaces(objs snapshot.Objects, inEffect *model.Snapshot) []string {
	var names []string
	for _, ad := range objs.L2Advertisements {
		names = append(names, ad.Spec.Interfaces...)
	}
	for _, ad := range inEffect.L2Advertisements {
		names = append(names, ad.Interfaces...)
	}
	return sorted.Set(names)
}
