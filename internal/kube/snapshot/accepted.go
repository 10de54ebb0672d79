// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
)

// The controller records the spec that it has accepted in the status of each configuration object. While the current
// spec is rejected, the accepted one stays in effect. See docs/development/design.md#the-last-valid-version.

// ObjectID identifies a configuration object in Herald's namespace.
type ObjectID struct{ Kind, Name string }

// versions are the current and the accepted spec of one object.
type versions[Spec any] struct {
	id      ObjectID
	obj     Object
	current *Spec
	// accepted is nil if the controller has never accepted the object.
	accepted           *Spec
	acceptedGeneration int64
}

func versionsOf[Spec any](kind string, obj Object, current *Spec, record v1beta1.AcceptedVersion) versions[Spec] {
	return versions[Spec]{
		id:                 ObjectID{Kind: kind, Name: obj.GetName()},
		obj:                obj,
		current:            current,
		accepted:           AcceptedSpec[Spec](record),
		acceptedGeneration: record.Generation,
	}
}

// AcceptedSpec decodes the spec in status.accepted. It returns nil if that is missing or malformed.
func AcceptedSpec[Spec any](record v1beta1.AcceptedVersion) *Spec {
	spec := new(Spec)
	if json.Unmarshal([]byte(record.Spec), spec) != nil {
		return nil
	}
	return spec
}

// inEffect converts the version of an object that is in effect, and reports the problems of the current spec.
//
//   - If there is an accepted version, and the current spec is unusable or adds an error, it returns the accepted one.
//   - Otherwise, if the current spec is unusable, it returns what could be converted, and false.
//   - Otherwise, it accepts and returns the current spec.
//
// convert gets a shallow copy of a spec. It may replace fields that must not be recorded as they are.
func inEffect[Spec, Model any](b *builder, x versions[Spec], convert func(*validator, *Spec) Model) (Model, bool) {
	delete(b.accepted, x.id) // from an earlier round of untilSettled
	firstProblem := len(b.problems)
	v := b.newValidator(x.id.Kind, x.obj)
	spec := *x.current
	current := convert(v, &spec)

	if x.accepted != nil && len(v.errors) > 0 {
		previous := silentValidator(x.id)
		fallback := convert(previous, new(*x.accepted))
		if v.invalid || v.hasErrorsBeyond(previous) {
			b.fellBack[x.id] = true
			mentionFallback(b.problems[firstProblem:], x.acceptedGeneration)
			return fallback, true
		}
	}
	if v.invalid {
		return current, false
	}
	if encoded, err := json.Marshal(spec); err == nil {
		b.accepted[x.id] = v1beta1.AcceptedVersion{
			Generation: x.obj.GetGeneration(),
			Spec:       string(encoded),
			Aggregates: v.aggregates,
		}
	}
	return current, true
}

// silentValidator returns a validator whose problems are not reported.
func silentValidator(id ObjectID) *validator { return new(builder).validatorFor(id.Kind, id.Name) }

// hasErrorsBeyond reports whether v has found an error that other has not. An error in both versions, such as a
// reference to a deleted BFDProfile, is no reason to reject an edit.
func (v *validator) hasErrorsBeyond(other *validator) bool {
	return slices.ContainsFunc(v.errors, func(e errorID) bool { return !slices.Contains(other.errors, e) })
}

// mentionFallback adds to each error which version stays in effect.
func mentionFallback(problems []Problem, generation int64) {
	for i := range problems {
		if why := &problems[i].Reason; !why.Good() {
			why.Text += fmt.Sprintf(" (the last valid version, generation %d, stays in effect)", generation)
			problems[i].FellBack = true
		}
	}
}

// untilSettled repeats the conversion of objects that can conflict with each other until the result is stable. Pools
// conflict over ranges, and Communities over alias names.
//
// The first round considers the current specs, oldest first, so two pools can swap their ranges. An object that has to
// fall back on its accepted version is added to fellBack: in the next round, that version makes its claims before all
// others. A conflict therefore invalidates the object that was edited, regardless of age.
//
// For example, the older pool a is extended to overlap pool b. In the first round, a claims the range and b is
// rejected. In the second, b has fallen back and claims the range first, so the edit of a is rejected instead.
func untilSettled[Model any](b *builder, round func() Model) Model {
	firstProblem := len(b.problems)
	for {
		before := len(b.fellBack)
		out := round()
		if len(b.fellBack) == before {
			return out
		}
		b.problems = b.problems[:firstProblem]
	}
}
