// SPDX-License-Identifier: Apache-2.0

package status

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// change is a Service and what the plan wants of it.
type change struct {
	obj *corev1.Service
	*ipam.Decision
}

// services returns the writes that carry out the plan. Those that take addresses away come first, then the
// longest-waiting Service.
func services(objs []*corev1.Service, plan []ipam.Decision, opt ControllerOptions) []Write {
	byKey := make(map[model.ServiceKey]*corev1.Service, len(objs))
	for _, obj := range objs {
		byKey[model.ServiceKey{Namespace: obj.Namespace, Name: obj.Name}] = obj
	}
	var all []change
	for i := range plan {
		if obj := byKey[plan[i].Key]; obj != nil && (len(opt.InFlight) > 0 || !shows(obj, &plan[i])) {
			all = append(all, change{obj, &plan[i]})
		}
	}
	hold(all, opt.InFlight)
	var first, out []Write
	for _, c := range all {
		force := slices.ContainsFunc(opt.InFlight, func(u InFlight) bool { return u.UID == c.obj.UID && u.Version == c.obj.ResourceVersion })
		switch w, ok := service(c.obj, c.Decision, opt.Now, force); {
		case ok && (w.Revokes || w.Fallback != nil):
			first = append(first, w)
		case ok:
			out = append(out, w)
		}
	}
	slices.SortStableFunc(out, func(a, b Write) int {
		return a.Object.GetCreationTimestamp().Compare(b.Object.GetCreationTimestamp().Time)
	})
	return append(first, out...)
}

// shows reports whether a Service shows the decision already. That is so for almost all of them in every round: to make
// a changed copy of each for edit would take half as long as the plan itself.
func shows(obj *corev1.Service, d *ipam.Decision) bool {
	c := meta.FindStatusCondition(obj.Status.Conditions, api.ConditionAllocated)
	terms := ""
	if t := meta.FindStatusCondition(obj.Status.Conditions, api.ConditionShareable); t != nil {
		terms = t.Message
	}
	return c != nil && c.Reason == string(d.Reason.Code) && c.Message == message(obj, d) && c.ObservedGeneration == obj.Generation &&
		terms == d.SharingTerms && obj.Annotations[api.AnnotationAllocatedFromPool] == strings.Join(d.Pools, ",") &&
		slices.Equal(snapshot.Assigned(obj), d.Addresses) && !proxied(obj, d)
}

// proxied reports whether another load balancer has left ipMode Proxy on an address of Herald's. kube-proxy makes no rules for such an address.
func proxied(obj *corev1.Service, d *ipam.Decision) bool {
	return len(d.Pools) > 0 && slices.ContainsFunc(obj.Status.LoadBalancer.Ingress, isProxy)
}

func isProxy(in corev1.LoadBalancerIngress) bool {
	return in.IPMode != nil && *in.IPMode == corev1.LoadBalancerIPModeProxy
}

// Overwritten says what another program has changed on a Service, of what Herald had written; empty: nothing.
func Overwritten(obj *corev1.Service) string {
	return overwritten(obj, true)
}

func overwritten(obj *corev1.Service, annotations bool) string {
	c, have := meta.FindStatusCondition(obj.Status.Conditions, api.ConditionAllocated), snapshot.Assigned(obj)
	if c == nil || c.Reason != string(reason.AddressAssigned) && c.Reason != string(reason.LeaseNotRenewed) {
		return ""
	}
	if ingress := obj.Status.LoadBalancer.Ingress; len(have) == 0 && len(ingress) > 0 || slices.ContainsFunc(ingress, isProxy) {
		return "another load balancer writes into its status: give one of the two a loadBalancerClass"
	}
	if i := slices.IndexFunc(have, func(a netip.Addr) bool { return !snapshot.Names(c, a) }); i >= 0 {
		return fmt.Sprintf("another load balancer writes the address %s into its status: give one of the two a loadBalancerClass", have[i])
	}
	if annotations && len(have) > 0 && obj.Annotations[api.AnnotationAllocatedFromPool] == "" {
		return "another program removes the annotation " + api.AnnotationAllocatedFromPool + ": let that program keep annotations that it does not know"
	}
	return ""
}

// Emptied is for a Service that gets an address again which it has lost, or has lost its conditions. Once, that may be a backup
// that was restored; only the Writer sees that it happens again and again.
func Emptied(obj *corev1.Service, d *ipam.Decision) string {
	had := snapshot.AssignedAt(obj)
	again := slices.ContainsFunc(d.Addresses, func(a netip.Addr) bool { _, ok := had[a]; return ok })
	if again && (len(obj.Status.LoadBalancer.Ingress) == 0 || meta.FindStatusCondition(obj.Status.Conditions, api.ConditionAllocated) == nil) {
		return "another program empties its status: if that is a load balancer, give one of the two a loadBalancerClass"
	}
	return ""
}

