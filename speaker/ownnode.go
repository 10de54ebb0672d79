// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// ownNode remembers the speaker's Node, so that BGP continues if the object is deleted while the node runs, for example
// to register it again. L2 mode cannot use it, because all speakers must agree on the candidates.
type ownNode struct {
	// last is the last version of the Node, or nil.
	last *model.Node
	// restored is config with that Node added, or nil if there is nothing to add.
	config, restored *model.Snapshot
}

// update takes the current objects and configuration. It forgets a deleted Node once Kubernetes has garbage collected
// its speaker Pod: on a retired node, there may be no kubelet left to stop the speaker.
func (o *ownNode) update(objs snapshot.Objects, config *model.Snapshot, self model.NodeName) {
	i, found := config.SearchNode(self)
	isSelf := func(n *corev1.Node) bool { return n.Name == string(self) }
	isOwn := func(p *corev1.Pod) bool { return p.Spec.NodeName == string(self) }
	switch {
	case found:
		*o = ownNode{last: new(config.Nodes[i])}
		o.last.Labels = objs.Nodes[slices.IndexFunc(objs.Nodes, isSelf)].Labels // config has only those in use now
	case o.last == nil || !slices.ContainsFunc(objs.HeraldPods, isOwn):
		*o = ownNode{}
	case config != o.config:
		o.config = config
		o.restored = new(*config)
		o.restored.Nodes = slices.Insert(slices.Clone(config.Nodes), i, *o.last)
	}
}
