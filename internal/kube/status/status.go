// SPDX-License-Identifier: Apache-2.0

// Package status converts plans and problems to API writes: conditions, events, and the status of objects.
//
// The package is pure. It compares the desired state with the cached objects and returns the differences as patches, so
// a converged cluster needs no writes. Patches leave the fields of other controllers alone.
package status

import (
	"encoding/json"
	"net/netip"
	"reflect"
	"time"

	jsonpatch "github.com/evanphx/json-patch/v5"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Write is one API request that brings an object to its desired state. writer.Writer sends it.
type Write struct {
	// Object is the object as it was read. It is shared with the cache and must not be changed.
	Object snapshot.Object
	// Create means that Object does not exist yet, and is created before the Patch is sent.
	Create bool
	// Delete means that Object is deleted. There is no Patch then.
	Delete bool
	// Patch goes to the status subresource. Unless Create or Revokes is set, or the write comes from Uninstalled, it
	// carries the resource version of Object, so that a decision made on a stale snapshot fails instead of undoing a
	// newer change.
	Patch     []byte
	PatchType types.PatchType
	// Complete reports whether a newly created object already has its status, in which case Patch is skipped. Herald's
	// CRDs for per-Service reports have no status subresource, so one request is enough. MetalLB's CRDs have one, which
	// makes the API server drop the status on creation. If Complete is nil, Patch is always sent.
	Complete func(created snapshot.Object) bool
	// Events are sent after the write has succeeded.
	Events []Event
	// Succeeded is called after the Patch has succeeded, if it is not nil. Calls for different writes may overlap.
	Succeeded func()
	// Revokes means that the write only removes IPs from a Service. It is sent first, and does not back off when
	// other writes to the object have failed.
	Revokes bool
	// Provisional means that the write takes a working IP from a Service, for a cause that may be gone in a moment. The
	// caller must confirm the cause before it sends the write.
	Provisional bool
	// Fallback, if set, is sent instead of this write after the API server has rejected a write to the object, or after
	// repeated conflicts. For example, a write that replaces an IP falls back on only removing the old one.
	Fallback *Write
	// Drift describes the change by another controller that this write reverts, or is empty. Repeated writes with
	// Drift back off exponentially.
	Drift string
	// Urgent means that restoring client traffic depends on this write. It is resent if the response is slow.
	Urgent bool
	// Minor means that the write only updates counters, and may be delayed for a moment.
	Minor bool
	// ChangesIPs means that the write changes the IPs of a Service. It is recorded in the journal before it is sent, so
	// that a new leader does not assign the same IPs to another Service.
	ChangesIPs bool
	// Addresses are all IPs that the Service has after a write with ChangesIPs.
	Addresses []netip.Addr
}

// OnSuccess adds a function to those that Succeeded calls.
func (w *Write) OnSuccess(f func()) {
	earlier := w.Succeeded
	w.Succeeded = func() {
		if earlier != nil {
			earlier()
		}
		f()
	}
}

// Event is a core/v1 event about the written object.
type Event struct {
	Type    string // Normal or Warning
	Reason  string
	Message string
}

func normal(why, message string) Event {
	return Event{Type: corev1.EventTypeNormal, Reason: why, Message: message}
}

func warning(why, message string) Event {
	return Event{Type: corev1.EventTypeWarning, Reason: why, Message: message}
}

// statusPatch returns the write that changes the status of one of Herald's custom resources from current to desired,
// and whether the two differ.
func statusPatch(obj snapshot.Object, current, desired any) (Write, bool) {
	if reflect.DeepEqual(current, desired) { // the usual case, and much cheaper than encoding both
		return Write{}, false
	}
	changes, err := jsonpatch.CreateMergePatch(encode(current), encode(desired)) // v4 rounds large counters
	if err != nil {
		panic("status: not an object: " + err.Error())
	}
	if string(changes) == "{}" {
		return Write{}, false
	}
	if reflect.ValueOf(current).IsZero() { // The first write includes zeros, or kubectl would show empty columns.
		changes = encode(desired)
	}
	p := patch{
		Metadata: patchMeta{ResourceVersion: obj.GetResourceVersion(), UID: string(obj.GetUID())},
		Status:   json.RawMessage(changes),
	}
	return Write{Object: obj, PatchType: types.MergePatchType, Patch: encode(p)}, true
}

// setCondition puts a condition into a list, and reports whether the list has changed. The transition time changes
// only when the status of the condition does.
func setCondition(list *[]metav1.Condition, c metav1.Condition, now time.Time) bool {
	c.Message = truncate(c.Message)
	c.LastTransitionTime = metav1.NewTime(now.Truncate(time.Second))
	return meta.SetStatusCondition(list, c)
}

// setReason is setCondition for a condition of obj that shows a reason. It is True if the reason is good.
func setReason(list *[]metav1.Condition, kind string, why reason.Reason, obj metav1.Object, now time.Time) bool {
	return setCondition(list, conditionOf(kind, why, obj), now)
}

// showsReason reports whether setReason would leave a condition as it is. c may be nil.
func showsReason(c *metav1.Condition, why reason.Reason, obj metav1.Object) bool {
	if c == nil {
		return false
	}
	desired := conditionOf(c.Type, why, obj)
	desired.LastTransitionTime = c.LastTransitionTime
	return *c == desired
}

// conditionOf returns the condition of obj that shows a reason.
func conditionOf(kind string, why reason.Reason, obj metav1.Object) metav1.Condition {
	c := metav1.Condition{
		Type:               kind,
		Status:             metav1.ConditionFalse,
		Reason:             string(why.Code),
		Message:            why.Text,
		ObservedGeneration: obj.GetGeneration(),
	}
	if why.Good() {
		c.Status = metav1.ConditionTrue
	}
	return c
}

// conditionChanged reports whether the condition of the given type is new, or has a different reason or message.
// Callers use it to decide whether to emit an event. The condition must exist in after.
func conditionChanged(before, after []metav1.Condition, kind string) bool {
	old := meta.FindStatusCondition(before, kind)
	current := meta.FindStatusCondition(after, kind)
	return old == nil || old.Reason != current.Reason || old.Message != current.Message
}

// truncate shortens a message to a readable length, well within the API's limit of 32768 bytes.
func truncate(s string) string {
	const limit = 4096
	return prose.Truncate(s, limit)
}

// encode is json.Marshal for values that can always be marshalled.
func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("status: cannot encode a patch: " + err.Error())
	}
	return b
}
