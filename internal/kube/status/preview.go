// SPDX-License-Identifier: Apache-2.0

package status

import (
	"encoding/json"
	"maps"
	"slices"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Preview returns the objects as they are once the writes of Controller have succeeded, and whether that changes
// anything that the planners read. The result shares the other objects with o.
//
// The controller holds provisional writes for much longer than it takes to send the others. So Preview applies them
// only if there are no others, and otherwise returns their Services as held.
func Preview(
	o snapshot.Objects, plan ipam.Result, problems []snapshot.Problem, opt ControllerOptions,
) (next snapshot.Objects, changed bool, held sets.Set[model.ServiceKey]) {
	changes := pendingChanges(o, plan.Services, nil)
	limits := newQuotas(o, plan, changes, opt)
	deferAssignments(changes, nil, limits)
	written := map[snapshot.Object]snapshot.Object{}
	held = sets.New[model.ServiceKey]()
	for _, c := range changes { // there may be thousands, so it skips the patches
		svc := withDecision(c.svc, c.Decision, opt.Now)
		setHosts(svc, c.hosts, opt.Now)
		if !sameAllocation(c.svc, svc) {
			written[c.svc] = svc
		}
		if isProvisional(c.Decision) {
			held.Insert(c.Key)
		}
	}
	patches := map[snapshot.Object][]byte{}
	reservations := reservationWrites(o.Reservations, plan.Reservations, limits, opt.Now)
	for _, w := range slices.Concat(reservations, configurationWrites(o, plan.Pools, problems, opt)) {
		patches[w.Object] = w.Patch
	}
	if len(written)+len(patches) == len(held) {
		held.Clear()
	}
	maps.DeleteFunc(written, func(svc, _ snapshot.Object) bool { return held.Has(snapshot.NameOf(svc)) })
	for _, list := range o.Lists() {
		items := list.Items()
		for i, obj := range items {
			if svc := written[obj]; svc != nil {
				items[i] = svc
			} else if patch := patches[obj]; patch != nil {
				items[i] = patched(obj, patch, list.New())
			}
		}
		list.Set(items)
	}
	return o, len(written)+len(patches) > 0, held
}

func sameAllocation(a, b *corev1.Service) bool {
	return maps.Equal(a.Annotations, b.Annotations) &&
		slices.Equal(a.Status.Conditions, b.Status.Conditions) &&
		slices.Equal(snapshot.Assigned(a), snapshot.Assigned(b))
}

// patched applies a merge patch of this package to a custom resource. It decodes the result into empty, and returns it.
func patched(obj snapshot.Object, patch []byte, empty snapshot.Object) snapshot.Object {
	encoded, err := jsonpatch.MergePatch(encode(obj), patch)
	utilruntime.Must(err)
	utilruntime.Must(json.Unmarshal(encoded, empty))
	api.SetDecodeErrorsOf(empty, api.DecodeErrorsOf(obj))
	return empty
}
