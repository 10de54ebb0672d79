// SPDX-License-Identifier: Apache-2.0

// Package status implements heraldctl status, which lists the problems of the whole cluster. The install, upgrade and
// migrate commands use it as their final check.
package status

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/bgp"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	kubestatus "github.com/heraldlb/herald/internal/kube/status"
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
	// Failover is empty without L2Advertisements, or with only one working speaker.
	Failover []ctl.FailoverTime `json:"failover,omitempty"`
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

// full reports whether the pool has run out of IPs in one of its families.
func (p PoolFill) full() bool { return p.IPv4.full() || p.IPv6.full() }

// FamilyFill counts the IPs of one family in a pool.
type FamilyFill struct {
	Total int64 `json:"total"`
	Free  int64 `json:"free"`
}

func (f FamilyFill) full() bool { return f.Total > 0 && f.Free == 0 }

// nearlyFull reports whether at most a tenth of the IPs is free. A pool with a single IP is made for one Service, so it
// does not count.
func (f FamilyFill) nearlyFull() bool { return f.Total > 1 && f.Free <= f.Total/10 }

// Finding is a problem or a warning.
type Finding struct {
	// About names what is affected, for people: "Service shop/web", or "speaker on node1".
	About  string      `json:"about"`
	Reason reason.Code `json:"reason,omitempty"`
	Text   string      `json:"text"`
	// Fix is the advice for the reason. Text may contain more specific advice.
	Fix string `json:"fix,omitempty"`
	// Kind and Name are About as data, for scripts and the web UI: "Service" and "shop/web", or "speaker"
	// and "node1". Name is empty if the finding is about the kind as a whole.
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	// Address is set if the finding is about one of the IPs of a Service that are announced separately.
	Address netip.Addr `json:"address,omitzero"`
}

// Values of Finding.Kind that are used in several places.
const (
	kindService      = "Service" // the web UI relies on it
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
	return subject{about: kind + " on " + render.OrDash(node), kind: kind, name: node}
}

