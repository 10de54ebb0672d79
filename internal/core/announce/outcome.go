// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// AnnouncingText is the message for a node that announces a Service with a protocol.
func AnnouncingText(node model.NodeName, protocol string) string {
	// This runs for every Service in every reconcile. Neither name can contain a character that %q would escape.
	return `announcing from node "` + string(node) + `" with protocol "` + protocol + `"`
}

// NodeText describes a node of the cluster in a message about an IP conflict.
func NodeText(node model.NodeName) string { return fmt.Sprintf("node %q of this cluster", node) }

// Announcer is who announces a Service. The controller records it in the status of the Service, and it is the only
// part of an Outcome that later decisions depend on. The zero value means that nobody does, or ever did.
type Announcer struct {
	// Protocol is ProtocolL2 or ProtocolBGP while a node announces at least one IP of the Service, else empty.
	Protocol string
	// Node is the node that announces. With BGP it is one of possibly many. It is empty if no node does, or if
	// several answer ARP and NDP at once.
	Node model.NodeName
	// LastOwner is the node that answers ARP and NDP, or else the last one that did: clients still send to that node.
	// When all speakers start at once, they know nothing else about the owner.
	LastOwner model.NodeName
	// RestartTime is how long routers keep the routes of Node while its speaker restarts (RFC 4724), or 0. It is
	// recorded because the speaker's own reports are deleted with its Pod.
	RestartTime time.Duration
}

// Active reports whether a node announces at least one IP of the Service.
func (a Announcer) Active() bool { return a.Protocol != "" }

// nodeFor returns the node that announces with the protocol, or the empty name.
func (a Announcer) nodeFor(protocol string) model.NodeName {
	if a.Protocol != protocol {
		return ""
	}
	return a.Node
}

// AnyActive reports whether a node announces at least one IP of a Service. Its arguments correspond to
// Outcome.Announcer and Outcome.AnnouncerByIP.
func AnyActive(whole Announcer, byIP map[netip.Addr]Announcer) bool {
	return whole.Active() || slices.ContainsFunc(slices.Collect(maps.Values(byIP)), Announcer.Active)
}

// Outcome is the announcement state of one Service, or of one part of it: a single IP, if its IPs are announced
// separately.
type Outcome struct {
	Announcer Announcer
	// AnnouncerByIP takes the place of Announcer if the Service has several parts, and is nil otherwise. It leaves out
	// the IPs that no node has announced.
	AnnouncerByIP map[netip.Addr]Announcer
	// Reason is the reason and message for the Announced condition. It is Good only if all IPs are reachable.
	Reason reason.Reason
	// Delay is how long the outcome must persist before it is written to the Service. It is 0 for what a speaker has
	// reported directly. Conclusions drawn from missing or contradictory reports wait, because they are often
	// transient.
	Delay time.Duration
	// MayBeRestart means that no node advertises the part, but that routers still have the previous Announcer's routes
	// if its speaker stopped less than its RestartTime ago. In that case, use DuringRestart instead of this Outcome.
	MayBeRestart bool
}

// DuringRestart returns the Outcome of a part while routers keep the routes of its previous Announcer. It is the same
// as before the speaker stopped, so that a graceful restart causes no write.
func DuringRestart(previous Announcer) Outcome {
	out := announcedBy(previous.Node, ProtocolBGP)
	out.Announcer.RestartTime = previous.RestartTime
	return out.withLastOwner(previous.LastOwner)
}

// withLastOwner records the most recent L2 owner, if any, in the outcome and in its message.
func (o Outcome) withLastOwner(last model.NodeName) Outcome {
	if last != "" {
		o.Announcer.LastOwner = last
		o.Reason.Text += "; " + lastOwnerText(last)
	}
	return o
}

func lastOwnerText(last model.NodeName) string {
	return fmt.Sprintf("the last owner was node %q", last)
}

// partial returns the outcome with a problem appended to its message, for a Service that is announced but not fully
// reachable. The problem's code replaces the original one.
func (o Outcome) partial(why reason.Reason) Outcome {
	o.Reason = reason.New(why.Code, "%s; %s", o.Reason.Text, why.Text)
	o.Delay = Debounce
	return o
}

// announcedBy returns the outcome of a Service that one node announces.
func announcedBy(node model.NodeName, protocol string) Outcome {
	return Outcome{
		Announcer: Announcer{Protocol: protocol, Node: node},
		Reason:    reason.Reason{Code: reason.Announcing, Text: AnnouncingText(node, protocol)},
	}
}

