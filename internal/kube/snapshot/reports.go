// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// Reports collects what the speakers of all nodes report about themselves, their Services and their BGP sessions.
func Reports(objs Objects) announce.Reports {
	return announce.Reports{
		Speakers: speakerReports(objs.ConfigurationStates, objs.Nodes),
		Services: L2Reports(objs.L2Statuses),
		Sessions: sessionReports(objs.BGPSessions),
		NodesUp:  nodesUp(objs.Nodes),

		NodesInService: nodesInService(objs.Nodes),
	}
}

func nodesUp(nodes []*corev1.Node) map[model.NodeName]bool {
	up := make(map[model.NodeName]bool, len(nodes))
	for _, n := range nodes {
		up[model.NodeName(n.Name)] = !hasCondition(n, corev1.NodeReady, corev1.ConditionUnknown)
	}
	return up
}

func nodesInService(nodes []*corev1.Node) map[model.NodeName]bool {
	inService := make(map[model.NodeName]bool, len(nodes))
	for _, n := range nodes {
		ready := hasCondition(n, corev1.NodeReady, corev1.ConditionTrue)
		inService[model.NodeName(n.Name)] = ready && !NoSpeakerFollows(n)
	}
	return inService
}

func speakerReports(states []*v1beta1.ConfigurationState, nodes []*corev1.Node) map[model.NodeName]*announce.Speaker {
	out := make(map[model.NodeName]*announce.Speaker, len(states))
	for _, s := range states {
		node := model.NodeName(s.Labels[api.LabelNodeName])
		if node == "" {
			continue // the controller
		}
		speaker := &announce.Speaker{
			Node:        node,
			DataPlane:   model.DataPlane(s.Status.DataPlane),
			Interfaces:  s.Status.Interfaces,
			Subnets:     parsePrefixes(s.Status.Subnets),
			DownSubnets: s.Status.DownSubnets,
			LostIP:      s.Status.LostIP,
			Port:        int(s.Status.Port),
			Proxying:    nodeNames(s.Status.ProxyingFor),
			ARPOnly:     nodeNames(s.Status.ARPOnly),
			Unreachable: nodeNames(sorted.Set(s.Status.Unreachable)),
			Hung:        nodeNames(sorted.Set(s.Status.Hung)),
			Health:      healthReport(s.Status.Health),

			SecondarySubnets: parsePrefixes(s.Status.SecondarySubnets),
		}
		for _, condition := range s.Status.WaitingFor {
			speaker.WaitingFor = append(speaker.WaitingFor, readiness.Condition(condition))
		}
		if s.Status.Failover != nil {
			speaker.DeadInterval = s.Status.Failover.DeadInterval.Duration
		}
		if s.Status.Rules != nil {
			speaker.NetAdmin = true
			speaker.RulesProblem = s.Status.Rules.Problem
			speaker.Unsupported = unsupportedReports(s.Status.Rules.Unsupported)
			speaker.Egress = egressReports(s.Status.Rules.Egress)
		}
		out[node] = speaker
	}
	for _, n := range nodes {
		if speaker := out[model.NodeName(n.Name)]; speaker != nil {
			speaker.KubeletLost = hasCondition(n, corev1.NodeReady, corev1.ConditionUnknown)
		}
	}
	return out
}

// unsupportedReports returns a problem for each feature that a kernel lacks in any IP family, or nil if there is none.
func unsupportedReports(all []v1beta1.UnsupportedFeature) map[model.Feature]string {
	if len(all) == 0 {
		return nil
	}
	problems := map[model.Feature]string{}
	for _, u := range slices.Backward(all) { // the first one stays
		problems[model.Feature(u.Feature)] = u.Problem
	}
	return problems
}

// egressReports maps each Service for which a speaker reports egress rules to their problem, or to "" if they work.
func egressReports(list []v1beta1.EgressStatus) map[model.ServiceKey]string {
	if len(list) == 0 {
		return nil
	}
	out := make(map[model.ServiceKey]string, len(list))
	for _, e := range list {
		out[parseServiceKey(e.Service)] = e.Problem
	}
	return out
}

// healthReport converts the health of a node, which may be nil. It skips ports whose target it cannot parse.
func healthReport(h *v1beta1.HealthStatus) announce.Health {
	if h == nil {
		return announce.Health{}
	}
	out := announce.Health{
		KubeProxy:     readiness.KubeProxyState(h.KubeProxy),
		ForwardingOff: h.ForwardingOff,
		ConntrackFull: h.ConntrackFull,
	}
	for _, p := range h.Unanswered {
		addr, err := netip.ParseAddrPort(p.Target)
		if err != nil {
			continue
		}
		out.Unanswered = append(out.Unanswered, health.Port{Service: parseServiceKey(p.Service), Target: addr})
	}
	return out
}

