// SPDX-License-Identifier: Apache-2.0

// Package explain implements heraldctl explain service, which describes the state of one Service, the causes of any
// problem, and how to fix it.
package explain

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Service writes the state of one Service for people: a headline with its causes, then what to do, then the details. It
// returns an error if the Service does not exist. clients is what the announcing nodes have seen of the Service's
// clients (see AskSpeakers), or nil.
func Service(w io.Writer, v *ctl.View, key model.ServiceKey, clients []ClientReport) error {
	obj := v.Objects[key]
	if obj == nil {
		return v.NotFoundError(key)
	}
	e := &explanation{view: v, obj: obj, key: key, clients: clients}
	if svc, ok := v.Service(key); ok {
		e.svc = svc
		e.decision = v.IPAM.DecisionOf(key)
		e.explainServed()
	} else {
		e.explainNotServed()
	}
	for _, note := range v.Cluster.Notes {
		e.addSection("Note", []string{note})
	}
	text := e.headline + "\n" + render.Aligned(e.causes) + render.Section("What to do", e.fixes) + e.details.String()
	_, err := io.WriteString(w, text)
	return err
}

// explanation builds the text that the Service function writes.
type explanation struct {
	view    *ctl.View
	obj     *corev1.Service
	key     model.ServiceKey
	clients []ClientReport
	// svc and decision are nil if Herald does not serve the Service.
	svc      *model.Service
	decision *ipam.Decision

	// The parts of the output, in their order.
	headline string
	causes   []string // lines below the headline
	fixes    []string // the "What to do" section
	details  strings.Builder

	routerHints []string // the "Routers" section of the details
}

// addSection appends a section to the details, unless it has no lines.
func (e *explanation) addSection(title string, lines []string) {
	e.details.WriteString(render.Section(title, lines))
}

// advise adds a fix, unless it is empty or listed already.
func (e *explanation) advise(fix string) {
	if fix != "" && !slices.Contains(e.fixes, fix) {
		e.fixes = append(e.fixes, fix)
	}
}

// adviseFor adds the standard fix for a reason.
func (e *explanation) adviseFor(code reason.Code) {
	e.advise(ctl.FixOf(code))
}

// adviseOnInvalid adds a fix for each invalid object of the given kinds.
func (e *explanation) adviseOnInvalid(kinds ...string) {
	matchesNothing := []reason.Code{reason.MissingTarget, reason.InvalidName, reason.NoNodeSelected}
	for _, p := range e.view.Problems {
		if slices.Contains(kinds, p.Kind) && (slices.Contains(matchesNothing, p.Reason.Code) || !p.Reason.Good()) {
			e.advise(objectFix(p))
		}
	}
}

func objectFix(p snapshot.Problem) string {
	return fmt.Sprintf("If %s %s is meant for the Service, fix it: %s.", p.Kind, p.Name, p.Reason.Text)
}

// explainNotServed says why Herald does not serve the Service.
func (e *explanation) explainNotServed() {
	class := ptr.Deref(e.obj.Spec.LoadBalancerClass, "")
	switch {
	case e.obj.Spec.Type != corev1.ServiceTypeLoadBalancer:
		e.headline = fmt.Sprintf("Service %s is of type %s: Herald assigns addresses only to Services of type "+
			"LoadBalancer.", e.key, e.obj.Spec.Type)
		e.advise("Set spec.type to LoadBalancer if the Service needs an external address.")
		if len(e.obj.Spec.ExternalIPs) > 0 {
			e.advise("Herald announces spec.externalIPs only for a Service of type LoadBalancer.")
		}
	case class != e.view.Cluster.LBClass:
		e.explainOtherClass(class)
	default:
		e.headline = fmt.Sprintf("Service %s is being deleted and has no address.", e.key)
		e.adviseFor(reason.ServiceDeleting)
	}
}