// patch is the part of an object that one request changes. A nil value in a
// map removes the key.
type patch struct {
	Metadata patchMeta      `json:"metadata"`
	Status   map[string]any `json:"status,omitempty"`
}

type patchMeta struct {
	ResourceVersion string         `json:"resourceVersion,omitempty"`
	UID             string         `json:"uid,omitempty"`
	Annotations     map[string]any `json:"annotations,omitempty"`
}

// edit returns the write that turns a Service into next, and whether that takes one. Of the conditions it only names
// those that differ: others write some, too, which no reading has.
func edit(obj, next *corev1.Service) (Write, bool) {
	annotations, status := map[string]any{}, map[string]any{}
	for name := range obj.Annotations {
		if _, stays := next.Annotations[name]; !stays {
			annotations[name] = nil
		}
	}
	for name, value := range next.Annotations {
		if obj.Annotations[name] != value {
			annotations[name] = value
		}
	}
	if !reflect.DeepEqual(obj.Status.LoadBalancer, next.Status.LoadBalancer) {
		status["loadBalancer"] = next.Status.LoadBalancer
	}
	var conditions []any
	for _, c := range next.Status.Conditions {
		if old := meta.FindStatusCondition(obj.Status.Conditions, c.Type); old == nil || *old != c {
			conditions = append(conditions, c)
		}
	}
	for _, c := range obj.Status.Conditions {
		if meta.FindStatusCondition(next.Status.Conditions, c.Type) == nil {
			conditions = append(conditions, map[string]string{"$patch": "delete", "type": c.Type})
		}
	}
	if len(conditions) > 0 {
		status["conditions"] = conditions
	}
	if len(annotations)+len(status) == 0 {
		return Write{}, false
	}
	// The UID keeps the patch from meeting a new Service of the same name.
	p := patch{Metadata: patchMeta{ResourceVersion: obj.ResourceVersion, UID: string(obj.UID), Annotations: annotations}, Status: status}
	return Write{Object: obj, PatchType: types.StrategicMergePatchType, Patch: encode(p)}, true
}

// copied returns a Service whose annotations and conditions may be changed.
func copied(obj *corev1.Service) *corev1.Service {
	next := *obj
	next.Annotations = map[string]string{}
	maps.Copy(next.Annotations, obj.Annotations)
	next.Status.Conditions = slices.Clone(obj.Status.Conditions)
	return &next
}

// service returns the write that a Service needs. With force there is always
// one: another write to this version is under way, and every new version keeps
// that from being carried out later.
func service(obj *corev1.Service, d *ipam.Decision, now time.Time, force bool) (Write, bool) {
	take, takes := takeAway(obj, d)
	// Users may remove annotations. That must not let them keep an address for longer.
	if take.Drift = overwritten(obj, !takes && len(d.Added) == 0); takes && len(d.Added) == 0 {
		return take, true
	}
	next, have := copied(obj), snapshot.Assigned(obj)
	setPools(next.Annotations, d.Pools)
	setAssignedAt(next, obj, d.Addresses, now)
	moves := !slices.Equal(have, d.Addresses)
	if moves || proxied(obj, d) {
		next.Status.LoadBalancer.Ingress = ingress(obj.Status.LoadBalancer.Ingress, d.Addresses)
	}
	say(&next.Status.Conditions, api.ConditionAllocated, reason.Reason{Code: d.Reason.Code, Text: message(obj, d)}, obj, now)
	if moves || len(have) == 0 {
		setTentative(next, obj, d.Addresses, now)
	}
	if d.SharingTerms == "" {
		without(next, api.ConditionShareable)
	} else {
		say(&next.Status.Conditions, api.ConditionShareable, reason.Reason{Code: reason.SharingEnabled, Text: d.SharingTerms}, obj, now)
	}
	cond := meta.FindStatusCondition(next.Status.Conditions, api.ConditionAllocated)
	w, ok := edit(obj, next)
	if !ok && force {
		cond.LastTransitionTime = metav1.NewTime(cond.LastTransitionTime.Add(time.Second))
		w, ok = edit(obj, next)
	}
	if ok {
		w.Events, w.Drift = append(take.Events, serviceEvents(obj, d, news(obj.Status.Conditions, *cond))...), cmp.Or(take.Drift, Emptied(obj, d))
	}
	if takes { // in one write if that works: DNS controllers would see a Service without an address
		w.Fallback = &take
	}
	if moves {
		w.ChangesIPs, w.Addresses = true, d.Addresses
	}
	return w, ok
}