// L2Reports returns the reports on each part of a Service, sorted by node and then by time. A part is the whole
// Service, or one IP if its IPs are announced separately. A report with a reason but no interfaces is Suppressed: the
// node does not answer. Such a report is omitted if the reason is unknown.
func L2Reports(statuses []*v1beta1.ServiceL2Status) map[model.Part][]announce.Report {
	out := make(map[model.Part][]announce.Report, len(statuses))
	for _, s := range statuses {
		// MetalLB lists no interfaces, and gives no reason, if it answers on all of them.
		r := announce.Report{
			Node:             model.NodeName(s.Status.Node),
			At:               s.CreationTimestamp.Time,
			Suppressed:       len(s.Status.Interfaces) == 0 && s.Status.Reason != "",
			ConflictingNodes: nodeNames(s.Status.ConflictingNodes),
		}
		for _, i := range s.Status.Interfaces {
			r.Interfaces = append(r.Interfaces, i.Name)
		}
		slices.Sort(r.Interfaces)
		code := reason.Code(s.Status.Reason)
		if _, known := reason.Lookup(code); known {
			r.Problem = reason.Reason{Code: code, Text: s.Status.Message}
		}
		if !r.Suppressed || r.Problem.Code != "" {
			part := ReportedPart(s)
			out[part] = append(out[part], r)
		}
	}
	for _, reports := range out { // each list is sorted by itself, so the order of the map does not matter
		slices.SortFunc(reports, func(a, b announce.Report) int {
			return cmp.Or(cmp.Compare(a.Node, b.Node), a.At.Compare(b.At))
		})
	}
	return out
}

// ReportedPart returns the Service that a ServiceL2Status is about, and its IP if the status names one.
func ReportedPart(s *v1beta1.ServiceL2Status) model.Part {
	part := model.Part{Service: model.ServiceKey{Namespace: s.Status.ServiceNamespace, Name: s.Status.ServiceName}}
	if s.Status.Address != "" {
		part.IP, _ = netip.ParseAddr(s.Status.Address) // only speakers write it
	}
	return part
}

// ReportedService returns the Service that a ServiceL2Status is about.
func ReportedService(s *v1beta1.ServiceL2Status) model.ServiceKey { return ReportedPart(s).Service }

// sessionReports returns the established BGP sessions of each node.
func sessionReports(objs []*v1alpha1.BGPSession) map[model.NodeName]announce.Sessions {
	out := map[model.NodeName]announce.Sessions{}
	for _, obj := range objs {
		if obj.Status.State != v1alpha1.SessionEstablished {
			continue
		}
		node := model.NodeName(obj.Status.Node)
		sessions := out[node]
		addSession(&sessions, &obj.Status)
		out[node] = sessions
	}
	return out
}

// addSession adds an established session to those of its node. A node may have several sessions for one BGPPeer. A
// family then counts as unsent only if none of them sends it.
func addSession(s *announce.Sessions, session *v1alpha1.BGPSessionStatus) {
	isPeer := func(peer string) bool { return peer == session.Peer }
	firstOfPeer := !slices.Contains(s.Up, session.Peer)
	for family := range s.Unsent {
		sends := !slices.Contains(session.UnsentFamilies, model.Family(family).String())
		if sends {
			// An empty list is nil, so that the result does not depend on the order of the sessions.
			s.Unsent[family] = slices.Collect(slices.Values(slices.DeleteFunc(s.Unsent[family], isPeer)))
		} else if firstOfPeer {
			s.Unsent[family] = sorted.Set(append(s.Unsent[family], session.Peer))
		}
	}
	s.Up = sorted.Set(append(s.Up, session.Peer))
	s.Waiting = addServices(s.Waiting, session.Waiting)
	if restart := session.GracefulRestartTime; restart != nil {
		if s.RestartTimes == nil {
			s.RestartTimes = map[string]time.Duration{}
		}
		s.RestartTimes[session.Peer] = max(s.RestartTimes[session.Peer], restart.Duration)
	}
}

// addServices adds Services that are given as "namespace/name" to a sorted set.
func addServices(set []model.ServiceKey, texts []string) []model.ServiceKey {
	for _, text := range texts {
		set = append(set, parseServiceKey(text))
	}
	return sorted.SetFunc(set, model.ServiceKey.Compare)
}

// parseServiceKey parses "namespace/name".
func parseServiceKey(text string) model.ServiceKey {
	namespace, name, _ := strings.Cut(text, "/")
	return model.ServiceKey{Namespace: namespace, Name: name}
}

func nodeNames(names []string) []model.NodeName {
	var out []model.NodeName
	for _, name := range names {
		out = append(out, model.NodeName(name))
	}
	return out
}