func newFinding(of subject, code reason.Code, text string) Finding {
	return Finding{
		About: of.about, Kind: of.kind, Name: of.name, Address: of.address,
		Reason: code, Text: text, Fix: ctl.FixOf(code),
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

// New checks the whole cluster.
func New(v *ctl.View) Status {
	s := Status{
		Namespace:  v.Cluster.Namespace,
		Controller: componentStatus(v, api.ComponentController),
		Leader:     v.Cluster.Leader,
		Speaker:    componentStatus(v, api.ComponentSpeaker),
		NoSpeakers: v.Cluster.NoSpeakers,
		DataPlanes: v.DataPlanes(),
		Pools:      []PoolFill{},
		Problems:   []Finding{},
		Warnings:   []Finding{},
	}
	s.checkComponents(v)
	s.checkHealth(v)
	s.checkSavedPlans(v)
	s.checkFirewalls(v)
	s.checkKernels(v)
	s.checkDrainedNodes(v)
	s.checkLeavingNodes(v)
	s.checkMisspeltNodes(v)
	s.checkHandoffLimits(v)
	s.checkFailover(v)
	s.checkControlPlane(v)
	s.checkKubeProxy(v)
	s.checkObjects(v)
	s.checkStrayPools(v)
	s.checkChartLeftovers(v)
	s.checkInterference(v)
	if !s.NoSpeakers {
		s.checkSessions(v)
	}
	s.checkServices(v)
	s.checkOtherClasses(v)
	s.checkPools(v)
	return s
}

func componentStatus(v *ctl.View, component string) ComponentStatus {
	var out ComponentStatus
	for _, p := range v.Cluster.Pods {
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
func (s *Status) checkComponents(v *ctl.View) {
	c := v.Cluster
	if c.Absent {
		s.problem(whole(kindHerald), "",
			"no Pods found in namespace %s: run heraldctl install (heraldctl migrate to replace MetalLB), "+
				"or set --herald-namespace", c.Namespace)
	}
	if len(c.Pods) == 0 {
		return // a note says that nothing is known about them
	}
	switch {
	case s.Controller.Pods.Good == 0:
		s.problem(whole(kindController), "", "no controller is ready, so addresses cannot be allocated")
	case c.Leaderless:
		s.problem(whole(kindController), "", "no controller is the leader, so addresses cannot be allocated, "+
			"and reports may be outdated. If no new one is elected within 15 seconds, check that the nodes are up")
	}
	reported := s.checkPods(v)
	if s.Speaker.Pods.Total == 0 && !s.NoSpeakers {
		s.problem(whole(kindSpeaker), "", "no speaker is running, so no addresses are announced")
	}
	s.checkReachability(v, reported)

	versions := slices.Concat(s.Controller.Versions, s.Speaker.Versions)
	versions = sorted.Set(versions)
	if len(versions) > 1 {
		s.warning(whole("versions"), "", "Pods are running different versions: %s", render.Enumerate(versions, 5))
	}
}

// checkPods finds Pods that are not ready. It returns the nodes for which it has reported that no speaker is ready.
func (s *Status) checkPods(v *ctl.View) (reported map[model.NodeName]bool) {
	reported = map[model.NodeName]bool{}
	byNode := func(a, b cluster.ComponentPod) int { return cmp.Compare(a.Node, b.Node) } // Pod names are random
	for _, p := range slices.SortedStableFunc(slices.Values(v.Cluster.Pods), byNode) {
		node := model.NodeName(p.Node)
		switch {
		case p.Ready:
		case p.Component == api.ComponentController:
			s.warning(named(kindController, p.Pod), "", "the Pod is not ready")
		case v.AwaitsBGP(p):
			s.warning(onNode(kindSpeaker, p.Node), "",
				"the Pod is not ready until it has advertised its BGP routes, or speaker.bgpReadyTimeout has passed")
		case v.OnlyKubeletLost(node):
			s.warning(named("Node", p.Node), "", "Kubernetes has lost contact with its kubelet, "+
				"but its speaker still runs and keeps announcing: check the kubelet")
		case v.Down(api.ComponentSpeaker, p.Node) && !reported[node]:
			reported[node] = true
			s.problem(onNode(kindSpeaker, p.Node), reason.NodeNotAlive, "%s: %s", v.WhyStale(node), whatToCheck(v, p))
		}
	}
	return reported
}

// checkReachability finds speakers that other speakers cannot reach, except on the nodes in skip. It ignores the
// reports of speakers that are down, which would keep listing a node as unreachable after it has recovered.
func (s *Status) checkReachability(v *ctl.View, skip map[model.NodeName]bool) {
	unreachableFrom := map[model.NodeName][]model.NodeName{}
	for _, observer := range currentSpeakers(v) {
		for _, node := range v.Speakers[observer].Unreachable {
			unreachableFrom[node] = append(unreachableFrom[node], observer)
		}
	}
	reports := announce.Reports{Speakers: v.Speakers}
	for _, node := range slices.Sorted(maps.Keys(unreachableFrom)) {
		observers := render.Enumerate(unreachableFrom[node], 3)
		f := newFinding(onNode(kindSpeaker, string(node)), reason.NodeNotAlive, "")
		var detail string
		switch {
		case skip[node], v.Faults[node].Code == reason.NodeHung: // it has a finding of its own
			continue
		case !v.Dead[node]:
			detail = reports.PartitionHint(node)
			f.Fix = "" // the node and its speaker are up
		case v.Proxies[node] != "":
			detail = describeProxy(v.Proxies[node])
		default:
			detail = "the node is down or disconnected, or its speaker has stopped"
		}
		f.Text = fmt.Sprintf("unreachable from the speaker on %s: %s", observers, detail)
		s.Problems = append(s.Problems, f)
	}
}

// whatToCheck completes the finding about a speaker Pod that is not ready.
func whatToCheck(v *ctl.View, p cluster.ComponentPod) string {
	node := model.NodeName(p.Node)
	switch {
	case v.Proxies[node] != "":
		return describeProxy(v.Proxies[node])
	case v.KubeletLost[node]:
		return "check that it is up and connected to the network"
	}
	return "check the Pod's events and log"
}

// describeProxy says what happens to the VIPs of a node whose speaker is down, while the node proxy answers ARP and NDP
// on its behalf.
func describeProxy(proxy model.NodeName) string {
	return fmt.Sprintf("the node keeps its addresses, and %s answers on its behalf", proxy)
}

// checkKubeProxy finds settings of kube-proxy that break L2 announcements.
func (s *Status) checkKubeProxy(v *ctl.View) {
	p := v.Cluster.KubeProxy
	if p == nil || p.Mode != "ipvs" || s.NoSpeakers {
		return
	}
	if len(v.Snapshot.L2Advertisements) > 0 && !p.StrictARP {
		s.problem(whole("kube-proxy"), "",
			"it runs in IPVS mode without strictARP, so every node answers for every address: "+
				"set ipvs.strictARP to true in the kube-system/kube-proxy ConfigMap, and restart kube-proxy")
	}
}

// checkObjects finds objects that are invalid, that have no effect, or that cannot be decoded.
func (s *Status) checkObjects(v *ctl.View) {
	for _, p := range slices.Concat(v.Problems, snapshot.ReservationProblems(&v.IPAM)) {
		if !p.Reason.Good() {
			s.problem(named(p.Kind, p.Name), p.Reason.Code, "%s", p.Reason.Text)
		} else if ctl.NeedsAttention(p.Reason) {
			s.warning(named(p.Kind, p.Name), p.Reason.Code, "%s", p.Reason.Text)
		}
	}
	checkDecodeErrors(s, "ConfigurationState", v.Cluster.ConfigurationStates)
	checkDecodeErrors(s, "ServiceL2Status", v.Cluster.L2Statuses)
	checkDecodeErrors(s, "BGPSession", v.Cluster.BGPSessions)
	checkDecodeErrors(s, snapshot.KindReservation, v.Cluster.Reservations)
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
func (s *Status) checkInterference(v *ctl.View) {
	if v.Cluster.Leader != "" && slices.ContainsFunc(v.Cluster.Pools, conditionsPruned) {
		s.problem(whole("CustomResourceDefinitions"), "",
			"the API server drops Herald's fields, as happens with MetalLB's CRDs: reapply Herald's CRDs, "+
				"and stop whatever overwrites them")
	}
	for i := range v.Snapshot.Services {
		key := v.Snapshot.Services[i].Key
		if what := kubestatus.Overwritten(v.Objects[key]); what != "" {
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
func (s *Status) checkSessions(v *ctl.View) {
	if limit, exceeded := v.StatusLimit(); exceeded && limit > 0 {
		s.warning(whole("ServiceBGPStatus"), "",
			"speakers do not write these objects, because nodes times BGP Services exceeds %d. "+
				"Herald does not need them. If other tools do, raise the speaker.bgpStatusLimit chart value", limit)
	}
	for _, session := range bgp.DesiredSessions(v) {
		s.Sessions.Total++
		about := named(kindSession, session.Node+" to "+session.Peer)
		if !session.Working() {
			text := cmp.Or(session.Problem, "the session is "+render.OrDash(session.State))
			// The control-plane VIP needs no BGPPeer, and checkControlPlane reports its missing sessions.
			if peer, _ := corebgp.SplitName(session.Peer); !v.Snapshot.UsesPeer(peer) {
				s.warning(about, "", "%s. Nothing uses this BGPPeer: delete it, or use it in a BGPAdvertisement", text)
				continue
			}
			f := newFinding(about, reason.NoSession, text)
			f.Fix = bgp.SessionFix(v, model.NodeName(session.Node))
			s.Problems = append(s.Problems, f)
			continue
		}
		s.Sessions.Good++
		if session.BFDFailing() {
			s.warning(about, "", "%s", session.LastError)
		}
	}
}

// checkServices counts the Services, and says why for each one that clients cannot reach.
func (s *Status) checkServices(v *ctl.View) {
	formerIPHints := v.FormerIPHints()
	for i := range v.Snapshot.Services {
		svc := &v.Snapshot.Services[i]
		about := named(kindService, svc.Key.String())
		s.Services.Total++
		if why := v.Announce.Egress(svc, v.Speakers); why.Code != "" && !why.Good() { // egress IP is not in effect
			s.warning(about, why.Code, "%s", why.Text)
		}
		if why := ctl.UnansweredClients(v.Objects[svc.Key]); why.Code != "" {
			s.warning(about, why.Code, "%s", why.Text)
		}
		if hint := formerIPHints[svc.Key]; hint != "" {
			s.warning(about, "", "%s", hint)
		}
		// The lease is a DHCP lease. Contested means that another controller keeps overwriting the Service's IPs.
		if why := v.IPAM.DecisionOf(svc.Key).Reason; why.Code == reason.LeaseNotRenewed {
			s.problem(about, why.Code, "%s", why.Text)
		} else if ctl.NeedsAttention(why) && len(svc.Assigned) > 0 && !svc.Contested { // checkParts reports the others
			s.warning(about, why.Code, "%s", why.Text)
		}
		if s.checkParts(v, svc.Key) {
			s.Services.Good++
		}
	}
}

// checkParts adds a problem for each unreachable part of a Service, and reports whether all parts are announced.
// A part is a set of IPs that are announced together.
func (s *Status) checkParts(v *ctl.View, key model.ServiceKey) (announced bool) {
	announced = true
	for _, p := range v.Parts(key) {
		about := named(kindService, key.String())
		if p.ID.IP.IsValid() {
			about.address = p.ID.IP
			about.about += " at " + p.ID.IP.String()
		}
		if why, unreachable := v.WhyUnreachable(p); unreachable {
			announced = false
			s.problem(about, why.Code, "%s", why.Text)
		} else if !s.NoSpeakers {
			s.checkAnnouncedPart(v, p, about)
		}
	}
	return announced
}

// checkAnnouncedPart warns if some clients cannot reach a part, or if the failure of one node would cut off all.
func (s *Status) checkAnnouncedPart(v *ctl.View, p ctl.Part, about subject) {
	if why := v.BGPOnlyInSubnet(p); why.Code != "" {
		s.warning(about, why.Code, "%s", why.Text)
	}
	if node := v.SoleNode(p.ID); node != "" {
		s.warning(about, reason.NoBackup, "only %s can announce it, so it goes down with that node", node)
	}
}

// maxFullPools is how many full pools are reported one by one. More than that share a line.
const maxFullPools = 3

// checkPools lists the utilization of the pools, and finds those that are nearly full.
func (s *Status) checkPools(v *ctl.View) {
	var nearlyFull []PoolFill
	for i := range v.IPAM.Pools {
		p := &v.IPAM.Pools[i]
		fill := PoolFill{Name: p.Name, IPv4: fillOf(p.IPv4), IPv6: fillOf(p.IPv6)}
		s.Pools = append(s.Pools, fill)
		if slices.ContainsFunc(v.Snapshot.Pools, func(x model.Pool) bool { return x.Name == p.Name && x.Frozen }) {
			continue // it assigns no IPs, and has a finding of its own
		}
		if listsOnlyNodeIPs(v, p.Name) {
			continue // it is meant to be full
		}
		if fill.IPv4.nearlyFull() || fill.IPv6.nearlyFull() {
			nearlyFull = append(nearlyFull, fill)
		}
	}
	if len(nearlyFull) > maxFullPools {
		s.warning(whole(snapshot.KindPool), reason.PoolsExhausted,
			"%d pools are full or nearly full: run kubectl get ipaddresspools -n %s", len(nearlyFull), s.Namespace)
		return
	}
	for _, p := range nearlyFull {
		s.checkFill(p.Name, model.IPv4, p.IPv4)
		s.checkFill(p.Name, model.IPv6, p.IPv6)
	}
}

// checkFill warns if a pool is nearly full in one family.
func (s *Status) checkFill(pool string, family model.Family, fill FamilyFill) {
	if fill.nearlyFull() {
		s.warning(named("IPAddressPool", pool), reason.PoolsExhausted,
			"%d of %d %s addresses are free", fill.Free, fill.Total, family)
	}
}

func fillOf(c ipam.Count) FamilyFill { return FamilyFill{Total: c.Total, Free: c.Available} }

// checkStrayPools warns about pools that are in the wrong namespace.
func (s *Status) checkStrayPools(v *ctl.View) {
	for _, pool := range v.Cluster.StrayPools {
		s.warning(named(snapshot.KindPool, pool), "",
			"it has no effect: recreate it and its advertisements in Herald's namespace, %s", v.Cluster.Namespace)
	}
}

// checkChartLeftovers warns about objects that stay in effect although the chart values no longer mention them.
func (s *Status) checkChartLeftovers(v *ctl.View) {
	for _, o := range v.Cluster.ChartLeftovers {
		s.warning(named(o.Kind, o.Name), "", "the chart created it, but no value defines it now: "+
			"add it to the values again, or delete it by setting %s", o.DeletedBy)
	}
}

// listsOnlyNodeIPs reports whether a pool consists of the nodes' own IPs.
func listsOnlyNodeIPs(v *ctl.View, pool string) bool {
	isOther := func(r model.Range) bool { return !v.Snapshot.IsNodeIP(r) }
	return slices.ContainsFunc(v.Snapshot.Pools, func(p model.Pool) bool {
		return p.Name == pool && len(p.Ranges) > 0 && !slices.ContainsFunc(p.Ranges, isOther)
	})
}
