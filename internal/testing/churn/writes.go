// SPDX-License-Identifier: Apache-2.0

package churn

import (
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Apply carries out some writes of the controller, but loses a few. It skips those whose object has changed since it
// was read.
func (c *Cluster) Apply(writes []status.Write) {
	for i := range writes {
		w := &writes[i]
		current := c.objects[idOf(w.Object)]
		switch {
		case c.OneIn(8):
		case w.Create:
			c.putEncoded(w.Object, patched(w.Object, w))
		case current == nil || current.GetResourceVersion() != w.Object.GetResourceVersion():
		case w.Delete:
			c.remove(idOf(current))
		default:
			c.putEncoded(current, patched(current, w))
		}
	}
}

// patched returns the JSON of an object after the patch of a write.
func patched(obj snapshot.Object, w *status.Write) (encoded []byte) {
	var err error
	switch w.PatchType {
	case types.StrategicMergePatchType:
		encoded, err = strategicpatch.StrategicMergePatch(encode(obj), w.Patch, obj)
	case types.JSONPatchType:
		var operations jsonpatch.Patch
		if operations, err = jsonpatch.DecodePatch(w.Patch); err == nil {
			encoded, err = operations.Apply(encode(obj))
		}
	default:
		encoded, err = jsonpatch.MergePatch(encode(obj), w.Patch)
	}
	utilruntime.Must(err)
	return encoded
}
