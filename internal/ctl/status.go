// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Status summarizes the health of Herald and of all its Services.
type Status struct {
	Namespace  string          `json:"namespace"`
	Controller ComponentStatus `json:"controller"`
	// Leader is the Pod of the leading controller. It is empty if there is none, or if that is not known.
	Leader  string          `json:"leader,omitempty"`
	Speaker ComponentStatus `json:"speaker"`
	// NoSpeakers means that the speakers are disabled. Services then counts those that have an IP.
	NoSpeakers bool `json:"noSpeakers,omitempty"`
	// DataPlanes lists the nodes by what forwards their Service traffic.
	DataPlanes map[model.DataPlane][]model.NodeName `json:"dataPlanes,omitempty"`
	// Sessions counts the established BGP sessions, out of those that should exist.
	Sessions Share `json:"bgpSessions"`
	// Services counts the announced Services, out of those that Herald serves.
	Services Share      `json:"services"`
	Pools    []PoolFill `json:"pools"`
	// ControlPlane is nil unless Herald serves a control-plane VIP.
	ControlPlane *ControlPlane `json:"controlPlane,omitempty"`
	// Failover is empty without L2Advertisements.
	Failover []FailoverTime `json:"failover,omitempty"`
	// Problems keep clients from reaching a Service, or will do so at the next failure.
	Problems []Finding `json:"problems"`
	// Warnings are not urgent.
	Warnings []Finding `json:"warnings"`
}

// Share counts the healthy items of a set.
type Share struct {
	Good  int `json:"good"`
	Total int `json:"total"`
}

// String returns "2 of 3".
func (s Share) String() string { return fmt.Sprintf("%d of %d", s.Good, s.Total) }

// ComponentStatus is the state of all Pods of the controller, or of the speaker.
type ComponentStatus struct {
	// Pods counts the ready Pods.
	Pods Share `json:"pods"`
	// Versions are the distinct image tags, sorted.
	Versions []string `json:"versions,omitempty"`
}

// PoolFill is the utilization of a pool.
type PoolFill struct {
	Name string     `json:"name"`
	IPv4 FamilyFill `json:"ipv4"`
	IPv6 FamilyFill `json:"ipv6"`
}

// FamilyFill counts the IPs of one family in a pool.
type FamilyFill struct {
	Total int64 `json:"total"`
	Free  int64 `json:"free"`
}

// Finding is a problem or a warning.
type Finding struct {
	// About names what is affected, for people: "Service shop/web", or "speaker on node1".
	About  string      `json:"about"`
	Reason reason.Code `json:"reason,omitempty"`
	Text   string      `json:"text"`
	// Fix is the advice for the reason. Text may contain more specific advice.
	Fix string `json:"fix,omitempty"`
	// Kind and Name are About as data, for scripts and the page of heraldctl ui: "Service" and "shop/web", or "speaker"
	// and "node1". Name is empty if the finding is about the kind as a whole.
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	// Address is set if the finding is about one of the IPs of a Service that are announced separately.
	Address netip.Addr `json:"address,omitzero"`
}

// Values of Finding.Kind that are used in several places.
const (
	kindService      = "Service" // the page of heraldctl ui relies on it
	kindController   = api.ComponentController
	kindSpeaker      = api.ComponentSpeaker
	kindHerald       = "Herald"
	kindSession      = "BGP session"
	kindControlPlane = "control plane"
)

// subject is what a Finding is about: its fields About, Kind, Name and Address.
type subject struct {
	about, kind, name string
	address           netip.Addr
}

// whole is the subject for a kind as a whole, such as "kube-proxy".
func whole(kind string) subject {
	return subject{about: kind, kind: kind}
}

// named is the subject for one object, such as "Service shop/web".
func named(kind, name string) subject {
	return subject{about: kind + " " + name, kind: kind, name: name}
}

// onNode is the subject for a component on one node, such as "speaker on node1".
func onNode(kind, node string) subject {
	return subject{about: kind + " on " + orDash(node), kind: kind, name: node}
}

