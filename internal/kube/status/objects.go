// SPDX-License-Identifier: Apache-2.0

package status

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// ControllerOptions are the inputs of Controller that are neither objects nor part of the plan.
type ControllerOptions struct {
	// Namespace is Herald's own.
	Namespace string
	// Now is the transition time of new conditions.
	Now time.Time
	// InFlight are the writes to Services whose outcome is unknown.
	InFlight []InFlight
	// Pools have the IPv6 prefixes and DHCP leases that the status of each pool should show (see dynamic.Next),
	// and the quotas.
	Pools []model.Pool
	// Accepted has the specs to save in status.accepted, on which an object falls back after an invalid edit. Objects
	// without an entry keep their status.accepted.
	Accepted snapshot.Accepted
}

// Controller returns the writes that apply the plan and publish the problems. They are ordered by kind: Services,
// IPReservations, configuration objects, and finally the controller's ConfigurationState.
func Controller(o snapshot.Objects, plan ipam.Result, problems []snapshot.Problem, opt ControllerOptions) []Write {
	inFlight := indexInFlight(opt.InFlight)
	changes := pendingChanges(o, plan.Services, inFlight)
	limits := newQuotas(o, plan, changes, opt)
	deferAssignments(changes, inFlight, limits)
	out := serviceWrites(changes, opt.Now)
	for _, svc := range o.Services {
		if w, needed := release(svc); needed {
			out = append(out, w)
		}
	}
	out = append(out, reservationWrites(o.Reservations, plan.Reservations, limits, opt.Now)...)
	out = append(out, configurationWrites(o, plan.Pools, problems, opt)...)
	if w, needed := ControllerState(o.ConfigurationStates, problems, nil, opt); needed {
		out = append(out, w)
	}
	return out
}

// configObject is a configuration object of any kind, with the part of its status that all kinds share.
type configObject struct {
	snapshot.Object
	kind   string
	status v1beta1.ConfigurationStatus
}

// configObjects lists the configuration objects of all kinds.
func configObjects(o snapshot.Objects) []configObject {
	var out []configObject
	for _, list := range o.Configuration() {
		for _, obj := range list.Items() {
			out = append(out, configObject{Object: obj, kind: list.Kind, status: sharedStatus(obj)})
		}
	}
	return out
}

// sharedStatus returns the part of the status that all configuration kinds have. Only pools have more.
func sharedStatus(obj snapshot.Object) v1beta1.ConfigurationStatus {
	if pool, isPool := obj.(*v1beta1.IPAddressPool); isPool {
		return v1beta1.ConfigurationStatus{Accepted: pool.Status.Accepted, Conditions: pool.Status.Conditions}
	}
	return reflect.ValueOf(obj).Elem().FieldByName("Status").Interface().(v1beta1.ConfigurationStatus)
}

// configurationWrites returns the writes for the status of the configuration objects in Herald's namespace.
func configurationWrites(
	o snapshot.Objects, usage []ipam.Usage, problems []snapshot.Problem, opt ControllerOptions,
) []Write {
	byObject := map[snapshot.ObjectID][]snapshot.Problem{}
	for _, p := range problems {
		id := snapshot.ObjectID{Kind: p.Kind, Name: p.Name}
		byObject[id] = append(byObject[id], p)
	}
	byPool := make(map[string]ipam.Usage, len(usage))
	for _, u := range usage {
		byPool[u.Name] = u
	}
	var out []Write
	for _, obj := range configObjects(o) {
		if obj.GetNamespace() != opt.Namespace || obj.GetDeletionTimestamp() != nil {
			continue
		}
		id := snapshot.ObjectID{Kind: obj.kind, Name: obj.GetName()}
		accepted, isCurrent := opt.Accepted[id]
		if !isCurrent {
			accepted = obj.status.Accepted
		}
		var w Write
		var needed bool
		if pool, isPool := obj.Object.(*v1beta1.IPAddressPool); isPool {
			w, needed = poolWrite(pool, accepted, byObject[id], byPool[pool.Name], opt)
		} else {
			w, needed = validityWrite(obj, accepted, byObject[id], opt.Now)
		}
		if needed {
			out = append(out, w)
		}
	}
	return out
}

