// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Status is the whole cluster at a glance.
type Status struct {
	Namespace  string          `json:"namespace"`
	Controller ComponentStatus `json:"controller"`
	// Leader is the Pod of the controller that leads. Empty: none, or not known.
	Leader  string          `json:"leader,omitempty"`
	Speaker ComponentStatus `json:"speaker"`
	// Sessions are the BGP sessions that there should be.
	Sessions Share `json:"bgpSessions"`
	// Services are those of type LoadBalancer that Herald serves. Good are those that
	// a node announces.
	Services Share      `json:"services"`
	Pools    []PoolFill `json:"pools"`
	// ControlPlane is nil unless Herald serves its address.
	ControlPlane *ControlPlane `json:"controlPlane,omitempty"`
	// Problems keep clients from a Service, or will when something else fails.
	Problems []Finding `json:"problems"`
	// Warnings can wait.
	Warnings []Finding `json:"warnings"`
}

// Share says how many of a number are well.
type Share struct {
	Good  int `json:"good"`
	Total int `json:"total"`
}

func (s Share) String() string { return fmt.Sprintf("%d of %d", s.Good, s.Total) }

// ComponentStatus is the state of all Pods of the controller, or of the speaker.
type ComponentStatus struct {
	Pods     Share    `json:"pods"`
	Versions []string `json:"versions,omitempty"`
}

// PoolFill is how full a pool is.
type PoolFill struct {
	Name string     `json:"name"`
	IPv4 FamilyFill `json:"ipv4"`
	IPv6 FamilyFill `json:"ipv6"`
}

// FamilyFill counts the addresses of one family in a pool.
type FamilyFill struct {
	Total int64 `json:"total"`
	Free  int64 `json:"free"`
}

// Finding is one thing that is wrong.
type Finding struct {
	// About names it, for example "Service shop/web".
	About  string      `json:"about"`
	Reason reason.Code `json:"reason,omitempty"`
	Text   string      `json:"text"`
	// Fix says what to do. The text may say more about it.
	Fix string `json:"fix,omitempty"`
}

// Status looks at everything once.
func (v *View) Status() Status {
	s := Status{
		Namespace:  v.cluster.Namespace,
		Controller: v.component(api.ComponentController),
		Leader:     v.cluster.Leader,
		Speaker:    v.component(api.ComponentSpeaker),
		Pools:      []PoolFill{},
		Problems:   []Finding{},
		Warnings:   []Finding{},
	}
	s.programs(v)
	s.controlPlane(v)
	s.kubeProxy(v)
	s.objects(v)
	s.rivals(v)
	s.sessions(v)
	s.services(v)
	s.pools(v)
	return s
}

func (s *Status) problem(about string, code reason.Code, format string, args ...any) {
	s.Problems = append(s.Problems, Finding{about, code, fmt.Sprintf(format, args...), fixOf(code)})
}

func (s *Status) warning(about string, code reason.Code, format string, args ...any) {
	s.Warnings = append(s.Warnings, Finding{about, code, fmt.Sprintf(format, args...), fixOf(code)})
}

func (v *View) component(name string) ComponentStatus {
	var out ComponentStatus
	for _, p := range v.cluster.Pods {
		if p.Component != name {
			continue
		}
		out.Pods.Total++
		if p.Ready {
			out.Pods.Good++
		}
		if p.Version != "" && !slices.Contains(out.Versions, p.Version) {
			out.Versions = append(out.Versions, p.Version)
		}
	}
	slices.Sort(out.Versions)
	return out
}

// programs finds Pods that are not ready, speakers that do not hear each other, and
// versions that do not go together.
func (s *Status) programs(v *View) {
	c := v.cluster
	if c.Absent {
		s.problem("Herald", "", "it has no Pod in namespace %s: install it, or name its namespace", c.Namespace)
	}
	if len(c.Pods) == 0 {
		return // a note says that nothing is known of them
	}
	switch {
	case s.Controller.Pods.Good == 0:
		s.problem("controller", "", "no controller is ready, so no Service gets an address")
	case c.Leaderless:
		s.problem("controller", "", "no controller leads, so no Service gets an address. One takes over 15 seconds after the last leader has ended")
	}
	down, reports := map[string]bool{}, announce.Reports{Speakers: v.speakers}
	for _, p := range c.Pods {
		switch {
		case p.Ready:
		case p.Component == api.ComponentController:
			s.warning("controller "+p.Pod, "", "the Pod is not ready")
		case v.down(api.ComponentSpeaker, p.Node) && !down[p.Node]:
			down[p.Node] = true
			result := "no speaker is ready on the node, so it gets no new addresses, and cannot keep its own for long"
			if other := v.standIns[model.NodeName(p.Node)]; other != "" {
				result = "no speaker is ready: " + standsIn(other)
			}
			s.problem("speaker on "+orDash(p.Node), "", "%s", result)
		}
	}
	if s.Speaker.Pods.Total == 0 {
		s.problem("speaker", "", "no speaker runs, so no node announces an address")
	}
	unheard := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(v.speakers)) {
		for _, other := range v.speakers[node].Unreachable {
			unheard[string(other)] = append(unheard[string(other)], string(node))
		}
	}
	for _, node := range slices.Sorted(maps.Keys(unheard)) {
		switch by := enumerate(unheard[node], 3); {
		case down[node]:
		case v.dead[model.NodeName(node)] && v.standIns[model.NodeName(node)] != "":
			s.problem("speaker on "+node, reason.NodeNotAlive, "not heard by the speaker of %s: %s", by, standsIn(v.standIns[model.NodeName(node)]))
		case v.dead[model.NodeName(node)]:
			s.problem("speaker on "+node, reason.NodeNotAlive, "not heard by the speaker of %s: other nodes answer for its addresses", by)
		default:
			s.problem("speaker on "+node, reason.NodeNotAlive, "not heard by the speaker of %s: %s", by, reports.OpenPortHint(model.NodeName(node)))
		}
	}
	if all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Controller.Versions, s.Speaker.Versions)))); len(all) > 1 {
		s.warning("versions", "", "Pods of the versions %s run at the same time", enumerate(all, 5))
	}
}