const (
	// ReportDelay is how long a speaker waits after a change before it reports. By then a failover is complete. A burst
	// of a thousand Services becomes a few reports, and leaves the API server free for IP allocation.
	ReportDelay = time.Second
	// Debounce is how long it must stay true that nobody announces a Service, or that several nodes do. Both are
	// inferred from missing or contradictory reports, and are true for a moment while a Service comes up or a VIP
	// moves: a new VIP is probed for a second, and its owner reports it a second later.
	Debounce = 5 * ReportDelay
)

// Outcomes is a plan, together with the reports of the live speakers. It is not safe for concurrent use.
type Outcomes struct {
	*Result
	reports *Reports
	finder  pathFinder
	// segments knows which nodes are on the network of a VIP.
	segments *segmentIndex
	// servers caches the results of twoServers.
	servers map[serversKey][]model.NodeName
	// paths caches the results of pathsOf.
	paths map[model.Part][]Path
	// proxies maps each node whose speaker is down to a node that answers ARP and NDP on its behalf, if any does.
	proxies map[model.NodeName]model.NodeName
	// arpOnly has the nodes that still answer ARP or NDP for their VIPs, while nothing else on them responds.
	arpOnly map[model.NodeName]bool
	// faults has the nodes that fail a health check.
	faults map[model.NodeName]Fault
	// unanswered has the ports of each Service at which clients get no answer.
	unanswered map[model.ServiceKey][]unansweredPort
}

// Outcomes combines the plan with reports, which must not change afterwards. Its cost depends on the number of nodes,
// but not on that of Services.
func (r *Result) Outcomes(reports *Reports) *Outcomes {
	return &Outcomes{
		Result:     r,
		reports:    reports,
		finder:     r.newPathFinder(reports),
		segments:   newSegmentIndex(reports),
		servers:    map[serversKey][]model.NodeName{},
		proxies:    reports.Proxies(),
		arpOnly:    reports.arpOnly(),
		faults:     reports.Faults(),
		unanswered: reports.unansweredPorts(),
	}
}

// Outcomes combines the configuration with what the speakers report about their nodes and sessions. The result has no
// Services: use its For method. It stays valid until u.Config or the reports change.
func (u *Units) Outcomes(reports *Reports) *Outcomes { return u.base.Outcomes(reports) }

// For returns the Outcomes of a unit, which must have been planned with the same configuration as r. It reuses all that
// r has found out about the nodes. l2 takes the place of Reports.Services, and loses the reports of nodes without a
// live speaker.
func (r *Outcomes) For(unit *Result, l2 map[model.Part][]Report) *Outcomes {
	reports := *r.reports
	reports.Services = l2
	reports.forgetOrphanedL2Reports()

	out := *r
	out.Result = unit
	out.finder.Result = unit
	out.reports = &reports
	out.paths = nil
	return &out
}

// pathsOf returns the entry of a part in Result.Paths.
func (r *Outcomes) pathsOf(id model.Part) []Path {
	paths, cached := r.paths[id]
	if p := r.part(id); !cached && p != nil {
		if r.paths == nil {
			r.paths = map[model.Part][]Path{}
		}
		paths = r.finder.currentPaths(p.Service)
		r.paths[id] = paths
	}
	return paths
}

// CombineOutcomes returns the Outcome of a Service with several parts, given the Outcome of each. Its Reason has the
// code of the first part that clients do not reach, and a message for each IP, those with a problem first.
func CombineOutcomes(parts []model.Part, outcomes []Outcome) Outcome {
	combined := Outcome{AnnouncerByIP: map[netip.Addr]Announcer{}, Reason: reason.Reason{Code: reason.Announcing}}
	var problems, announced []string
	for i, o := range outcomes {
		ip := parts[i].IP
		if o.Announcer != (Announcer{}) {
			combined.AnnouncerByIP[ip] = o.Announcer
		}
		combined.Delay = max(combined.Delay, o.Delay)
		text := fmt.Sprintf("%s: %s", ip, o.Reason.Text)
		if o.Reason.Good() {
			announced = append(announced, text)
			continue
		}
		if len(problems) == 0 {
			combined.Reason.Code = o.Reason.Code
		}
		problems = append(problems, text)
	}
	combined.Reason.Text = strings.Join(append(problems, announced...), ". ")
	if !slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Reason != outcomes[0].Reason }) {
		combined.Reason = outcomes[0].Reason // it is about the whole Service, for example that it has no endpoints
	}
	return combined
}