// explainOtherClass explains a Service whose loadBalancerClass differs from Herald's.
func (e *explanation) explainOtherClass(class string) {
	serves := "is not set, so it serves only Services without a class"
	if ours := e.view.Cluster.LBClass; ours != "" {
		serves = fmt.Sprintf("is %q, so it serves only Services of that class", ours)
	}
	e.headline = fmt.Sprintf("Service %s has %s: Herald's loadBalancerClass chart value %s.",
		e.key, render.DescribeClass(class), serves)
	e.advise("To have Herald serve it, recreate it " + render.WithClass(e.view.Cluster.LBClass) +
		" (the field cannot be changed).")
}

// explainServed explains a Service that Herald serves. The order of the calls is also the order of the fixes.
func (e *explanation) explainServed() {
	e.addSection("The Service", requestLines(e.svc, e.obj))
	e.addSection("Allocation", e.allocationLines())
	e.explainAllocationFailure()
	e.adviseOnStrayPools()
	e.explainPendingChanges()
	if e.decision.Reason.Code == reason.OtherLoadBalancer || e.svc.Contested {
		e.headline = fmt.Sprintf("Service %s has %s from another load balancer. Herald leaves it alone.",
			e.key, render.Enumerate(e.svc.Assigned, 2))
		// If the other load balancer keeps overwriting Herald's IPs (Contested), explainAllocationFailure has already
		// added the fix.
		if !e.svc.Contested {
			e.advise("To have Herald serve it, disable the other load balancer, and create a pool for the Service.")
		}
		return
	}
	e.addSection("Reservations", e.reservationLines())
	e.explainAnnouncement()
	e.explainConfiguration()
	e.explainBGPOnlyIPs()
	e.addSection("Routers", e.routerHints)
	e.addSection("Clients", e.clientLines())
	e.explainFailover()
	e.addSection("Kernel rules", e.ruleLines())
	e.addSection("Replies", e.returnPathLines())
	e.addSection("Pods on dead nodes", e.deadNodeLines())
	e.adviseOnAnnotations()
	e.adviseOnExternalIPs()
	if hint := e.view.FormerIPHints()[e.key]; hint != "" {
		e.advise("Warning: " + hint)
	}
}

// explainConfiguration points out rejected edits and pool warnings, except those of pools that the Service does not
// use. Any other rejected edit may have been meant for it. A warning is a Problem whose reason is Good.
func (e *explanation) explainConfiguration() {
	for _, p := range e.view.Problems {
		usesPool := p.Kind == snapshot.KindPool && slices.Contains(e.decision.Pools, p.Name)
		if p.FellBack && (usesPool || p.Kind != snapshot.KindPool) {
			e.advise(objectFix(p))
		}
		if usesPool && p.Reason.Good() && ctl.NeedsAttention(p.Reason) {
			e.causes = append(e.causes, fmt.Sprintf("%s %s reports %s", p.Kind, p.Name, p.Reason))
			e.adviseFor(p.Reason.Code)
		}
	}
}

// explainBGPOnlyIPs points out the IPs that their neighbors cannot reach, because no node answers ARP or NDP for them.
func (e *explanation) explainBGPOnlyIPs() {
	for _, p := range e.view.Parts(e.key) {
		if why := e.view.BGPOnlyInSubnet(p); why.Code != "" && !slices.Contains(e.causes, why.String()) {
			e.causes = append(e.causes, why.String())
		}
	}
}

// adviseOnAnnotations adds a fix for each deprecated or misspelt annotation.
func (e *explanation) adviseOnAnnotations() {
	for _, old := range e.svc.Request.Deprecated {
		current := api.Prefix + strings.TrimPrefix(old, api.PrefixLegacy)
		e.advise(fmt.Sprintf("The %s annotation is deprecated: use %s.", old, current))
	}
	for _, m := range snapshot.MisspeltAnnotations(e.obj.Annotations) {
		e.advise(m.String() + ".")
	}
}

// adviseOnExternalIPs adds a fix if the Service has spec.externalIPs that Herald ignores.
func (e *explanation) adviseOnExternalIPs() {
	if hint := status.ExternalIPsHint(e.obj, e.decision); hint != "" {
		e.advise(hint + ".")
	}
}