// operation is a part of a JSON patch (RFC 6902).
type operation struct {
	Operation string `json:"op"`
	Path      string `json:"path"`
	Value     any    `json:"value"`
}

// takeAway returns the write that takes from a Service what it may not have any more,
// if there is anything. All else waits for the next plan. The owner of the Service
// cannot keep this write from succeeding: neither by changing the Service again and
// again, because it is not bound to a version, nor by making the object as large as
// the API server allows.
func takeAway(obj *corev1.Service, d *ipam.Decision) (Write, bool) {
	const path = "/status/loadBalancer/ingress"
	have := obj.Status.LoadBalancer.Ingress
	rest := slices.DeleteFunc(slices.Clone(have), func(in corev1.LoadBalancerIngress) bool {
		a, err := netip.ParseAddr(in.IP)
		return err == nil && !slices.Contains(d.Addresses, a.Unmap())
	})
	if len(rest) == len(have) {
		return Write{}, false
	}
	p := []operation{{"test", "/metadata/uid", obj.UID}, {"test", path, have}, {"replace", path, rest}}
	return Write{Object: obj, Revokes: true, Patch: encode(p), PatchType: types.JSONPatchType, Events: cleared(d)}, true
}

// message is what the condition heraldlb.io/Allocated says. It names misspelt
// annotations and the like, too: so it changes when the user adds one, and an event follows.
func message(obj *corev1.Service, d *ipam.Decision) string {
	text := d.Reason.Text
	for _, m := range snapshot.MisspeltAnnotations(obj.Annotations) {
		text += ". " + m.String()
	}
	if hint := ExternalIPs(obj, d.Addresses); hint != "" {
		text += ". " + hint
	}
	return bounded(text)
}

// ExternalIPs returns a sentence without its full stop, if a Service seems to ask for addresses with spec.externalIPs, and has others.
func ExternalIPs(obj *corev1.Service, has []netip.Addr) string {
	if len(obj.Spec.ExternalIPs) == 0 || snapshot.RequestsIP(obj) || slices.ContainsFunc(texts(has), func(a string) bool { return slices.Contains(obj.Spec.ExternalIPs, a) }) {
		return ""
	}
	return "spec.externalIPs is no request, and Herald does not announce these addresses: to ask for one, use the annotation " + api.AnnotationLoadBalancerIPs
}

// setTentative lists in a condition which of the wanted addresses were never announced for a Service.
func setTentative(next, obj *corev1.Service, want []netip.Addr, now time.Time) {
	var tentative []string
	for _, a := range want {
		if !slices.Contains(snapshot.Assigned(obj), a) || slices.Contains(snapshot.Tentative(obj), a) {
			tentative = append(tentative, a.String())
		}
	}
	if without(next, api.ConditionTentative); tentative != nil {
		say(&next.Status.Conditions, api.ConditionTentative, reason.New(reason.NeverAnnounced, "%s", strings.Join(tentative, ", ")), obj, now)
	}
}

// setPools makes the annotation name the pools. The old name goes away with the first change.
func setPools(annotations map[string]string, pools []string) {
	want := strings.Join(pools, ",")
	if want != "" && annotations[api.AnnotationAllocatedFromPool] == want {
		return
	}
	delete(annotations, api.AnnotationAllocatedFromPool)
	delete(annotations, api.AnnotationAllocatedFromPoolLegacy)
	if want != "" {
		annotations[api.AnnotationAllocatedFromPool] = want
	}
}

// setAssignedAt makes the annotation name the time of each address that is new. It keeps what it says of the others, and what a
// restored Service had, while that waits.
func setAssignedAt(next, obj *corev1.Service, want []netip.Addr, now time.Time) {
	if len(want) == 0 && snapshot.Former(obj) != nil {
		return
	}
	times := snapshot.AssignedAt(obj)
	var parts []string
	for _, a := range want {
		if !slices.Contains(snapshot.Assigned(obj), a) {
			times[a] = now
		}
		if at, known := times[a]; known {
			parts = append(parts, a.String()+"="+at.UTC().Format(time.RFC3339))
		}
	}
	delete(next.Annotations, api.AnnotationAssignedAt)
	if len(parts) > 0 {
		next.Annotations[api.AnnotationAssignedAt] = strings.Join(parts, ",")
	}
}

