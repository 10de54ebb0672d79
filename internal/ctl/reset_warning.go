// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"

	"github.com/heraldlb/herald/internal/core/model"
)

// DrainWarning warns that draining a node resets connections for lack of connection draining, or returns "".
func (v *View) DrainWarning(node string) string {
	name := model.NodeName(node)
	if len(v.l2Handovers(name)) == 0 && len(v.bgpHandovers(name)) == 0 {
		return ""
	}
	return v.resetWarning(node)
}

// MoveWarning warns that some moves reset connections for lack of connection draining, or returns "".
func (v *View) MoveWarning(moves ...Move) string {
	for _, m := range moves {
		// It is the new owner that forwards the connections.
		if warning := v.resetWarning(m.To); warning != "" {
			return warning
		}
	}
	return ""
}

// resetWarning returns a warning if a node's data plane prevents connection draining, or if its speaker is known to run
// without speaker.netAdmin.
func (v *View) resetWarning(node string) string {
	if why := v.whyDataPlaneCannotDrain(model.NodeName(node)); why != "" {
		return "established connections may be reset: " + why
	}
	if state := v.states[node]; state == nil || state.Rules != nil {
		return ""
	}
	return fmt.Sprintf("established connections will be reset, because connection draining is off on node %q. "+
		"To keep TCP connections, set speaker.netAdmin: true in the chart values", node)
}
