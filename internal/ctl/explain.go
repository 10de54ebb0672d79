// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Explain says what a Service has, or why it has nothing, then what to do, then
// the details. It speaks only of what concerns the Service. It is an error if
// the Service does not exist.
func (v *View) Explain(w io.Writer, key model.ServiceKey) error {
	obj := v.objects[key]
	if obj == nil {
		return v.notFound(key)
	}
	s := &story{view: v, obj: obj, key: key}
	if svc, ok := v.service(key); ok {
		s.svc = svc
		s.tell()
	} else {
		s.notServed()
	}
	for _, n := range v.cluster.Notes {
		s.section("Note", n)
	}
	text := s.verdict + "\n" + aligned(s.why)
	if len(s.fixes) > 0 {
		text += "\nWhat to do\n" + aligned(s.fixes)
	}
	_, err := io.WriteString(w, text+s.details.String())
	return err
}

func (v *View) notFound(key model.ServiceKey) error {
	var same []string
	for _, s := range v.cluster.Services {
		if s.Name == key.Name {
			same = append(same, s.Namespace+"/"+s.Name)
		}
	}
	if len(same) > 0 {
		return fmt.Errorf("there is no Service %s, but there is %s", key, enumerate(same, 5))
	}
	return fmt.Errorf("there is no Service %s; see kubectl get services -A (a dump has only those of type LoadBalancer)", key)
}

// story is what Explain says about one Service.
type story struct {
	view *View
	obj  *corev1.Service
	key  model.ServiceKey
	svc  *model.Service // nil: not Herald's to serve
	d    *ipam.Decision

	verdict string   // one sentence
	why     []string // what is behind it
	fixes   []string
	details strings.Builder
}

// section adds a title and lines below it to the details. Tabs align columns.
func (s *story) section(title string, lines ...string) {
	if len(lines) > 0 {
		fmt.Fprintf(&s.details, "\n%s\n%s", title, aligned(lines))
	}
}

// fix adds a piece of advice, once.
func (s *story) fix(text string) {
	if text != "" && !slices.Contains(s.fixes, text) {
		s.fixes = append(s.fixes, text)
	}
}

// fixFor adds what the list of reasons says about a code.
func (s *story) fixFor(code reason.Code) {
	if i, ok := reason.Lookup(code); ok {
		s.fix(i.Fix)
	}
}

// notServed tells of a Service that is not Herald's.
func (s *story) notServed() {
	class := ""
	if s.obj.Spec.LoadBalancerClass != nil {
		class = *s.obj.Spec.LoadBalancerClass
	}
	ours := s.view.cluster.LBClass
	switch {
	case s.obj.Spec.Type != corev1.ServiceTypeLoadBalancer:
		s.verdict = fmt.Sprintf("Service %s is of type %s: Herald gives addresses only to Services of type LoadBalancer.", s.key, s.obj.Spec.Type)
		s.fix("Set spec.type to LoadBalancer if the Service needs an external address.")
		if hint := status.ExternalIPs(s.obj, nil); hint != "" {
			s.fix(hint + ".")
		}
	case class != ours && ours == "":
		s.verdict = fmt.Sprintf("Service %s has spec.loadBalancerClass %q: Herald runs without --lb-class and serves only Services without a class.", s.key, class)
		s.fix("If Herald is to serve it, and no other load balancer, create it again without spec.loadBalancerClass (the field cannot be changed).")
	case class != ours:
		has := "no spec.loadBalancerClass"
		if class != "" {
			has = fmt.Sprintf("spec.loadBalancerClass %q", class)
		}
		s.verdict = fmt.Sprintf("Service %s has %s: Herald runs with --lb-class %s and serves only Services of that class.", s.key, has, ours)
		s.fix("If Herald is to serve it, and no other load balancer, create it again with spec.loadBalancerClass " + ours + " (the field cannot be changed).")
	default:
		s.verdict = fmt.Sprintf("Service %s is being deleted and has no address.", s.key)
	}
}

func (s *story) tell() {
	s.d = decision(&s.view.ipam, s.key)
	s.section("The Service", asks(s.svc, s.obj)...)
	s.section("Its address", s.address()...)
	if s.d.Reason.Code == reason.OtherLoadBalancer {
		s.verdict = fmt.Sprintf("Service %s has %s from another load balancer. Herald leaves it alone.", s.key, enumerate(s.svc.Assigned, 2))
		return
	}
	s.reservations()
	s.headline(s.announced())
	s.section("Rules in the kernel", s.rules()...)
	s.section("Replies", s.replies()...)
	s.section("Dead nodes with its Pods", s.deadNodes()...)
	for _, old := range s.svc.Request.Deprecated {
		s.fix(fmt.Sprintf("The annotation %s is deprecated: use %s.", old, api.Prefix+strings.TrimPrefix(old, api.PrefixLegacy)))
	}
	for _, m := range snapshot.MisspeltAnnotations(s.obj.Annotations) {
		s.fix(m.String() + ".")
	}
	if hint := status.ExternalIPs(s.obj, s.d.Addresses); hint != "" {
		s.fix(hint + ".")
	}
}