// standsIn says what becomes of the addresses of a silent speaker, whether the kubelet or another speaker has noticed it first.
func standsIn(other model.NodeName) string {
	return fmt.Sprintf("the node keeps its addresses, and %s stands in", other)
}

// kubeProxy finds settings that harm Herald.
func (s *Status) kubeProxy(v *View) {
	p := v.cluster.KubeProxy
	if p != nil && p.Mode == "ipvs" && !p.StrictARP && len(v.snap.L2Advertisements) > 0 {
		s.problem("kube-proxy", "", "it runs in IPVS mode without strictARP, so every node answers for every address: "+
			"set ipvs.strictARP to true in the ConfigMap kube-proxy of the namespace kube-system, and restart kube-proxy")
	}
}

// objects finds configuration that has no effect.
func (s *Status) objects(v *View) {
	for _, p := range v.problems {
		if !p.Reason.Good() {
			s.problem(p.Kind+" "+p.Name, p.Reason.Code, "%s", p.Reason.Text)
		} else if p.Reason.Code == reason.GatewayUnused || p.Reason.Code == reason.AddressLeased {
			s.warning(p.Kind+" "+p.Name, p.Reason.Code, "%s", p.Reason.Text)
		}
	}
	unreadable(s, "ConfigurationState", v.cluster.States)
	unreadable(s, "ServiceL2Status", v.cluster.L2Statuses)
	unreadable(s, "BGPSession", v.cluster.Sessions)
	unreadable(s, "IPReservation", v.cluster.Reservations)
}

func unreadable[T snapshot.Object](s *Status, kind string, objs []T) {
	for _, obj := range objs {
		errs := api.DecodeErrorsOf(obj)
		for _, why := range errs.Descriptions() {
			s.warning(kind+" "+obj.GetNamespace()+"/"+obj.GetName(), "", "Herald cannot read its %s", why)
		}
	}
}

// rivals finds what undoes the work of Herald.
func (s *Status) rivals(v *View) {
	// The controller writes the counters and the conditions of a pool together, and the definitions of MetalLB keep only the counters.
	pruned := func(p *v1beta1.IPAddressPool) bool {
		return len(p.Status.Conditions) == 0 && p.Status.AvailableIPv4|p.Status.AvailableIPv6|p.Status.AssignedIPv4|p.Status.AssignedIPv6 != 0
	}
	if v.cluster.Leader != "" && slices.ContainsFunc(v.cluster.Pools, pruned) {
		s.problem("CustomResourceDefinitions", "", "the API server drops Herald's fields, as it does with the definitions of MetalLB: "+
			"apply Herald's definitions again, and stop what applies the others")
	}
	for i := range v.snap.Services {
		key := v.snap.Services[i].Key
		if what := status.Overwritten(v.objects[key]); what != "" {
			s.problem("Service "+key.String(), "", "%s", what)
		}
	}
}

// sessions counts the BGP sessions, and finds those that are down.
func (s *Status) sessions(v *View) {
	if limit, passed := v.statusLimit(); passed && limit > 0 {
		s.warning("ServiceBGPStatus", "", "speakers write no such objects, because nodes times Services with BGP are more than %d. Herald does not "+
			"need them. If other programs do, raise speaker.bgpStatusLimit of the chart", limit)
	}
	for _, one := range v.peerings() {
		s.Sessions.Total++
		if one.State == string(v1alpha1.SessionEstablished) && one.Problem == "" {
			s.Sessions.Good++
			if strings.HasPrefix(one.LastError, status.NoBFD) {
				s.warning(fmt.Sprintf("BGP session %s to %s", one.Node, one.Peer), "", "%s", one.LastError)
			}
			continue
		}
		text := cmp.Or(one.Problem, "the session is "+orDash(one.State))
		s.Problems = append(s.Problems, Finding{fmt.Sprintf("BGP session %s to %s", one.Node, one.Peer), reason.NoSession, text, v.sessionFix(model.NodeName(one.Node))})
	}
}

