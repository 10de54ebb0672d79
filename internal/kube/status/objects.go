// SPDX-License-Identifier: Apache-2.0

package status

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// ControllerOptions are the circumstances of a Diff.
type ControllerOptions struct {
	// Namespace is Herald's own.
	Namespace string
	// Now is the time that new conditions carry.
	Now time.Time
	// InFlight are writes to Services whose outcome is not known.
	InFlight []InFlight
	// Pools have the prefixes and leases that the status of each pool should show (dynamic.Next).
	Pools []model.Pool
}

// Controller returns what the controller has to write so that the cluster
// shows the plan and the problems: Services first, then reservations, then
// configuration objects, then its ConfigurationState.
func Controller(o snapshot.Objects, plan ipam.Result, problems []snapshot.Problem, opt ControllerOptions) []Write {
	out := serviceWrites(o, plan.Services, opt)
	for _, s := range o.Services {
		if w, ok := release(s); ok {
			out = append(out, w)
		}
	}
	out = append(out, reservations(o.Reservations, plan.Reservations, opt.Now)...)
	out = append(out, configuration(o, plan.Pools, problems, opt)...)
	if w, ok := ControllerState(o.ConfigurationStates, problems, nil, opt); ok {
		out = append(out, w)
	}
	return out
}

// object is a configuration object with its conditions.
type object struct {
	snapshot.Object
	kind       string
	conditions []metav1.Condition
}

func configuration(o snapshot.Objects, usage []ipam.Usage, problems []snapshot.Problem, opt ControllerOptions) []Write {
	byObject := map[[2]string][]snapshot.Problem{}
	for _, p := range problems {
		key := [2]string{p.Kind, p.Name}
		byObject[key] = append(byObject[key], p)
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
		var use ipam.Usage
		pool, isPool := obj.Object.(*v1beta1.IPAddressPool)
		if isPool {
			use = byPool[pool.Name]
		}
		conditions := slices.Clone(obj.conditions)
		differs := setReason(&conditions, api.ConditionValid, validity(obj, byObject[[2]string{obj.kind, obj.GetName()}], use.Occupied), obj, opt.Now)
		var have, want any = v1beta1.ConfigurationStatus{Conditions: obj.conditions}, v1beta1.ConfigurationStatus{Conditions: conditions}
		if isPool {
			next := pool.Status
			if i := slices.IndexFunc(opt.Pools, func(p model.Pool) bool { return p.Name == pool.Name }); i >= 0 {
				next = withSources(next, &opt.Pools[i])
			}
			differs = differs || len(mergePatch(jsonFields(pool.Status), jsonFields(next))) > 0 // Services wait for it
			have, want = pool.Status, poolStatus(next, use, conditions)
		}
		if w, ok := statusPatch(obj.Object, have, want); ok {
			w.Minor, w.Events = !differs, invalid(obj.conditions, conditions)
			out = append(out, w)
		}
	}
	return out
}

// configObjects lists the objects of all kinds.
func configObjects(o snapshot.Objects) []object {
	var out []object
	for _, x := range o.Pools {
		out = append(out, object{x, snapshot.KindPool, x.Status.Conditions})
	}
	for _, x := range o.L2Advertisements {
		out = append(out, object{x, snapshot.KindL2Advertisement, x.Status.Conditions})
	}
	for _, x := range o.BGPAdvertisements {
		out = append(out, object{x, snapshot.KindBGPAdvertisement, x.Status.Conditions})
	}
	for _, x := range o.Peers {
		out = append(out, object{x, snapshot.KindPeer, x.Status.Conditions})
	}
	for _, x := range o.BFDProfiles {
		out = append(out, object{x, snapshot.KindBFDProfile, x.Status.Conditions})
	}
	for _, x := range o.Communities {
		out = append(out, object{x, snapshot.KindCommunity, x.Status.Conditions})
	}
	return out
}

// remarks says which fields of a valid object have no effect. Each sentence
// begins with a space.
func remarks(obj snapshot.Object) string {
	switch x := obj.(type) {
	case *v1beta1.BFDProfile:
		if x.Spec.EchoMode != nil && *x.Spec.EchoMode {
			return " echoMode has no effect: routers are asked to send no echo packets, because the node's own forwarding would have to return them, " +
				"where a firewall rule or a sysctl would take the session down; intervals and detectMultiplier do the job."
		}
	case *v1beta2.BGPPeer:
		if x.Spec.DisableMP {
			return " disableMP is deprecated and has no effect: remove it."
		}
	}
	return ""
}

// leftOut says which addresses a pool does not give out, because others than Services use
// them.
func leftOut(list []model.Occupied) string {
	const most = 10
	if len(list) == 0 {
		return ""
	}
	var parts []string
	for i, o := range list {
		if i == most {
			parts = append(parts, fmt.Sprintf("%d more", len(list)-most))
			break
		}
		parts = append(parts, fmt.Sprintf("%s (%s)", o.Range, o.By))
	}
	return " It does not give out these addresses, because others use them: " + strings.Join(parts, ", ") + "."
}