// repair advises to repair the invalid objects of some kinds, if there are any.
func (s *story) repair(kinds ...string) {
	for _, p := range s.view.problems {
		if slices.Contains(kinds, p.Kind) && !p.Reason.Good() {
			s.fix(fmt.Sprintf("If %s %s is meant for the Service, repair it: %s.", p.Kind, p.Name, p.Reason.Text))
		}
	}
}

// adviseOnPools says why the Service has not all the addresses that it wants,
// and what to do.
func (s *story) adviseOnPools() {
	r := s.d.Reason
	if !r.Good() {
		s.why = []string{r.Text}
	}
	switch r.Code {
	case reason.NoEligiblePool, reason.PoolsExhausted, reason.QuotaExceeded, reason.DualStackUnavailable:
		s.why = strings.Split(r.Text, "; ") // one for each pool
		s.repair(snapshot.KindPool)
	case reason.NoPools, reason.AddressNotInPool, reason.SecondFamilyMissing:
		s.repair(snapshot.KindPool)
	case reason.AddressKept, reason.PoolInvalid:
		before := len(s.fixes)
		if s.repair(snapshot.KindPool); len(s.fixes) > before {
			return // the list of reasons says the same in general
		}
	}
	s.fixFor(r.Code)
}

// headline is the story in one sentence.
func (s *story) headline(a announced) {
	has := enumerate(s.svc.Assigned, 2)
	switch {
	case len(s.svc.Assigned) == 0 && status.Emptied(s.obj, s.d) != "":
		s.verdict = fmt.Sprintf("Service %s has lost %s. It was restored just now, or %s.", s.key, enumerate(s.d.Addresses, 2), status.Emptied(s.obj, s.d))
	case len(s.svc.Assigned) == 0 && len(s.d.Addresses) > 0:
		s.verdict = fmt.Sprintf("Service %s has no address yet. It will get %s.", s.key, enumerate(s.d.Addresses, 2))
	case len(s.svc.Assigned) == 0:
		s.verdict = fmt.Sprintf("Service %s has no address: %s.", s.key, s.d.Reason.Code)
	case a.code == reason.Announcing:
		s.verdict = fmt.Sprintf("Service %s has %s. %s.", s.key, has, a.who)
	case a.code == reason.AddressConflict && a.who != "":
		s.verdict = fmt.Sprintf("Service %s has %s. %s, but another machine answers too: %s.", s.key, has, a.who, a.code)
	case a.code == "":
		s.verdict = fmt.Sprintf("Service %s has %s, but no node reports that it announces it.", s.key, has)
	default:
		s.verdict = fmt.Sprintf("Service %s has %s, but no node announces it: %s.", s.key, has, a.code)
	}
	c := condition(s.obj, api.ConditionAnnounced)
	partly := c != nil && c.Status == metav1.ConditionFalse && snapshot.RecordOf(s.obj).LastAnnouncer().Active()
	if a.code == reason.Announcing && partly {
		a.why = append(a.why, c.Message) // it says which IP clients do not reach
		s.fixFor(reason.Code(c.Reason))
	}
	s.why = append(s.why, a.why...)
	if a.who == "" { // the nodes are why
		s.why = append(s.why, a.nodes...)
	} else {
		s.section("Nodes", a.nodes...)
	}
}

// address tells what the Service has, and how that differs from the plan.
func (s *story) address() []string {
	var lines []string
	c := condition(s.obj, api.ConditionAllocated)
	for i, a := range s.svc.Assigned {
		line := a.String()
		if p := s.view.poolOf(s.svc, i); p != "" {
			line += fmt.Sprintf(" from pool %q", p)
		}
		if at, known := snapshot.AssignedAt(s.obj)[a]; known {
			line += ", since " + stamp(metav1.NewTime(at))
		} else if c != nil && c.Status == metav1.ConditionTrue { // from before Herald wrote it down
			line += ", since " + orDash(stamp(c.LastTransitionTime)) + " or longer"
		}
		lines = append(lines, line)
	}
	for _, a := range s.d.Cleared {
		lines = append(lines, fmt.Sprintf("the controller will take %s away: %s", a.Address, a.Why))
	}
	if len(s.svc.Assigned) > 0 && len(s.d.Added) > 0 {
		lines = append(lines, "the controller will add "+enumerate(s.d.Added, 2))
	}
	if r := s.d.Reason; r.Good() && r.Code != reason.AddressAssigned {
		lines = append(lines, r.String())
	}
	s.adviseOnPools()
	switch {
	case s.view.down(api.ComponentController, ""):
		s.why = append(s.why, "no controller is ready, so no address changes now")
		s.fix(fmt.Sprintf("See why no controller is ready: kubectl -n %s get pods -l %s=%s", s.view.cluster.Namespace, labelComponent, api.ComponentController))
	case len(s.d.Added)+len(s.d.Cleared) > 0:
		s.fix("Wait a few seconds. If the addresses do not change, see the log of the controller.")
	}
	return lines
}
