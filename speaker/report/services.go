// SPDX-License-Identifier: Apache-2.0

package report

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/speaker/announced"
)

// serviceTracker finds the Services whose reports may be out of date, and keeps the totals over all Services.
type serviceTracker struct {
	// setting and state are those of the last update.
	setting setting
	state   announced.State
	totals  totals

	tables      snapshot.Tables
	l2Statuses  snapshot.Index[*v1beta1.ServiceL2Status]
	bgpStatuses snapshot.Index[*v1beta1.ServiceBGPStatus]
	// ofMetalLB counts the objects in those tables that a MetalLB speaker on this node has written.
	ofMetalLB int

	conflicts conflictsByVIP
	// open are the Services that the next call of writes must look at.
	open map[model.ServiceKey]bool
}

// setting is what concerns the reports about all Services. If it changes, the tracker starts again from empty tables.
type setting struct {
	self   status.Speaker
	config *model.Snapshot
	host   host
}

// conflictsByVIP has the address conflicts of a node.
type conflictsByVIP map[netip.Addr][]l2.Conflict

// update takes the current input.
func (t *serviceTracker) update(in *Input) {
	current := setting{self: in.Self, config: in.Plan.Config, host: in.Node.host()}
	if current.config != t.setting.config || !reflect.DeepEqual(current, t.setting) {
		*t = serviceTracker{setting: current, open: map[model.ServiceKey]bool{}}
	}

	state := announced.State{Plan: *in.Plan, L2: in.Node.L2.VIPs, BGP: in.Node.Routes.Services}
	for _, key := range state.ReplannedSince(&t.state) {
		t.totals.add(&t.setting.host, &t.state, key, -1)
		t.totals.add(&t.setting.host, &state, key, +1)
		t.open[key] = true
	}
	t.state = state

	t.ofMetalLB += addedByMetalLB(in.Self, in.Tables.L2Statuses, t.tables.L2Statuses)
	t.ofMetalLB += addedByMetalLB(in.Self, in.Tables.BGPStatuses, t.tables.BGPStatuses)
	t.tables = in.Tables
	t.l2Statuses.Update(in.Tables.L2Statuses, snapshot.ReportedService, t.open)
	t.bgpStatuses.Update(in.Tables.BGPStatuses, serviceOfBGPStatus, t.open)

	// The description of a conflict depends on much else, so its Services stay open until it has ended.
	t.reopenConflicts()
	t.conflicts = conflictsByVIP{}
	for _, c := range in.Node.L2.Conflicts {
		t.conflicts[c.Address] = append(t.conflicts[c.Address], c)
	}
	t.reopenConflicts()
}

func (t *serviceTracker) reopenConflicts() {
	for vip := range t.conflicts { // in any order
		for _, svc := range t.state.Plan.ServicesAt(vip) {
			t.open[svc.Key] = true
		}
	}
}

// reopenAll opens each Service that the node announces. The reports about any other are being deleted anyway.
func (t *serviceTracker) reopenAll() {
	for _, key := range t.state.ChangedSince(&announced.State{}) {
		t.open[key] = true
	}
}

// writes returns the writes for the open Services. Those that need none are no longer open.
func (t *serviceTracker) writes(of func(model.ServiceKey, conflictsByVIP) []status.Write) (all []status.Write) {
	keys := slices.SortedFunc(maps.Keys(t.open), model.ServiceKey.Compare)
	t.open = map[model.ServiceKey]bool{}
	for _, key := range keys {
		if writes := of(key, t.conflicts); len(writes) > 0 {
			all = append(all, writes...)
			t.open[key] = true
		}
	}
	return all
}

// addedByMetalLB returns by how much the number of MetalLB's objects for this node has grown between two tables.
func addedByMetalLB[T snapshot.TableObject](self status.Speaker, current, old snapshot.Table[T]) (added int) {
	var none T
	for c := range current.Since(old) {
		if c.Before != none && self.SharesNode(c.Before) {
			added--
		}
		if c.After != none && self.SharesNode(c.After) {
			added++
		}
	}
	return added
}

func serviceOfBGPStatus(s *v1beta1.ServiceBGPStatus) model.ServiceKey {
	return model.ServiceKey{Namespace: s.Status.ServiceNamespace, Name: s.Status.ServiceName}
}
