// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// RefuseAllocation replaces the allocator's decision for a Service.
func (v *View) RefuseAllocation(key model.ServiceKey, why reason.Reason) {
	*v.decision(key) = ipam.Decision{Key: key, Reason: why}
}

// AddPoolProblem adds a validation result for a pool.
func (v *View) AddPoolProblem(pool string, why reason.Reason) {
	v.problems = append(v.problems, snapshot.Problem{Kind: snapshot.KindPool, Name: pool, Reason: why})
}
