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
	// restored is the configuration with that Node added, or nil if there is nothing to add.
	restored *model.Snapshot
}

// update takes a new configuration. It forgets a deleted Node once Kubernetes has garbage collected its speaker Pod: on
// a retired node, there may be no kubelet left to stop the speaker.
func (o *ownNode) update(config *model.Snapshot, speakers []*corev1.Pod, self model.NodeName) {
	i, found := config.SearchNode(self)
	isOwn := func(p *corev1.Pod) bool { return p.Spec.NodeName == string(self) }
	switch {
	case found:
		*o = ownNode{last: new(config.Nodes[i])}
	case o.last == nil || !slices.ContainsFunc(speakers, isOwn):
		*o = ownNode{}
	default:
		o.restored = new(*config)
		o.restored.Nodes = slices.Insert(slices.Clone(config.Nodes), i, *o.last)
	}
}
