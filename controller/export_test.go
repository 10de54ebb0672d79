// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"time"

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
	objs snapshot.Objects, tables snapshot.Tables, memos model.Memos, inFlight []status.InFlight, now time.Time,
) ([]status.Write, []model.Remembered) {
	in := allocationInput{objs: objs, services: tables.Services, memos: memos, inFlight: inFlight, now: now}
	p.planner.update(in)
	p.planner.converted.Accepted = nil
	return p.planner.decide().writes, in.forAllocator(model.Services{}).Snapshot(&model.Snapshot{}).Remembered
}

// DescribeWrites returns all that the Writer sends or records for each write.
var DescribeWrites = describeWrites

// SplitTables returns objects as a cache would.
var SplitTables = splitTables
