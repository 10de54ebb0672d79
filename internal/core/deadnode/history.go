// SPDX-License-Identifier: Apache-2.0

package deadnode

import (
	"maps"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// History records which Pods one controller has marked and restored, by node. It is lost when the controller restarts;
// the kubelet then restores the Pods.
type History map[model.NodeName]NodeHistory

// NodeHistory is the part of a History that concerns one node. A zero time means never.
type NodeHistory struct {
	// Marked maps the Pods that were marked not ready since the node failed to their resource versions after that. A
	// Pod with an empty version cannot be restored: it was deleted, or somebody else has changed it.
	Marked map[Pod]string
	// LastMarked is when Pods of the node were last marked not ready.
	LastMarked time.Time
	// LastRestored is when Pods of the node were last made ready again.
	LastRestored time.Time
	// LastMassFailure is when the node was last dead during a mass failure; see Change.MassFailure.
	LastMassFailure time.Time
}

// Record notes that a Change was applied. versions holds the resource version of each Pod that was patched.
func (h History) Record(c Change, versions map[Pod]string, now time.Time) {
	node := h[c.Node]
	switch {
	case c.Alive:
		node.Marked = nil
		if len(c.Pods) > 0 {
			node.LastRestored = now
		}
	case c.MassFailure:
		node.LastMassFailure = now
	case len(versions) > 0:
		if node.Marked == nil {
			node.Marked = map[Pod]string{}
		}
		maps.Copy(node.Marked, versions)
		node.LastMarked = now
	}
	h[c.Node] = node
}