func newFinding(of subject, code reason.Code, text string) Finding {
	return Finding{
		About: of.about, Kind: of.kind, Name: of.name, Address: of.address,
		Reason: code, Text: text, Fix: fixOf(code),
	}
}

// problem adds a problem. The code may be empty.
func (s *Status) problem(of subject, code reason.Code, format string, args ...any) {
	s.Problems = append(s.Problems, newFinding(of, code, fmt.Sprintf(format, args...)))
}

// warning adds a warning. The code may be empty.
func (s *Status) warning(of subject, code reason.Code, format string, args ...any) {
	s.Warnings = append(s.Warnings, newFinding(of, code, fmt.Sprintf(format, args...)))
}

// Status checks the whole cluster.
func (v *View) Status() Status {
	s := Status{
		Namespace:  v.cluster.Namespace,
		Controller: v.componentStatus(api.ComponentController),
		Leader:     v.cluster.Leader,
		Speaker:    v.componentStatus(api.ComponentSpeaker),
		NoSpeakers: v.cluster.NoSpeakers,
		DataPlanes: v.dataPlanes(),
		Pools:      []PoolFill{},
		Problems:   []Finding{},
		Warnings:   []Finding{},
	}
	s.checkComponents(v)
	s.checkHealth(v)
	s.checkFirewalls(v)
	s.checkKernels(v)
	s.checkDrainedNodes(v)
	s.checkHandoffLimits(v)
	s.checkFailover(v)
	s.checkControlPlane(v)
	s.checkKubeProxy(v)
	s.checkObjects(v)
	s.checkStrayPools(v)
	s.checkInterference(v)
	if !s.NoSpeakers {
		s.checkSessions(v)
	}
	s.checkServices(v)
	s.checkOtherClasses(v)
	s.checkPools(v)
	return s
}