// validityWrite returns the write for the status of any kind but a pool, and whether it is needed.
func validityWrite(
	obj configObject, accepted v1beta1.AcceptedVersion, problems []snapshot.Problem, now time.Time,
) (Write, bool) {
	current := obj.status
	desired := v1beta1.ConfigurationStatus{Accepted: accepted, Conditions: slices.Clone(current.Conditions)}
	setReason(&desired.Conditions, api.ConditionValid, validity(problems, ineffectiveFields(obj.Object)), obj, now)
	w, needed := statusPatch(obj.Object, current, desired)
	w.Events = invalidEvents(current.Conditions, desired.Conditions)
	return w, needed
}

// poolWrite returns the write for the status of a pool, and whether it is needed.
func poolWrite(
	pool *v1beta1.IPAddressPool,
	accepted v1beta1.AcceptedVersion,
	problems []snapshot.Problem,
	usage ipam.Usage,
	opt ControllerOptions,
) (Write, bool) {
	desired := pool.Status
	desired.Accepted = accepted
	if i := slices.IndexFunc(opt.Pools, func(p model.Pool) bool { return p.Name == pool.Name }); i >= 0 {
		desired = withSources(desired, &opt.Pools[i])
	}
	_, sourcesChanged := statusPatch(pool, pool.Status, desired)

	desired.Conditions = slices.Clone(pool.Status.Conditions)
	why := validity(problems, occupiedRemark(usage.Occupied))
	validityChanged := setReason(&desired.Conditions, api.ConditionValid, why, pool, opt.Now)
	setCounters(&desired, usage)

	w, needed := statusPatch(pool, pool.Status, desired)
	w.Minor = !validityChanged && !sourcesChanged // Services wait for new prefixes and leases
	w.Events = invalidEvents(pool.Status.Conditions, desired.Conditions)
	return w, needed
}

// ineffectiveFields explains which fields of a valid object have no effect. The result is empty or begins with a space.
func ineffectiveFields(obj snapshot.Object) string {
	switch x := obj.(type) {
	case *v1beta1.BFDProfile:
		if ptr.Deref(x.Spec.EchoMode, false) {
			return " echoMode has no effect: Herald does not support BFD echo. " +
				"Use the intervals and detectMultiplier instead."
		}
	case *v1beta2.BGPPeer:
		if x.Spec.DisableMP {
			return " disableMP is deprecated and has no effect: remove it."
		}
	}
	return ""
}

// occupiedRemark explains which IPs a pool does not allocate, because they are in use elsewhere. The result is empty or
// begins with a space.
func occupiedRemark(occupied []model.Occupied) string {
	const maxListed = 10
	if len(occupied) == 0 {
		return ""
	}
	var parts []string
	for _, o := range occupied[:min(len(occupied), maxListed)] {
		parts = append(parts, fmt.Sprintf("%s (%s)", o.IP, o.By))
	}
	return " These addresses are excluded because they are in use: " + prose.Join(parts, ", ", len(occupied)) + "."
}

// validity returns the reason of the Valid condition of an object. The remark is shown only if the object is valid.
func validity(problems []snapshot.Problem, remark string) reason.Reason {
	if errs := errorsOnly(problems); len(errs) > 0 {
		return reason.Reason{Code: errs[0].Reason.Code, Text: joinProblems(errs)}
	}
	out := reason.Reason{Code: reason.ObjectValid, Text: "The object is in use." + remark}
	if len(problems) > 0 {
		out.Code = problems[0].Reason.Code
		out.Text += " " + joinProblems(problems)
	}
	return out
}

// invalidEvents returns the event for an object that has become invalid, or is invalid for a new reason.
func invalidEvents(before, after []metav1.Condition) []Event {
	valid := meta.FindStatusCondition(after, api.ConditionValid)
	if valid.Status == metav1.ConditionTrue || !conditionChanged(before, after, api.ConditionValid) {
		return nil
	}
	return []Event{warning(api.EventInvalid, valid.Message)}
}

// errorsOnly omits the problems that are only informational.
func errorsOnly(problems []snapshot.Problem) []snapshot.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p snapshot.Problem) bool { return p.Reason.Good() })
}

func joinProblems(problems []snapshot.Problem) string {
	parts := make([]string, len(problems))
	for i, p := range problems {
		parts[i] = p.Reason.Text
	}
	return truncate(strings.Join(parts, "; "))
}