// validity is what the condition Valid of an object says; of one without problems, too.
func validity(obj object, problems []snapshot.Problem, occupied []model.Occupied) reason.Reason {
	if bad := wrong(problems); len(bad) > 0 {
		return reason.Reason{Code: bad[0].Reason.Code, Text: sentences(bad)}
	}
	out := reason.Reason{Code: reason.ObjectValid, Text: "The object is in use." + remarks(obj.Object) + leftOut(occupied)}
	if len(problems) > 0 {
		out.Code = problems[0].Reason.Code
		out.Text += " " + sentences(problems)
	}
	return out
}

// invalid returns the event of an object that has become invalid, or is so for another reason than before.
func invalid(before, now []metav1.Condition) []Event {
	cond := meta.FindStatusCondition(now, api.ConditionValid)
	if cond.Status == metav1.ConditionTrue || !conditionChanged(before, now, api.ConditionValid) {
		return nil
	}
	return []Event{{corev1.EventTypeWarning, api.EventInvalid, cond.Message}}
}

// wrong leaves out what is only good to know.
func wrong(problems []snapshot.Problem) []snapshot.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p snapshot.Problem) bool { return p.Reason.Good() })
}

func sentences(problems []snapshot.Problem) string {
	parts := make([]string, len(problems))
	for i, p := range problems {
		parts[i] = p.Reason.Text
	}
	return truncate(strings.Join(parts, "; "))
}

// PoolConflicts returns the write that lists the addresses of a pool that other machines use, and whether it is needed.
func PoolConflicts(obj *v1beta1.IPAddressPool, list []v1beta1.AddressConflict) (Write, bool) {
	want := obj.Status
	want.Conflicts = list
	return statusPatch(obj, obj.Status, want)
}

func poolStatus(status v1beta1.IPAddressPoolStatus, use ipam.Usage, conditions []metav1.Condition) v1beta1.IPAddressPoolStatus {
	status.AssignedIPv4, status.AssignedIPv6 = use.IPv4.Assigned, use.IPv6.Assigned
	status.AvailableIPv4, status.AvailableIPv6 = use.IPv4.Available, use.IPv6.Available
	status.ReservedIPv4, status.ReservedIPv6 = use.IPv4.Reserved, use.IPv6.Reserved
	status.UsedIPv4, status.UsedIPv6 = used(use.IPv4), used(use.IPv6)
	status.Conditions = conditions
	return status
}

// used is "used/total" for people; empty for a family that the pool has not.
func used(c ipam.Count) string {
	switch c.Total {
	case 0:
		return ""
	case math.MaxInt64:
		return fmt.Sprintf("%d/2^63+", c.Assigned)
	}
	return fmt.Sprintf("%d/%d", c.Assigned, c.Total)
}

// ControllerState returns the write for the ConfigurationState of the
// controller. A non-nil unknown says why the configuration could not be read.
// As in MetalLB, it is about what the controller uses: the pools.
func ControllerState(have []*v1beta1.ConfigurationState, problems []snapshot.Problem, unknown error, opt ControllerOptions) (Write, bool) {
	pools := slices.DeleteFunc(slices.Clone(problems), func(p snapshot.Problem) bool { return p.Kind != snapshot.KindPool })
	fresh := &v1beta1.ConfigurationState{ObjectMeta: metav1.ObjectMeta{
		Namespace: opt.Namespace, Name: api.ComponentController, Labels: map[string]string{api.LabelComponentType: api.ComponentController},
	}}
	obj := existing(have, fresh)
	return state(obj, obj == fresh, judge(api.ConditionPoolReconcilerValid, pools, unknown), opt.Now)
}

// existing returns the object with the name of fresh, or fresh itself if there is none.
func existing(have []*v1beta1.ConfigurationState, fresh *v1beta1.ConfigurationState) *v1beta1.ConfigurationState {
	for _, obj := range have {
		if obj.Namespace == fresh.Namespace && obj.Name == fresh.Name {
			return obj
		}
	}
	return fresh
}

// judge says whether the configuration as a whole can be used, also in a condition of the given type.
func judge(kind string, problems []snapshot.Problem, unknown error) v1beta1.ConfigurationStateStatus {
	out := v1beta1.ConfigurationStateStatus{Result: v1beta1.ConfigurationValid}
	cond := metav1.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: api.ReasonReconciled}
	problems = wrong(problems)
	switch {
	case unknown != nil:
		out.Result, out.ErrorSummary = v1beta1.ConfigurationUnknown, truncate(unknown.Error())
		cond.Status, cond.Reason = metav1.ConditionUnknown, api.ReasonUnknownError
	case len(problems) > 0:
		lines := make([]string, len(problems))
		for i, p := range problems {
			lines[i] = fmt.Sprintf("%s %s: %s", p.Kind, p.Name, p.Reason.Text)
		}
		out.Result, out.ErrorSummary = v1beta1.ConfigurationInvalid, truncate(strings.Join(lines, "\n"))
		cond.Status, cond.Reason = metav1.ConditionFalse, api.ReasonConfigurationError
	}
	cond.Message = out.ErrorSummary
	out.Conditions = []metav1.Condition{cond}
	return out
}

// state returns the write for a ConfigurationState. want has one condition, and others stay.
func state(obj *v1beta1.ConfigurationState, create bool, want v1beta1.ConfigurationStateStatus, now time.Time) (Write, bool) {
	cond := want.Conditions[0]
	want.Conditions = slices.Clone(obj.Status.Conditions)
	setCondition(&want.Conditions, cond, now)
	w, ok := statusPatch(obj, obj.Status, want)
	w.Create = create
	return w, ok
}
