// SPDX-License-Identifier: Apache-2.0

package ipam

import "github.com/heraldlb/herald/internal/core/model"

// FirstPlan is Plan without the last resort, which only leaves out some of the occupied addresses.
func FirstPlan(s model.Snapshot) Result { return plan(s, nil).result() }