// allocationLines lists the IPs that the Service has, and the changes that the controller plans.
func (e *explanation) allocationLines() []string {
	var lines []string
	allocated := ctl.Condition(e.obj, api.ConditionAllocated)
	for i, ip := range e.svc.Assigned {
		line := ip.String()
		if pool := e.view.PoolOf(e.svc, i); pool != "" {
			line += fmt.Sprintf(" from pool %q", pool)
		}
		if at, recorded := snapshot.AssignedAt(e.obj)[ip]; recorded {
			line += ", since " + render.Timestamp(at)
		} else if allocated != nil && allocated.Status == metav1.ConditionTrue {
			line += ", since " + render.OrDash(render.Timestamp(allocated.LastTransitionTime.Time)) + " or earlier"
		}
		lines = append(lines, line)
	}
	if former := e.view.FormerIPs(e.svc); len(former) > 0 {
		lines = append(lines, "formerly "+render.Enumerate(former, 2)+", until an edit; see the ClearAssignment event")
	}
	for _, cleared := range e.decision.Cleared {
		lines = append(lines, fmt.Sprintf("the controller will release %s: %s", cleared.Address, cleared.Why))
	}
	if len(e.svc.Assigned) > 0 && len(e.decision.Added) > 0 {
		lines = append(lines, "the controller will add "+render.Enumerate(e.decision.Added, 2))
	}
	if r := e.decision.Reason; r.Good() && r.Code != reason.AddressAssigned {
		lines = append(lines, r.String())
	}
	return lines
}

// explainAllocationFailure says why the Service lacks an IP that it requests, if it does, and adds the fixes.
func (e *explanation) explainAllocationFailure() {
	r := e.decision.Reason
	if !r.Good() {
		e.causes = []string{r.Text}
	}
	switch r.Code {
	case reason.NoEligiblePool, reason.PoolsExhausted, reason.QuotaExceeded, reason.DualStackUnavailable:
		e.causes = strings.Split(r.Text, "; ") // only for the layout: one line for each pool
		e.adviseOnInvalid(snapshot.KindPool)
	case reason.NoPools, reason.AddressNotInPool, reason.SecondFamilyMissing:
		e.adviseOnInvalid(snapshot.KindPool)
	case reason.AddressKept, reason.PoolInvalid: // the pool is invalid, not ready or being deleted, or none exists
		before := len(e.fixes)
		e.adviseOnInvalid(snapshot.KindPool)
		if len(e.fixes) > before {
			return // the standard fix would repeat that in general terms
		}
	}
	e.adviseFor(r.Code)
}

// explainPendingChanges warns if no controller can change the Service's IPs, or if it has not done so yet.
func (e *explanation) explainPendingChanges() {
	switch {
	case e.view.Down(api.ComponentController, ""):
		e.causes = append(e.causes, "no controller is ready, so addresses cannot change")
		e.advise(fmt.Sprintf("Check why no controller is ready: kubectl -n %s get pods -l %s=%s",
			e.view.Cluster.Namespace, kube.LabelComponent, api.ComponentController))
	case len(e.decision.Added)+len(e.decision.Cleared) > 0:
		e.advise("Wait a few seconds. If the addresses do not change, check the controller's log.")
	}
}

// explainAnnouncement sets the headline, and says which nodes announce the Service, or why none does.
func (e *explanation) explainAnnouncement() {
	if e.view.Cluster.NoSpeakers && len(e.svc.Assigned) > 0 {
		e.headline = fmt.Sprintf("Service %s has %s. Herald's speakers are disabled, so the CNI must advertise it.",
			e.key, render.Enumerate(e.svc.Assigned, 2))
		return
	}
	parts := e.view.Parts(e.key)
	if len(parts) > 1 {
		e.explainSeparateIPs(parts)
		return
	}
	a := partExplanation{explanation: e, part: parts[0]}.announcement()
	e.headline = fmt.Sprintf("Service %s %s.", e.key, e.describeState(a))
	e.causes = append(e.causes, a.causes...)
	e.explainUnansweredClients()

	if a.summary == "" { // no node announces it, and the lines of the nodes say why
		e.causes = append(e.causes, a.nodes...)
	} else {
		e.addSection("Nodes", a.nodes)
	}
}

