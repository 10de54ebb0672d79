// SPDX-License-Identifier: Apache-2.0

package status

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Speaker identifies the speaker that writes a report.
type Speaker struct {
	Node      model.NodeName
	Namespace string
	// Owners is the speaker's Pod: what it says of itself and its sessions goes when it goes. Nil: no owner.
	Owners []metav1.OwnerReference
	// Set is the DaemonSet of the Pod. It owns the reports on Services, so the next Pod on the node need not write them again.
	Set []metav1.OwnerReference
}

// L2Statuses returns the writes that keep exactly one object for each report, and no
// other of this node. A report need not name the node.
func L2Statuses(who Speaker, have []*v1beta1.ServiceL2Status, reports []v1beta1.ServiceL2StatusStatus) []Write {
	want := make([]*v1beta1.ServiceL2Status, len(reports))
	for i, r := range reports {
		r.Node, r.Message = string(who.Node), truncate(r.Message)
		want[i] = &v1beta1.ServiceL2Status{ObjectMeta: who.metaOf(api.GenerateNameL2Status, r.ServiceNamespace, r.ServiceName), Status: r}
	}
	return perService(who, have, want, func(s *v1beta1.ServiceL2Status) any { return s.Status })
}

// ControlPlane returns what a speaker reports of the address of the control plane; nil for nil.
func ControlPlane(s *controlplane.Status) *v1beta1.ControlPlaneStatus {
	if s == nil {
		return nil
	}
	self := s.Nodes[0]
	out := &v1beta1.ControlPlaneStatus{Serving: self.Serving, Problem: s.Problem()}
	if self.Addr.IsValid() {
		out.APIServer = self.Best.String()
	}
	for _, a := range s.Addresses {
		out.Addresses = append(out.Addresses, a.String())
	}
	for _, n := range s.Nodes {
		if n.Unreachable {
			out.Unreachable = append(out.Unreachable, n.Name)
		}
	}
	return out
}

// SpeakerState returns the write for the ConfigurationState of a speaker. said are its unreachable nodes, its interfaces
// and their networks. A speaker that has not settled does not know who lives: then what it said of that before stays.
func SpeakerState(who Speaker, have []*v1beta1.ConfigurationState, problems []snapshot.Problem, said v1beta1.ConfigurationStateStatus,
	settled bool, now time.Time) (Write, bool) {
	fresh := &v1beta1.ConfigurationState{ObjectMeta: metav1.ObjectMeta{
		Namespace: who.Namespace, Name: api.ComponentSpeaker + "-" + string(who.Node), OwnerReferences: who.Owners,
		Labels: map[string]string{api.LabelComponentType: api.ComponentSpeaker, api.LabelNodeName: string(who.Node)},
	}}
	old := existing(have, fresh)
	if !sameOwner(old.OwnerReferences, fresh.OwnerReferences) {
		return Write{Object: old, Delete: true}, true // made anew once it is gone
	}
	want := judge(api.ConditionConfigReconcilerValid, problems, nil)
	want.Interfaces = append([]string{}, said.Interfaces...) // none is something else than not known
	want.Subnets = slices.Compact(slices.Sorted(slices.Values(said.Subnets)))
	want.Unreachable, want.ProxyingFor, want.Port = said.Unreachable, said.ProxyingFor, said.Port
	want.BGPStatusLimit, want.ControlPlane = said.BGPStatusLimit, said.ControlPlane
	want.SecondarySubnets, want.StrictRPFSubnets, want.Rules = said.SecondarySubnets, said.StrictRPFSubnets, said.Rules
	want.PreferredPrefixes, want.Leases = said.PreferredPrefixes, said.Leases
	if !settled {
		want.Unreachable = old.Status.Unreachable
	}
	w, ok := state(old, old == fresh, want, now)
	w.Urgent = slices.ContainsFunc(want.Unreachable, func(node string) bool { return !slices.Contains(old.Status.Unreachable, node) })
	return w, ok
}