// peerings are the sessions that there should be, without their routes: to plan those
// takes long in a large cluster.
func (v *View) peerings() []Session {
	out := []Session{}
	for i := range v.snap.Nodes {
		node := v.snap.Nodes[i].Name
		wanted := v.wanted(&v.snap, node, nil)
		for j := range wanted.Sessions {
			out = append(out, v.session(node, &wanted.Sessions[j]))
		}
	}
	return out
}

// services counts the Services, and says of each that clients do not reach why.
func (s *Status) services(v *View) {
	reached := v.reached()
	for i := range v.snap.Services {
		svc := &v.snap.Services[i]
		s.Services.Total++
		if why := v.announce.Rules(svc, v.speakers); why.Code != "" && !why.Good() {
			s.warning("Service "+svc.Key.String(), why.Code, "%s", why.Text)
		}
		if why := decision(&v.ipam, svc.Key).Reason; why.Code == reason.LeaseNotRenewed {
			s.problem("Service "+svc.Key.String(), why.Code, "%s", why.Text)
		} else if !why.Good() && len(svc.Assigned) > 0 { // it keeps an address, but not the one that it asks for
			s.warning("Service "+svc.Key.String(), why.Code, "%s", why.Text)
		}
		if why, bad := v.whyUnreachable(svc, reached[svc.Key], condition(v.objects[svc.Key], api.ConditionAnnounced)); bad {
			s.problem("Service "+svc.Key.String(), why.Code, "%s", why.Text)
			continue
		}
		s.Services.Good++
	}
}

// reached are the Services that a node reports to announce.
func (v *View) reached() map[model.ServiceKey]bool {
	out := map[model.ServiceKey]bool{}
	for _, s := range v.cluster.L2Statuses {
		if v.cluster.answers(s) {
			out[answeredBy(s)] = true
		}
	}
	for key := range v.kept {
		out[key] = true
	}
	for key, nodes := range v.routed {
		if slices.ContainsFunc(nodes, func(p announce.Path) bool { return p.Announces() }) {
			out[key] = true
		}
	}
	return out
}

// whyUnreachable says why clients do not reach a Service. It does less than Explain, because there
// may be thousands of them, and takes the word of the controller: c is the condition
// heraldlb.io/Announced.
func (v *View) whyUnreachable(svc *model.Service, reached bool, c *metav1.Condition) (why reason.Reason, unreachable bool) {
	d := decision(&v.ipam, svc.Key)
	switch {
	case d.Reason.Code == reason.OtherLoadBalancer:
		return reason.Reason{}, false
	case len(svc.Assigned) == 0 && status.Emptied(v.objects[svc.Key], d) != "":
		return reason.Reason{Code: reason.NoAddress, Text: "it was restored just now, or " + status.Emptied(v.objects[svc.Key], d)}, true
	case len(svc.Assigned) == 0 && len(d.Addresses) > 0:
		return reason.Reason{Code: reason.NoAddress, Text: "the controller has not assigned " + enumerate(d.Addresses, 2) + " yet"}, true
	case len(svc.Assigned) == 0:
		return d.Reason, true
	case c != nil && c.Status == metav1.ConditionFalse && known(c.Reason):
		return reason.Reason{Code: reason.Code(c.Reason), Text: c.Message}, true
	case reached:
		return reason.Reason{}, false
	}
	why = v.announce.Verdict(announce.ProtocolL2, svc.Key)
	if v.announce.CoveredByBGP(svc.Key) {
		why = v.announce.Verdict(announce.ProtocolBGP, svc.Key)
	}
	switch {
	case why.Code != "":
	case v.speakerless(svc.Key):
		why = reason.New(reason.NoSpeaker, "no speaker is ready on the nodes that may announce the Service")
	default:
		why.Text = "no node reports that it announces the Service"
	}
	return why, true
}

// pools finds those that are nearly full.
func (s *Status) pools(v *View) {
	for i := range v.ipam.Pools {
		p := &v.ipam.Pools[i]
		s.Pools = append(s.Pools, PoolFill{p.Name, fill(p.IPv4), fill(p.IPv6)})
		if slices.ContainsFunc(v.snap.Pools, func(x model.Pool) bool { return x.Name == p.Name && x.Frozen }) {
			continue // it gives out nothing, and says why
		}
		for _, f := range []struct {
			family model.Family
			fill   FamilyFill
		}{{model.IPv4, fill(p.IPv4)}, {model.IPv6, fill(p.IPv6)}} {
			if f.fill.nearlyFull() {
				s.warning("IPAddressPool "+p.Name, reason.PoolsExhausted, "%d of %d %s addresses are free", f.fill.Free, f.fill.Total, f.family)
			}
		}
	}
}

func fill(c ipam.Count) FamilyFill { return FamilyFill{Total: c.Total, Free: c.Available} }

// nearlyFull: at most a tenth is free. A pool with one address is made for one Service.
func (f FamilyFill) nearlyFull() bool { return f.Total > 1 && f.Free <= f.Total/10 }