// explainSeparateIPs is explainAnnouncement for a Service with a part (see model.Part) for each IP.
func (e *explanation) explainSeparateIPs(parts []ctl.Part) {
	announced := 0
	for _, p := range parts {
		a := partExplanation{explanation: e, part: p}.announcement()
		state := cmp.Or(a.summary, "No node announces it")
		if a.code == reason.Announcing {
			announced++
		} else if a.code != "" {
			state += ": " + string(a.code)
		}
		e.causes = append(e.causes, fmt.Sprintf("%s\t%s.", p.ID.IP, state))
		if a.code != reason.Announcing {
			e.addSection(p.ID.IP.String(), a.causes)
		}
		e.addSection("Nodes for "+p.ID.IP.String(), a.nodes)
	}
	e.headline = fmt.Sprintf("Service %s has %d IPs, which are announced separately.", e.key, len(parts))
	if announced < len(parts) {
		e.headline = fmt.Sprintf("Service %s has %d IPs, but there is a problem with %d of them.",
			e.key, len(parts), len(parts)-announced)
	}
	e.explainUnansweredClients()
}

// explainUnansweredClients says on which nodes clients get no answer, if there are any.
func (e *explanation) explainUnansweredClients() {
	if why := ctl.UnansweredClients(e.obj); why.Code != "" {
		e.causes = append(e.causes, why.Text)
		e.adviseFor(why.Code)
	}
}

// describeState returns the headline, without the name of the Service and the final full stop.
func (e *explanation) describeState(a announcement) string {
	if len(e.svc.Assigned) == 0 {
		planned := render.Enumerate(e.decision.Addresses, 2)
		if cause := status.Emptied(e.obj, e.decision); cause != "" {
			return fmt.Sprintf("has lost %s. It was just restored, or %s", planned, cause)
		}
		if len(e.decision.Addresses) > 0 {
			return "has no address yet. It will get " + planned
		}
		return fmt.Sprintf("has no address: %s", e.decision.Reason.Code)
	}
	ips := render.Enumerate(e.svc.Assigned, 2)
	switch {
	case a.code == reason.Announcing && ctl.UnansweredClients(e.obj).Code != "":
		return fmt.Sprintf("has %s. %s, but clients get no answer: %s", ips, a.summary, reason.ClientsUnanswered)
	case a.code == reason.Announcing:
		return fmt.Sprintf("has %s. %s", ips, a.summary)
	case a.code == reason.AddressConflict && a.summary != "":
		return fmt.Sprintf("has %s. %s, but another host answers too: %s", ips, a.summary, a.code)
	case a.code == reason.ReversePathFilter && a.summary != "":
		return fmt.Sprintf("has %s. %s, but drops the requests: %s", ips, a.summary, a.code)
	case a.code == reason.NodeHung && a.summary != "":
		return fmt.Sprintf("has %s. %s, but is hung: %s", ips, a.summary, a.code)
	case a.summary != "":
		return fmt.Sprintf("has %s. %s, but it may be unreachable: %s", ips, a.summary, a.code)
	case a.code == "":
		return fmt.Sprintf("has %s, but no node reports announcing it", ips)
	}
	return fmt.Sprintf("has %s, but no node announces it: %s", ips, a.code)
}

// adviseOnStrayPools points out the pools in the wrong namespace, if the Service lacks an IP that it requests.
func (e *explanation) adviseOnStrayPools() {
	if c := e.view.Cluster; len(c.StrayPools) > 0 && !e.decision.Reason.Good() {
		e.advise(fmt.Sprintf("Herald ignores IPAddressPool %s. Recreate pools and advertisements in the %s namespace.",
			render.Enumerate(c.StrayPools, 3), c.Namespace))
	}
}

// adviseOnNamespace names Herald's namespace if it is not the one that most examples use.
func (e *explanation) adviseOnNamespace() {
	if namespace := e.view.Cluster.Namespace; namespace != cluster.DefaultNamespace {
		e.advise(fmt.Sprintf("Check that your advertisements are in Herald's namespace, %s.", namespace))
	}
}
