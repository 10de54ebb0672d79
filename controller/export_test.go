// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Planner is the allocation planner of one process.
type Planner struct{ planner *allocationPlanner }

// NewPlanner returns a Planner that has seen nothing.
func NewPlanner(opts snapshot.Options) Planner {
	r := &allocationReconciler{opts: Options{Options: opts}}
	return Planner{r.newPlanner()}
}

// Plan returns the writes of a reconcile, and the remembered IPs as a plan of the whole cluster would get them. It
// does not record accepted versions, so an invalid edit takes effect.
func (p Planner) Plan(
	objs snapshot.Objects, tables snapshot.Tables, memos model.Memos, inFlight []status.InFlight,
	losing sets.Set[model.ServiceKey], now time.Time,
) ([]status.Write, []model.Remembered) {
	in := allocationInput{objs: objs, services: tables.Services, memos: memos, inFlight: inFlight, losing: losing, now: now}
	p.planner.update(in)
	p.planner.converted.Accepted = nil
	return p.planner.decide().writes, in.forAllocator(model.Services{}).Snapshot(&model.Snapshot{}).Remembered
}

// Revocations holds back the provisional writes of one process.
type Revocations struct{ revocations }

// Confirm calls catchUp if a revocation is due.
func (r *Revocations) Confirm(now time.Time, catchUp func()) {
	_ = r.confirm(func() time.Time { return now }, func() error {
		catchUp()
		return nil
	})
}

// Hold returns the writes that may be sent now, and the Services whose writes are held.
func (r *Revocations) Hold(
	writes []status.Write, objs snapshot.Objects, now time.Time,
) ([]status.Write, sets.Set[model.ServiceKey]) {
	return r.hold(writes, objs.Pools, now)
}

// Losing returns the Services that the latest plan takes a working IP from.
func (r *Revocations) Losing() sets.Set[model.ServiceKey] { return r.losing() }

// NextDue returns when a held revocation is due, or the zero time.
func (r *Revocations) NextDue(now time.Time) time.Time { return r.nextDue(now) }

// DescribeWrites returns all that the Writer sends or records for each write.
var DescribeWrites = describeWrites

// SplitTables returns objects as a cache would.
var SplitTables = splitTables
