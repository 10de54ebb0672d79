// SPDX-License-Identifier: Apache-2.0

// Package status turns plans and problems into what the cluster should show:
// conditions, events, and the status of objects.
//
// It is pure. It compares what is wanted with the objects as they were read,
// and returns only differences, as patches: in a settled cluster there are
// none. A patch touches nothing that somebody else writes.
package status

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Write is one request that makes an object show what it should.
type Write struct {
	// Object is the object as it was read. It is shared and must not be
	// changed.
	Object snapshot.Object
	// Create means that the object does not exist and is made first, as it is
	// here. Delete means that it goes; there is no patch then.
	Create, Delete bool
	// Patch goes to the status subresource. It carries the resource version
	// of Object (unless Create or Takes is set), so that a decision made on an
	// old reading fails instead of undoing something newer.
	Patch     []byte
	PatchType types.PatchType
	// Complete reports whether an object that was created shows its status already,
	// so that there is no need of the Patch: kinds without a status subresource are
	// created whole, unless the definition of another load balancer is installed,
	// which has one. Nil: the Patch is always needed.
	Complete func(made snapshot.Object) bool
	// Events are sent when the write has succeeded.
	Events []Event
	// Revokes means that the write only takes addresses from a Service. It comes first, and does
	// not wait because other writes to the object have failed.
	Revokes bool
	// Fallback replaces the write after a write to the object has failed. Nil: the write waits.
	Fallback *Write
	// Drift says what another program has done that the write undoes; empty: nothing. Such writes wait longer each time.
	Drift string
	// Urgent means that clients wait for the Patch. It is sent again if the answer is late.
	Urgent bool
	// Minor writes only bring counters up to date and may wait a moment.
	Minor bool
	// ChangesIPs means that the write changes the addresses of a Service; Addresses
	// are all that it has afterwards. Such writes are recorded in the journal
	// before they are sent.
	ChangesIPs bool
	Addresses  []netip.Addr
}

// Event is a core/v1 event about the written object.
type Event struct {
	Type    string // Normal or Warning
	Reason  string
	Message string
}

// update returns the write that gives an object of Herald's own kinds another status, and whether it has not got this one
// already.
func update(obj snapshot.Object, have, want any) (Write, bool) {
	after := fields(want)
	changes := differences(fields(have), after)
	if len(changes) == 0 {
		return Write{}, false
	}
	if reflect.ValueOf(have).IsZero() { // It was never written: kubectl shows zeros only if they are there.
		for name, value := range after {
			changes[name] = value
		}
	}
	p := patch{Metadata: patchMeta{ResourceVersion: obj.GetResourceVersion(), UID: string(obj.GetUID())}, Status: changes}
	return Write{Object: obj, PatchType: types.MergePatchType, Patch: encode(p)}, true
}

// differences returns a merge patch (RFC 7386). It must name all that goes, also inside of a field.
func differences(before, after map[string]json.RawMessage) map[string]any {
	changes := map[string]any{}
	for name := range before {
		changes[name] = nil // removes it
	}
	for name, value := range after {
		switch old := before[name]; {
		case bytes.Equal(old, value):
			delete(changes, name)
		case len(old) > 0 && old[0] == '{' && value[0] == '{':
			changes[name] = differences(fields(old), fields(value))
		default:
			changes[name] = value
		}
	}
	return changes
}

func fields(status any) map[string]json.RawMessage {
	var out map[string]json.RawMessage
	if err := json.Unmarshal(encode(status), &out); err != nil {
		panic("status: not an object: " + err.Error())
	}
	return out
}

// set puts a condition into a list, and reports whether that makes a difference. Its time changes only when its status
// does.
func set(list *[]metav1.Condition, c metav1.Condition, now time.Time) bool {
	c.Message = bounded(c.Message)
	c.LastTransitionTime = metav1.NewTime(now.Truncate(time.Second))
	return meta.SetStatusCondition(list, c)
}

// news reports whether a condition says something else than before, which is worth an event.
func news(before []metav1.Condition, now metav1.Condition) bool {
	old := meta.FindStatusCondition(before, now.Type)
	return old == nil || old.Reason != now.Reason || old.Message != now.Message
}

// say is set for a condition that says a reason about an object.
func say(list *[]metav1.Condition, kind string, why reason.Reason, about metav1.Object, now time.Time) bool {
	c := metav1.Condition{
		Type: kind, Status: metav1.ConditionFalse, Reason: string(why.Code), Message: why.Text, ObservedGeneration: about.GetGeneration(),
	}
	if why.Good() {
		c.Status = metav1.ConditionTrue
	}
	return set(list, c, now)
}

// bounded keeps a message within what the API accepts (32768 bytes) and a
// person reads.
func bounded(s string) string {
	const limit = 4096
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "..."
}

// encode is json.Marshal for values that always can be marshalled.
func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("status: cannot encode a patch: " + err.Error())
	}
	return b
}