// ingress returns the wanted list. An address that stays keeps what others have written of it, except ipMode Proxy.
func ingress(have []corev1.LoadBalancerIngress, want []netip.Addr) []corev1.LoadBalancerIngress {
	out := make([]corev1.LoadBalancerIngress, len(want))
	for i, a := range want {
		out[i].IP = a.String()
		for _, h := range have {
			if b, err := netip.ParseAddr(h.IP); err == nil && b.Unmap() == a {
				out[i] = h
			}
		}
		if isProxy(out[i]) {
			out[i].IPMode = nil
		}
	}
	return out
}

// serviceEvents returns the events of one change; news says that the condition
// says something else than before.
func serviceEvents(obj *corev1.Service, d *ipam.Decision, news bool) []Event {
	var out []Event
	if len(d.Added) > 0 {
		out = append(out, Event{corev1.EventTypeNormal, api.EventIPAllocated, fmt.Sprintf("Assigned IP %q", texts(d.Addresses))})
	}
	if !news {
		return out
	}
	failed := func(event, what string) {
		out = append(out, Event{corev1.EventTypeWarning, event, bounded(fmt.Sprintf("%s %q: %s", what, d.Key, d.Reason.Text))})
	}
	switch d.Reason.Code {
	case reason.AddressReleasing, reason.LeasePending, reason.ServiceDeleting: // nothing is wrong
	case reason.InvalidRequest, reason.FamilyMismatch, reason.HeadlessService:
		failed(api.EventLoadBalancerFailed, "Invalid request of")
	case reason.LeaseNotRenewed:
		failed(api.EventLeaseNotRenewed, "Failed to renew the lease of")
	case reason.SecondFamilyMissing:
		failed(api.EventAdditionalAssignFailed, "Failed to allocate an additional IP for")
	default:
		if !d.Reason.Good() {
			failed(api.EventAllocationFailed, "Failed to allocate IP for")
		}
	}
	for _, name := range d.Deprecated {
		replacement := api.Prefix + strings.TrimPrefix(name, api.PrefixLegacy)
		out = append(out, Event{corev1.EventTypeWarning, api.EventDeprecatedAnnotation, fmt.Sprintf("The annotation %s is deprecated: use %s", name, replacement)})
	}
	for _, m := range snapshot.MisspeltAnnotations(obj.Annotations) {
		out = append(out, Event{corev1.EventTypeWarning, api.EventMisspeltAnnotation, bounded(m.String())})
	}
	return out
}

// cleared returns the event of addresses that are taken away.
func cleared(d *ipam.Decision) []Event {
	if len(d.Cleared) == 0 {
		return nil
	}
	why := make([]string, len(d.Cleared))
	for i, c := range d.Cleared {
		why[i] = fmt.Sprintf("%s (%s)", c.Address, c.Why)
	}
	return []Event{{corev1.EventTypeNormal, api.EventClearAssignment, "Cleared " + strings.Join(why, ", ")}}
}

func texts(in []netip.Addr) []string {
	out := make([]string, len(in))
	for i, a := range in {
		out[i] = a.String()
	}
	return out
}

// release returns the write that removes everything of Herald's from a Service
// that is no longer of type LoadBalancer. (The API server itself clears
// status.loadBalancer.)
func release(obj *corev1.Service) (Write, bool) {
	if obj.Spec.Type == corev1.ServiceTypeLoadBalancer || len(obj.Annotations)+len(obj.Status.Conditions) == 0 {
		return Write{}, false // as most Services of a cluster, in every round
	}
	next := copied(obj)
	without(next, ours()...)
	setPools(next.Annotations, nil)
	delete(next.Annotations, api.AnnotationAssignedAt)
	return edit(obj, next)
}

// Uninstalled returns the write that removes the conditions of Herald from a Service. Its address and the annotation
// with its pool stay: MetalLB, or Herald when it is installed again, goes on with them.
func Uninstalled(obj *corev1.Service) (Write, bool) {
	anyVersion := *obj
	anyVersion.ResourceVersion = ""
	next := copied(obj)
	without(next, ours()...)
	return edit(&anyVersion, next)
}

// ours are the types of the conditions that Herald writes on Services.
func ours() []string {
	return []string{api.ConditionAllocated, api.ConditionShareable, api.ConditionTentative, api.ConditionAnnounced, api.ConditionRules}
}

// without removes conditions.
func without(svc *corev1.Service, types ...string) {
	svc.Status.Conditions = slices.DeleteFunc(svc.Status.Conditions, func(c metav1.Condition) bool { return slices.Contains(types, c.Type) })
}
