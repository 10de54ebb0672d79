// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Reports reads what the speakers of all nodes say, of themselves and of Services.
func Reports(objs Objects) announce.Reports {
	out := announce.Reports{
		Speakers: make(map[model.NodeName]*announce.Speaker, len(objs.ConfigurationStates)),
		Services: make(map[model.ServiceKey][]announce.Report, len(objs.L2Statuses)),
		Sessions: sessions(objs.BGPSessions),
	}
	for _, s := range objs.ConfigurationStates {
		node := s.Labels[api.LabelNodeName]
		if node == "" {
			continue // the controller
		}
		speaker := &announce.Speaker{Node: model.NodeName(node), Interfaces: s.Status.Interfaces, Port: int(s.Status.Port)}
		if r := s.Status.Rules; r != nil {
			speaker.NetAdmin, speaker.RulesProblem = true, r.Problem
		}
		for _, n := range s.Status.ProxyingFor {
			speaker.Proxying = append(speaker.Proxying, model.NodeName(n))
		}
		for _, n := range sorted(s.Status.Unreachable) {
			speaker.Unreachable = append(speaker.Unreachable, model.NodeName(n))
		}
		out.Speakers[speaker.Node] = speaker
	}
	for _, n := range objs.Nodes {
		if s := out.Speakers[model.NodeName(n.Name)]; s != nil {
			s.KubeletLost = slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
				return c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown
			})
		}
	}
	for _, s := range objs.L2Statuses {
		r := announce.Report{Node: model.NodeName(s.Status.Node), At: s.CreationTimestamp.Time, Suppressed: len(s.Status.Interfaces) == 0}
		for _, node := range s.Status.ConflictingNodes {
			r.ConflictingNodes = append(r.ConflictingNodes, model.NodeName(node))
		}
		if _, known := reason.Lookup(reason.Code(s.Status.Reason)); known {
			r.Problem = reason.Reason{Code: reason.Code(s.Status.Reason), Text: s.Status.Message}
		}
		if len(s.Status.Interfaces) > 0 || r.Problem.Code != "" {
			key := model.ServiceKey{Namespace: s.Status.ServiceNamespace, Name: s.Status.ServiceName}
			out.Services[key] = append(out.Services[key], r)
		}
	}
	for _, list := range out.Services { // each by itself
		slices.SortFunc(list, func(a, b announce.Report) int { return cmp.Or(cmp.Compare(a.Node, b.Node), a.At.Compare(b.At)) })
	}
	return out
}

// sessions reads the sessions that are established. A node may have several for one BGPPeer: then one that sends a family is enough.
func sessions(objs []*v1alpha1.BGPSession) map[model.NodeName]announce.Sessions {
	out := map[model.NodeName]announce.Sessions{}
	for _, obj := range objs {
		if obj.Status.State != v1alpha1.SessionEstablished {
			continue
		}
		node := model.NodeName(obj.Status.Node)
		s := out[node]
		for family := range s.Unsent {
			if !slices.Contains(obj.Status.UnsentFamilies, model.Family(family).String()) {
				s.Unsent[family] = slices.DeleteFunc(s.Unsent[family], func(peer string) bool { return peer == obj.Status.Peer })
			} else if !slices.Contains(s.Up, obj.Status.Peer) {
				s.Unsent[family] = sorted(append(s.Unsent[family], obj.Status.Peer))
			}
		}
		s.Up = sorted(append(s.Up, obj.Status.Peer))
		for _, text := range obj.Status.Waiting {
			namespace, name, _ := strings.Cut(text, "/")
			s.Waiting = append(s.Waiting, model.ServiceKey{Namespace: namespace, Name: name})
		}
		slices.SortFunc(s.Waiting, model.ServiceKey.Compare)
		s.Waiting = slices.Compact(s.Waiting)
		out[node] = s
	}
	return out
}