// Outcome returns who announces a part, or why nobody does. previous is the Announcer that was recorded last. L2 takes
// precedence: BGP is considered only if no node reports owning the part. A Suppressed report is from an elected owner
// that does not answer, as when another host uses the VIP.
func (r *Outcomes) Outcome(id model.Part, previous Announcer) Outcome {
	reported := r.reportedAs(id)
	owners := r.reports.current(reported)
	last := previous.LastOwner
	answering := r.reports.Answering(reported)
	switch {
	case len(answering) > 1: // first, because each of them may report the others as a conflict
		return r.answeredBySeveral(id, answering)
	case len(answering) == 1: // the others have found this node on the network
		owners = answering
		last = answering[0].Node
	case r.arpOnly[last] && r.Verdict(ProtocolL2, id).Code == "":
		return answeredByUnreachable(last)
	case r.proxies[previous.nodeFor(ProtocolL2)] != "" && r.Verdict(ProtocolL2, id).Code == "":
		owners = []Report{{Node: last}} // the node still has the VIP
	}
	for _, o := range owners {
		if o.Suppressed && !slices.Contains(o.ConflictingNodes, last) {
			last = "" // it is not known to have the VIP
		}
		if o.Problem.Code != "" && o.Problem.Code != reason.ReversePathFilter {
			return Outcome{Reason: o.Problem}.withLastOwner(last)
		}
	}
	if len(owners) > 0 {
		return r.answeredByOne(id, owners[0], last)
	}
	if host := r.KernelOwner(id, r.reports); host != "" {
		return r.answeredByOne(id, Report{Node: host}, host)
	}
	if !r.PartCoveredByBGP(id) {
		return r.nobodyAnswers(id, last)
	}
	out := r.routed(id, previous)
	if r.hasL2Candidates(id) {
		return out.withLastOwner(last)
	}
	return out
}

// reportedAs returns the part under which the speakers report the owner of a part. That is another one for a moment
// after a Service has gained or lost its second IP of a family: the owner of the IP that stays keeps answering, but
// has yet to replace its report.
func (r *Outcomes) reportedAs(id model.Part) model.Part {
	g, hasGroup := r.Group(id)
	if !hasGroup || len(r.reports.Services[id]) > 0 {
		return id
	}
	svc := r.part(id).Service
	ip := svc.Assigned[0]
	switch {
	case slices.Contains(svc.Tentative, ip) || !g.Has(ip):
		return id
	case id.IP.IsValid():
		return id.Service.Whole()
	}
	return model.Part{Service: id.Service, IP: ip}
}

// Owners returns the nodes that answer ARP and NDP for a part, sorted by name. An owner whose speaker is down, or whose
// kernel answers for its own IP, has a Report with only its name. previous is as for Outcome.
func (r *Outcomes) Owners(id model.Part, previous Announcer) []Report {
	if answering := r.reports.Answering(r.reportedAs(id)); len(answering) > 0 {
		return answering
	}
	if _, hasGroup := r.Group(id); !hasGroup {
		return nil
	}
	if node := r.Outcome(id, previous).Announcer.nodeFor(ProtocolL2); node != "" {
		return []Report{{Node: node}}
	}
	return nil
}

// answeredBySeveral is the Outcome of a Service for which more than one node answers ARP and NDP.
func (r *Outcomes) answeredBySeveral(id model.Part, owners []Report) Outcome {
	names := make([]string, len(owners))
	for i, o := range owners {
		names[i] = fmt.Sprintf("%q", o.Node)
	}
	slices.Sort(names)
	out := Outcome{
		Announcer: Announcer{Protocol: ProtocolL2},
		Reason: reason.New(reason.Announcing,
			"announcing from nodes %s with protocol %q: their speakers cannot reach each other: %s",
			strings.Join(names, " and "), ProtocolL2, r.reports.PartitionHint(owners[0].Node)),
		Delay: Debounce,
	}
	if why := r.unreachableIP(id, true); why.Code != "" {
		return out.partial(why)
	}
	return out
}

// answeredByUnreachable is the Outcome of a Service whose owner answers ARP and NDP, and nothing else.
func answeredByUnreachable(owner model.NodeName) Outcome {
	out := announcedBy(owner, ProtocolL2)
	out.Announcer.LastOwner = owner
	return out.partial(reason.New(reason.OwnerUnreachable,
		"but node %q only answers ARP or NDP: its speaker is unreachable, and no health check shows that it serves "+
			"clients; check its firewall and routes, or power it off to force a failover", owner))
}