func (v *View) componentStatus(component string) ComponentStatus {
	var out ComponentStatus
	for _, p := range v.cluster.Pods {
		if p.Component != component {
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

// checkComponents finds Pods that are not ready, speakers that cannot reach each other, and mixed versions.
func (s *Status) checkComponents(v *View) {
	c := v.cluster
	if c.Absent {
		s.problem(whole(kindHerald), "",
			"no Pods found in namespace %s: run heraldctl install, or set --herald-namespace", c.Namespace)
	}
	if len(c.Pods) == 0 {
		return // a note says that nothing is known about them
	}
	switch {
	case s.Controller.Pods.Good == 0:
		s.problem(whole(kindController), "", "no controller is ready, so addresses cannot be allocated")
	case c.Leaderless:
		s.problem(whole(kindController), "", "no controller is the leader, so addresses cannot be allocated. "+
			"A new leader is elected 15 seconds after the last one stops")
	}
	reported := s.checkPods(v)
	if s.Speaker.Pods.Total == 0 && !s.NoSpeakers {
		s.problem(whole(kindSpeaker), "", "no speaker is running, so no addresses are announced")
	}
	s.checkReachability(v, reported)

	versions := slices.Concat(s.Controller.Versions, s.Speaker.Versions)
	slices.Sort(versions)
	versions = slices.Compact(versions)
	if len(versions) > 1 {
		s.warning(whole("versions"), "", "Pods are running different versions: %s", enumerate(versions, 5))
	}
}

// checkPods finds Pods that are not ready. It returns the nodes for which it has reported that no speaker is ready.
func (s *Status) checkPods(v *View) (reported map[model.NodeName]bool) {
	reported = map[model.NodeName]bool{}
	for _, p := range v.cluster.Pods {
		node := model.NodeName(p.Node)
		switch {
		case p.Ready:
		case p.Component == api.ComponentController:
			s.warning(named(kindController, p.Pod), "", "the Pod is not ready")
		case v.down(api.ComponentSpeaker, p.Node) && !reported[node]:
			reported[node] = true
			text := "no speaker is ready on the node, so it gets no new addresses, and cannot keep its own for long"
			if proxy := v.proxies[node]; proxy != "" {
				text = "no speaker is ready: " + describeProxy(proxy)
			}
			s.problem(onNode(kindSpeaker, p.Node), "", "%s", text)
		}
	}
	return reported
}

// checkReachability finds speakers that other speakers cannot reach, except on the nodes in skip. It ignores
// the last report of a speaker that has ended: nobody removes a node from that when the node is back.
func (s *Status) checkReachability(v *View, skip map[model.NodeName]bool) {
	unreachableFrom := map[model.NodeName][]model.NodeName{}
	for _, observer := range slices.Sorted(maps.Keys(v.speakers)) {
		if v.whyStale(observer) != "" {
			continue
		}
		for _, node := range v.speakers[observer].Unreachable {
			unreachableFrom[node] = append(unreachableFrom[node], observer)
		}
	}
	reports := announce.Reports{Speakers: v.speakers}
	for _, node := range slices.Sorted(maps.Keys(unreachableFrom)) {
		var detail string
		switch {
		case skip[node], v.faults[node].Code == reason.NodeHung: // it has a finding of its own
			continue
		case !v.dead[node]:
			detail = reports.OpenPortHint(node)
		case v.proxies[node] != "":
			detail = describeProxy(v.proxies[node])
		default:
			detail = "other nodes answer for its addresses"
		}
		s.problem(onNode(kindSpeaker, string(node)), reason.NodeNotAlive,
			"unreachable from the speaker of %s: %s", enumerate(unreachableFrom[node], 3), detail)
	}
}

// describeProxy says what happens to the VIPs of a node whose speaker is down, while another node is its proxy.
func describeProxy(proxy model.NodeName) string {
	return fmt.Sprintf("the node keeps its addresses, and %s answers on its behalf", proxy)
}

// checkKubeProxy finds settings of kube-proxy that break L2 announcements.
func (s *Status) checkKubeProxy(v *View) {
	p := v.cluster.KubeProxy
	if p == nil || p.Mode != "ipvs" || s.NoSpeakers {
		return
	}
	if len(v.snap.L2Advertisements) > 0 && !p.StrictARP {
		s.problem(whole("kube-proxy"), "",
			"it runs in IPVS mode without strictARP, so every node answers for every address: "+
				"set ipvs.strictARP to true in the kube-system/kube-proxy ConfigMap, and restart kube-proxy")
	}
}

// needsAttention reports whether the list of reasons has advice for a reason. That includes some good ones.
func needsAttention(why reason.Reason) bool { return fixOf(why.Code) != "" }

// checkObjects finds objects that are invalid, that have no effect, or that cannot be decoded.
func (s *Status) checkObjects(v *View) {
	for _, p := range v.problems {
		if !p.Reason.Good() {
			s.problem(named(p.Kind, p.Name), p.Reason.Code, "%s", p.Reason.Text)
		} else if needsAttention(p.Reason) {
			s.warning(named(p.Kind, p.Name), p.Reason.Code, "%s", p.Reason.Text)
		}
	}
	checkDecodeErrors(s, "ConfigurationState", v.cluster.States)
	checkDecodeErrors(s, "ServiceL2Status", v.cluster.L2Statuses)
	checkDecodeErrors(s, "BGPSession", v.cluster.Sessions)
	checkDecodeErrors(s, "IPReservation", v.cluster.Reservations)
}

// checkDecodeErrors warns about objects whose spec or status could not be decoded.
func checkDecodeErrors[T snapshot.Object](s *Status, kind string, objs []T) {
	for _, obj := range objs {
		errs := api.DecodeErrorsOf(obj)
		for _, why := range errs.Descriptions() {
			s.warning(named(kind, obj.GetNamespace()+"/"+obj.GetName()), "", "Herald cannot read its %s", why)
		}
	}
}

// checkInterference finds signs that something else in the cluster undoes what Herald writes.
func (s *Status) checkInterference(v *View) {
	if v.cluster.Leader != "" && slices.ContainsFunc(v.cluster.Pools, conditionsPruned) {
		s.problem(whole("CustomResourceDefinitions"), "",
			"the API server drops Herald's fields, as happens with MetalLB's CRDs: reapply Herald's CRDs, "+
				"and stop whatever overwrites them")
	}
	for i := range v.snap.Services {
		key := v.snap.Services[i].Key
		if what := status.Overwritten(v.objects[key]); what != "" {
			s.problem(named(kindService, key.String()), "", "%s", what)
		}
	}
}

// conditionsPruned reports whether a pool's status has counters, but no conditions. The controller writes both
// together, and MetalLB's CustomResourceDefinition keeps only the counters.
func conditionsPruned(p *v1beta1.IPAddressPool) bool {
	st := &p.Status
	hasCounters := cmp.Or(st.AvailableIPv4, st.AvailableIPv6, st.AssignedIPv4, st.AssignedIPv6) != 0
	return hasCounters && len(st.Conditions) == 0
}

// checkSessions counts the BGP sessions, and finds those that do not work.
func (s *Status) checkSessions(v *View) {
	if limit, exceeded := v.statusLimit(); exceeded && limit > 0 {
		s.warning(whole("ServiceBGPStatus"), "",
			"speakers do not write these objects, because nodes times BGP Services exceeds %d. "+
				"Herald does not need them. If other tools do, raise the speaker.bgpStatusLimit chart value", limit)
	}
	for _, session := range v.desiredSessions() {
		s.Sessions.Total++
		about := named(kindSession, session.Node+" to "+session.Peer)
		if !session.working() {
			f := newFinding(about, reason.NoSession, cmp.Or(session.Problem, "the session is "+orDash(session.State)))
			f.Fix = v.sessionFix(model.NodeName(session.Node))
			s.Problems = append(s.Problems, f)
			continue
		}
		s.Sessions.Good++
		if session.bfdFailing() {
			s.warning(about, "", "%s", session.LastError)
		}
	}
}

// checkServices counts the Services, and says why for each one that clients cannot reach.
func (s *Status) checkServices(v *View) {
	announced := v.announcedParts()
	for i := range v.snap.Services {
		svc := &v.snap.Services[i]
		about := named(kindService, svc.Key.String())
		s.Services.Total++
		if why := v.announce.Rules(svc, v.speakers); why.Code != "" && !why.Good() {
			s.warning(about, why.Code, "%s", why.Text)
		}
		if why := unansweredClients(v.objects[svc.Key]); why.Code != "" {
			s.warning(about, why.Code, "%s", why.Text)
		}
		if why := v.decision(svc.Key).Reason; why.Code == reason.LeaseNotRenewed {
			s.problem(about, why.Code, "%s", why.Text)
		} else if needsAttention(why) && len(svc.Assigned) > 0 && !svc.Contested { // checkParts reports the others
			s.warning(about, why.Code, "%s", why.Text)
		}
		if s.checkParts(v, svc.Key, announced) {
			s.Services.Good++
		}
	}
}

// checkParts adds a problem for each part of a Service that clients cannot reach, and reports whether they reach all.
// announced is the result of announcedParts.
func (s *Status) checkParts(v *View, key model.ServiceKey, announced map[model.Part]bool) (reachable bool) {
	reachable = true
	for _, p := range v.parts(key) {
		why, unreachable := v.whyUnreachable(p, announced[p.id])
		if !unreachable {
			continue
		}
		reachable = false
		about := named(kindService, key.String())
		if p.id.IP.IsValid() {
			about.address = p.id.IP
			about.about += " at " + p.id.IP.String()
		}
		s.problem(about, why.Code, "%s", why.Text)
	}
	return reachable
}

// announcedParts returns the set of parts that some node reports that it announces, with either protocol.
func (v *View) announcedParts() map[model.Part]bool {
	out := map[model.Part]bool{}
	for _, s := range v.cluster.L2Statuses {
		if claimsOwnership(v.cluster, s) {
			out[partOf(s)] = true
		}
	}
	for key := range v.proxiedOwners {
		out[key] = true
	}
	for key, paths := range v.bgpPaths {
		if slices.ContainsFunc(paths, func(p announce.Path) bool { return p.Announces() }) {
			out[key] = true
		}
	}
	return out
}

// whyUnreachable reports whether clients cannot reach a part, and why. The argument announced is the part's entry
// in announcedParts. Since there may be thousands of Services, it does less than Explain, and trusts the condition
// heraldlb.io/Announced.
func (v *View) whyUnreachable(svc part, announced bool) (why reason.Reason, unreachable bool) {
	d := v.decision(svc.Key)
	if d.Reason.Code == reason.OtherLoadBalancer {
		return reason.Reason{}, false
	}
	if svc.Contested {
		return d.Reason, true
	}
	if len(svc.Assigned) == 0 {
		return v.whyNoIP(d), true
	}
	if v.cluster.NoSpeakers {
		return reason.Reason{}, false
	}
	if failure := v.announcementFailure(svc.id); failure.Code != "" {
		return failure, true
	}
	if announced {
		return reason.Reason{}, false
	}
	return v.whyNotAnnounced(svc.id), true
}

// whyNoIP says why the Service of a decision has no IP in its status.
func (v *View) whyNoIP(d *ipam.Decision) reason.Reason {
	if cause := status.Emptied(v.objects[d.Key], d); cause != "" {
		return reason.New(reason.NoAddress, "it was just restored, or %s", cause)
	}
	if len(d.Addresses) > 0 {
		return reason.New(reason.NoAddress, "the controller has not assigned %s yet", enumerate(d.Addresses, 2))
	}
	return d.Reason
}

// verdict says why the plan lets no node announce a part. The code is empty if some node may.
func (v *View) verdict(id model.Part) reason.Reason {
	if v.announce.PartCoveredByBGP(id) {
		return v.announce.Verdict(announce.ProtocolBGP, id)
	}
	return v.announce.Verdict(announce.ProtocolL2, id)
}

// whyNotAnnounced says why no node announces a part that has an IP. The code is empty if the reason is unknown.
func (v *View) whyNotAnnounced(id model.Part) reason.Reason {
	if why := v.verdict(id); why.Code != "" {
		return why
	}
	if v.noSpeakerReady(id) {
		return reason.New(reason.NoSpeaker, "no speaker is ready on any eligible node")
	}
	return reason.Reason{Text: "no node reports announcing the Service"}
}

// checkPools lists the utilization of the pools, and finds those that are nearly full.
func (s *Status) checkPools(v *View) {
	for i := range v.ipam.Pools {
		p := &v.ipam.Pools[i]
		fill := PoolFill{Name: p.Name, IPv4: fillOf(p.IPv4), IPv6: fillOf(p.IPv6)}
		s.Pools = append(s.Pools, fill)
		if slices.ContainsFunc(v.snap.Pools, func(x model.Pool) bool { return x.Name == p.Name && x.Frozen }) {
			continue // it assigns no IPs, and has a finding of its own
		}
		if v.listsOnlyNodeIPs(p.Name) {
			continue // it is meant to be full
		}
		s.checkFill(p.Name, model.IPv4, fill.IPv4)
		s.checkFill(p.Name, model.IPv6, fill.IPv6)
	}
}

// checkFill warns if at most a tenth of a pool's IPs of one family is free. A pool with a single IP is made for one
// Service, so it may be full.
func (s *Status) checkFill(pool string, family model.Family, fill FamilyFill) {
	if fill.Total > 1 && fill.Free <= fill.Total/10 {
		s.warning(named("IPAddressPool", pool), reason.PoolsExhausted,
			"%d of %d %s addresses are free", fill.Free, fill.Total, family)
	}
}

func fillOf(c ipam.Count) FamilyFill { return FamilyFill{Total: c.Total, Free: c.Available} }
