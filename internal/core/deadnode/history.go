// SPDX-License-Identifier: Apache-2.0

package deadnode

import (
	"maps"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// History is what one controller has done. It is lost when the controller restarts: then the kubelet restores the Pods.
type History map[model.NodeName]NodeHistory

// NodeHistory is what was done about one node.
type NodeHistory struct {
	// Marked are the Pods that were marked since the node died, with their versions after that. One without a version
	// cannot be restored: it was deleted, or somebody else has changed it.
	Marked map[Pod]string
	// LastMarked is when Pods of the node were marked last, and Restored when they were restored last.
	LastMarked, LastRestored time.Time
	// LastMassFailure is when it was last one of too many dead nodes.
	LastMassFailure time.Time
}

// Record records a Change: the versions that the Pods have after it.
func (h History) Record(c Change, versions map[Pod]string, now time.Time) {
	past := h[c.Node]
	switch {
	case c.Alive:
		past.Marked = nil
		if len(c.Pods) > 0 {
			past.LastRestored = now
		}
	case c.MassFailure:
		past.LastMassFailure = now
	case len(versions) > 0:
		if past.Marked == nil {
			past.Marked = map[Pod]string{}
		}
		maps.Copy(past.Marked, versions)
		past.LastMarked = now
	}
	h[c.Node] = past
}
