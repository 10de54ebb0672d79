// SPDX-License-Identifier: Apache-2.0

package deadnode

import (
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// History records what one controller has observed and which Pods it has marked, by node. It is lost when the
// controller restarts; the kubelet then restores the Pods.
type History map[model.NodeName]NodeHistory

// NodeHistory is the part of a History that concerns one node. A zero time means never.
type NodeHistory struct {
	// Marked maps the Pods that were marked not ready since the node failed to their resource versions after that. A
	// Pod with an empty version cannot be restored: it was deleted, or somebody else has changed it.
	Marked map[Pod]string
	// LastMarked is when Pods of the node were last marked not ready.
	LastMarked time.Time
	// SilentSince is when the node's current run of failed probes began.
	SilentSince time.Time
	// LastMassFailure is when the node was last dead while more than a third of the nodes were. No Pods are marked
	// during such a failure, or shortly after it.
	LastMassFailure time.Time
}

// Record notes that a Change was applied. versions holds the resource version of each Pod that was patched.
func (h History) Record(c Change, versions map[Pod]string, now time.Time) {
	node := h[c.Node]
	switch {
	case c.Alive:
		node.Marked = nil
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

// RecordSilent starts or continues the silence timer of the nodes in Result.Silent, and resets it for all others.
func (h History) RecordSilent(silent []model.NodeName, now time.Time) {
	for name, node := range h { // the entries are independent
		if !slices.Contains(silent, name) {
			node.SilentSince = time.Time{}
			h[name] = node
		}
	}
	for _, name := range silent {
		if node := h[name]; node.SilentSince.IsZero() {
			node.SilentSince = now
			h[name] = node
		}
	}
}
