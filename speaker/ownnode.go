// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// ownNode remembers the speaker's Node, so that BGP continues if the object is deleted while the node runs, for example
// to register it again. L2 mode cannot use it, because all speakers must agree on the candidates.
type ownNode struct {
	// last is the last version of the Node, or nil.
	last *model.Node
}

// update records the Node of a snapshot. It forgets a deleted Node once Kubernetes has garbage collected its speaker
// Pod: on a retired node, there may be no kubelet left to stop the speaker.
func (o *ownNode) update(s *model.Snapshot, speakers []*corev1.Pod, self model.NodeName) {
	if i, found := s.SearchNode(self); found {
		o.last = new(s.Nodes[i])
		return
	}
	if !slices.ContainsFunc(speakers, func(p *corev1.Pod) bool { return p.Spec.NodeName == string(self) }) {
		o.last = nil
	}
}

// restore returns a copy of s with the remembered Node. If there is nothing to add, it returns s and false.
func (o *ownNode) restore(s *model.Snapshot) (_ *model.Snapshot, restored bool) {
	if o.last == nil {
		return s, false
	}
	i, found := s.SearchNode(o.last.Name)
	if found {
		return s, false
	}
	withNode := *s
	withNode.Nodes = slices.Insert(slices.Clone(s.Nodes), i, *o.last)
	return &withNode, true
}