// setCounters puts the numbers of assigned, available and reserved IPs into the status of a pool.
func setCounters(status *v1beta1.IPAddressPoolStatus, usage ipam.Usage) {
	status.AssignedIPv4 = usage.IPv4.Assigned
	status.AssignedIPv6 = usage.IPv6.Assigned
	status.AvailableIPv4 = usage.IPv4.Available
	status.AvailableIPv6 = usage.IPv6.Available
	status.ReservedIPv4 = usage.IPv4.Reserved
	status.ReservedIPv6 = usage.IPv6.Reserved
	status.UsedIPv4 = usedColumn(usage.IPv4)
	status.UsedIPv6 = usedColumn(usage.IPv6)
}

// usedColumn returns "assigned/total" for kubectl get. It is empty for a family of which the pool has no IPs.
func usedColumn(c ipam.Count) string {
	switch c.Total {
	case 0:
		return ""
	case math.MaxInt64:
		return fmt.Sprintf("%d/2^63+", c.Assigned)
	}
	return fmt.Sprintf("%d/%d", c.Assigned, c.Total)
}

// ControllerState returns the write for the ConfigurationState of the controller, and whether it is needed. readErr is
// why the configuration could not be read, or nil. As in MetalLB, only the problems of pools count, because the
// controller uses nothing else.
func ControllerState(
	current []*v1beta1.ConfigurationState, problems []snapshot.Problem, readErr error, opt ControllerOptions,
) (Write, bool) {
	ofPools := slices.DeleteFunc(slices.Clone(problems), func(p snapshot.Problem) bool {
		return p.Kind != snapshot.KindPool
	})
	obj, exists := findState(current, metav1.ObjectMeta{
		Namespace: opt.Namespace,
		Name:      api.ComponentController,
		Labels:    map[string]string{api.LabelComponentType: api.ComponentController},
	})
	return stateWrite(obj, exists, summarize(api.ConditionPoolReconcilerValid, ofPools, readErr), opt.Now)
}

// findState returns the ConfigurationState with the namespace and name of desired, and true. If there is none, it
// returns a new object with that metadata, and false.
func findState(current []*v1beta1.ConfigurationState, desired metav1.ObjectMeta) (*v1beta1.ConfigurationState, bool) {
	for _, obj := range current {
		if obj.Namespace == desired.Namespace && obj.Name == desired.Name {
			return obj, true
		}
	}
	return &v1beta1.ConfigurationState{ObjectMeta: desired}, false
}

// summarize returns a status that says whether the configuration as a whole is valid. It has one condition, of the
// given type.
func summarize(kind string, problems []snapshot.Problem, readErr error) v1beta1.ConfigurationStateStatus {
	out := v1beta1.ConfigurationStateStatus{Result: v1beta1.ConfigurationValid}
	condition := metav1.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: api.ReasonReconciled}
	errs := errorsOnly(problems)
	switch {
	case readErr != nil:
		out.Result = v1beta1.ConfigurationUnknown
		out.ErrorSummary = truncate(readErr.Error())
		condition.Status = metav1.ConditionUnknown
		condition.Reason = api.ReasonUnknownError
	case len(errs) > 0:
		lines := make([]string, len(errs))
		for i, p := range errs {
			lines[i] = fmt.Sprintf("%s %s: %s", p.Kind, p.Name, p.Reason.Text)
		}
		out.Result = v1beta1.ConfigurationInvalid
		out.ErrorSummary = truncate(strings.Join(lines, "\n"))
		condition.Status = metav1.ConditionFalse
		condition.Reason = api.ReasonConfigurationError
	}
	condition.Message = out.ErrorSummary
	out.Conditions = []metav1.Condition{condition}
	return out
}

// stateWrite returns the write for a ConfigurationState, and whether it is needed. desired must have one condition.
// Conditions of other types stay on the object.
func stateWrite(
	obj *v1beta1.ConfigurationState, exists bool, desired v1beta1.ConfigurationStateStatus, now time.Time,
) (Write, bool) {
	condition := desired.Conditions[0]
	desired.Conditions = slices.Clone(obj.Status.Conditions)
	setCondition(&desired.Conditions, condition, now)
	w, needed := statusPatch(obj, obj.Status, desired)
	w.Create = !exists
	return w, needed
}