// answeredByOne is the Outcome of a Service whose owner answers ARP and NDP, and reports no address conflict.
func (r *Outcomes) answeredByOne(id model.Part, report Report, last model.NodeName) Outcome {
	owner := report.Node
	if why := r.noEndpointOnOwner(id, owner); why.Code != "" {
		return Outcome{Reason: why, Delay: Debounce}.withLastOwner(last) // the VIP may be on its way to another node
	}
	out := announcedBy(owner, ProtocolL2)
	out.Announcer.LastOwner = owner
	if why := r.unreachableIP(id, true); why.Code != "" {
		return out.partial(why)
	}
	if report.Problem.Code != "" {
		return out.partial(reason.New(report.Problem.Code, "but %s", report.Problem.Text))
	}
	if why := r.hungOwner(id, owner); why.Code != "" {
		return out.partial(why) // its delay gives the VIP time to move
	}
	if other := r.reports.PartitionedPeer(owner); other != "" {
		out.Reason = reason.New(reason.Announcing,
			"%s; but its speaker and the one on node %q cannot reach each other: %s",
			out.Reason.Text, other, r.reports.PartitionHint(other))
		out.Delay = Debounce
	} else if proxy := r.proxies[owner]; proxy != "" {
		out.Reason = reason.New(reason.Announcing,
			"%s; but its speaker is down, so node %q answers ARP and NDP on its behalf: "+
				"new clients cannot connect if the network drops such replies; check the speaker Pod on node %q",
			out.Reason.Text, proxy, owner)
		out.Delay = Debounce // a quick restart causes no write
	}
	return out
}

// routed is the Outcome of a Service for which no node answers ARP and NDP. recorded is the Announcer that was
// recorded last.
func (r *Outcomes) routed(id model.Part, recorded Announcer) Outcome {
	svc := r.part(id).Service
	previous := recorded.nodeFor(ProtocolBGP)
	if why := r.routedElsewhere(svc); why.Code != "" {
		return Outcome{Reason: why, Delay: Debounce} // its Pods may be on their way to that node
	}
	node, ok := r.announcingNode(r.pathsOf(id), previous)
	if !ok {
		return Outcome{Reason: r.nobodyRoutes(id), Delay: Debounce, MayBeRestart: r.mayBeRestart(id, recorded)}
	}
	out := announcedBy(node, ProtocolBGP)
	if why := r.unreachableIP(id, false); why.Code != "" {
		return out.partial(why)
	}
	out.Announcer.RestartTime = PathOf(r.pathsOf(id), node).shortestRestartTime(svc.Assigned)
	if previous != "" {
		return out
	}
	out.Delay = 2 * ReportDelay // speakers may be about to report that they hold back the routes
	if r.hasL2Candidates(id) {
		out.Delay = Debounce // its L2 owner may be about to report
	}
	return out
}

// mayBeRestart returns Outcome.MayBeRestart for a part that no node advertises.
func (r *Outcomes) mayBeRestart(id model.Part, previous Announcer) bool {
	if previous.RestartTime == 0 || !r.reports.NodesInService[previous.Node] {
		return false
	}
	if len(r.part(id).Service.Tentative) > 0 {
		return false // the routes that routers keep are for other IPs
	}
	// Once a session is up again, it replaces the routes that the router has kept.
	path := PathOf(r.pathsOf(id), previous.Node)
	return path != nil && len(path.Up) == 0
}

// announcingNode picks one of the nodes that announce a Service with BGP, to be named in its status. It keeps the
// previous one as long as that announces. It reports false if no node does.
func (r *Outcomes) announcingNode(paths []Path, previous model.NodeName) (model.NodeName, bool) {
	if p := PathOf(paths, previous); p != nil && p.Announces() {
		return previous, true
	}
	for i := range paths {
		if p := &paths[i]; p.Announces() && r.hasLiveSpeaker(p.Node) {
			return p.Node, true
		}
	}
	return "", false
}

// hasLiveSpeaker reports whether a node has a speaker that is likely to know the newest Services. If the kubelet has
// lost contact with the API server, the speaker probably has too.
func (r *Outcomes) hasLiveSpeaker(node model.NodeName) bool {
	s := r.reports.Speakers[node]
	return s != nil && !s.KubeletLost
}

// hasL2Candidates reports whether some node may answer ARP and NDP for a Service.
func (r *Outcomes) hasL2Candidates(id model.Part) bool {
	group, ok := r.Group(id)
	return ok && len(group.Candidates) > 0
}
