// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"maps"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// reportFollower follows what the speakers report, and finds the dead nodes. The zero value is ready to use.
type reportFollower struct {
	l2 snapshot.Table[*v1beta1.ServiceL2Status]
	// l2ByService and l2ByNode index l2.
	l2ByService snapshot.Index[*v1beta1.ServiceL2Status]
	l2ByNode    map[model.NodeName]sets.Set[*v1beta1.ServiceL2Status]

	// nodes has what all speakers report about their nodes. It has neither Services nor Sessions.
	nodes announce.Reports
	// suspects caches nodes.Dead.
	suspects map[model.NodeName]bool
	// sessions has the content of sessionObjects.
	sessions       map[model.NodeName]announce.Sessions
	sessionObjects snapshot.Versions

	// dead and ofDeadNodes are the results of findDeadNodes.
	dead        map[model.NodeName]bool
	ofDeadNodes []snapshot.Object
	// live has nodes and sessions, without the dead and the unconfirmed nodes. It is replaced if its content changes,
	// and never modified.
	live *announce.Reports
}

// updateL2 takes the current ServiceL2Status objects, and adds the Services of those that differ to changed.
func (f *reportFollower) updateL2(l2 snapshot.Table[*v1beta1.ServiceL2Status], changed serviceSet) {
	f.l2ByService.Update(l2, snapshot.ReportedService, changed)
	if f.l2ByNode == nil {
		f.l2ByNode = map[model.NodeName]sets.Set[*v1beta1.ServiceL2Status]{}
	}
	for c := range l2.Since(f.l2) {
		if c.Before != nil {
			f.removeFromNode(c.Before)
		}
		if c.After != nil {
			f.addToNode(c.After)
		}
	}
	f.l2 = l2
}

func (f *reportFollower) addToNode(s *v1beta1.ServiceL2Status) {
	node := reporter(s)
	if f.l2ByNode[node] == nil {
		f.l2ByNode[node] = sets.New[*v1beta1.ServiceL2Status]()
	}
	f.l2ByNode[node].Insert(s)
}

func (f *reportFollower) removeFromNode(s *v1beta1.ServiceL2Status) {
	node := reporter(s)
	f.l2ByNode[node].Delete(s)
	if len(f.l2ByNode[node]) == 0 {
		delete(f.l2ByNode, node)
	}
}

// l2Of returns the ServiceL2Status objects of a Service, sorted by name.
func (f *reportFollower) l2Of(key model.ServiceKey) []*v1beta1.ServiceL2Status {
	return sorted.SetFunc(f.l2ByService.Of(key), snapshot.CompareNames)
}

// updateNodes takes the current Nodes, ConfigurationStates and BGPSessions. It must follow updateL2. nodesMayDiffer is
// false if the first two are known to be as before.
//
// It adds the Services whose reports are affected to changed, and reports whether the change concerns all others too.
func (f *reportFollower) updateNodes(
	objs snapshot.Objects, nodesMayDiffer bool, debounce *debouncer, changed serviceSet,
) (concernsAll bool) {
	nodesChanged := nodesMayDiffer && f.updateSpeakers(objs)
	sessionsChanged, waiting := f.updateSessions(objs)
	for _, key := range waiting {
		changed[key] = true
	}

	wasDead := f.dead
	f.dead, f.ofDeadNodes = f.findDeadNodes(objs.BGPSessions, debounce)
	concernsAll = nodesChanged || sessionsChanged || !maps.Equal(wasDead, f.dead)

	if concernsAll || len(waiting) > 0 {
		f.live = f.withoutDeadNodes()
	}
	if concernsAll {
		for s := range f.l2.Values() { // a report may outlive its Service
			changed[snapshot.ReportedService(s)] = true
		}
	}
	return concernsAll
}

// updateSpeakers updates f.nodes, and reports whether that has changed.
func (f *reportFollower) updateSpeakers(objs snapshot.Objects) bool {
	nodes := snapshot.Reports(snapshot.Objects{Nodes: objs.Nodes, ConfigurationStates: objs.ConfigurationStates})
	if reflect.DeepEqual(nodes, f.nodes) {
		return false
	}
	f.nodes = nodes
	f.suspects = nodes.Dead()
	return true
}

// updateSessions updates f.sessions, and reports whether a session has changed. Routes that wait for kube-proxy are
// routine, and do not count. If only those differ, it returns their Services.
func (f *reportFollower) updateSessions(objs snapshot.Objects) (changed bool, waiting []model.ServiceKey) {
	objs = snapshot.Objects{BGPSessions: objs.BGPSessions}
	if !f.sessionObjects.Update(objs) {
		return false, nil
	}
	previous := f.sessions
	f.sessions = snapshot.Reports(objs).Sessions
	if len(f.sessions) != len(previous) {
		return true, nil
	}
	for node, after := range f.sessions { // in any order
		before := previous[node]
		if !slices.Equal(before.Waiting, after.Waiting) {
			waiting = append(waiting, before.Waiting...)
			waiting = append(waiting, after.Waiting...)
		}
		before.Waiting = after.Waiting
		if !reflect.DeepEqual(before, after) {
			return true, nil
		}
	}
	return false, waiting
}

// withoutDeadNodes returns a new value for f.live.
func (f *reportFollower) withoutDeadNodes() *announce.Reports {
	live := &announce.Reports{
		Speakers:       maps.Clone(f.nodes.Speakers),
		Sessions:       maps.Clone(f.sessions),
		NodesUp:        maps.Clone(f.nodes.NodesUp),
		NodesInService: f.nodes.NodesInService,
	}
	live.Forget(f.dead)
	live.Forget(f.nodes.Unconfirmed(nil))
	return live
}

// differences names what is not the same in two followers that have seen the same objects last.
func (f *reportFollower) differences(other *reportFollower) (names []string) {
	if !reflect.DeepEqual(f.nodes, other.nodes) || !reflect.DeepEqual(f.live, other.live) {
		names = append(names, "the reports about nodes")
	}
	if !maps.EqualFunc(f.l2ByNode, other.l2ByNode, maps.Equal) {
		names = append(names, "the L2 reports")
	}
	return names
}

// reporter returns the node whose speaker has written a report object.
func reporter(obj snapshot.Object) model.NodeName {
	return model.NodeName(obj.GetLabels()[api.LabelNode])
}
