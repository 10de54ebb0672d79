// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"maps"
	"slices"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// This file finds the reports that the announcementReconciler deletes, because they are known to be wrong. Those that
// have merely lost their speaker are left to the sweepReconciler.

// findDeadNodes returns the dead nodes, and the report objects of those that have been dead for announce.Debounce,
// which are to be deleted. Here, a node is dead if its speaker appears to the others to have stopped; see
// announce.Reports.Dead.
//
// A node that recreates one of those objects afterwards is evidently alive and can reach the API server, even if the
// other speakers cannot reach it. Its reports are kept.
func (f *reportFollower) findDeadNodes(
	sessions []*v1alpha1.BGPSession, debounce *debouncer,
) (dead map[model.NodeName]bool, stale []snapshot.Object) {
	if len(f.suspects) == 0 {
		return nil, nil
	}
	dead = maps.Clone(f.suspects)
	for node, objs := range f.reportsOfSuspects(sessions) { // sorted below
		id := subject{node: node}
		lasted := debounce.observe(id, reason.NodeNotAlive, announce.Debounce)
		if !lasted {
			continue
		}
		deletedAt := debounce.current[id].since.Add(announce.Debounce)
		reportedAgain := slices.ContainsFunc(objs, func(obj snapshot.Object) bool {
			return obj.GetCreationTimestamp().After(deletedAt)
		})
		if speaker := f.nodes.Speakers[node]; speaker != nil && !speaker.KubeletLost && reportedAgain {
			delete(dead, node)
			continue
		}
		stale = append(stale, objs...)
	}
	slices.SortFunc(stale, snapshot.CompareNames)
	return dead, stale
}

// reportsOfSuspects returns the ServiceL2Status and BGPSession objects of each suspect, in no particular order.
func (f *reportFollower) reportsOfSuspects(sessions []*v1alpha1.BGPSession) map[model.NodeName][]snapshot.Object {
	out := make(map[model.NodeName][]snapshot.Object, len(f.suspects))
	for node := range f.suspects {
		objs := make([]snapshot.Object, 0, len(f.l2ByNode[node]))
		for s := range f.l2ByNode[node] {
			objs = append(objs, s)
		}
		out[node] = objs
	}
	for _, s := range sessions {
		if node := reporter(s); f.suspects[node] {
			out[node] = append(out[node], s)
		}
	}
	return out
}

// supersededReports returns the statuses of nodes without a speaker, where a node with a speaker has reported the same
// Service since. l2 has the content of the statuses.
func supersededReports(
	statuses []*v1beta1.ServiceL2Status,
	l2 map[model.Part][]announce.Report,
	speakers map[model.NodeName]*announce.Speaker,
) (superseded []*v1beta1.ServiceL2Status) {
	for _, s := range statuses {
		if speakers[reporter(s)] != nil {
			continue
		}
		supersedes := func(r announce.Report) bool {
			return speakers[r.Node] != nil && !r.At.Before(s.CreationTimestamp.Time)
		}
		if slices.ContainsFunc(l2[snapshot.ReportedPart(s)], supersedes) {
			superseded = append(superseded, s)
		}
	}
	return superseded
}

// deleteAll returns the writes that delete objects.
func deleteAll[T snapshot.Object](objs []T) (writes []status.Write) {
	for _, obj := range objs {
		writes = append(writes, status.Write{Object: obj, Delete: true})
	}
	return writes
}
