// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// buildSnapshot returns the planners' input, and the problems of invalid objects. services indexes c.Services.
func buildSnapshot(
	c *cluster.State,
	services map[model.ServiceKey]*corev1.Service,
) (model.Snapshot, []snapshot.Problem) {
	options := snapshot.Options{Namespace: c.Namespace, LBClass: c.LBClass, IgnoreExcludeLB: c.IgnoreExcludeLB}
	s, problems := snapshot.Build(objectsOf(c), options)
	for _, m := range c.Remembered {
		key := model.ServiceKey{Namespace: m.Namespace, Name: m.Name}
		// The controller drops the entry of a deleted Service as soon as it has an IP again.
		if svc := services[key]; m.Displaced || svc == nil || len(svc.Status.LoadBalancer.Ingress) == 0 {
			s.Remembered = append(s.Remembered,
				model.Remembered{Key: key, Addresses: m.Addresses, Displaced: m.Displaced})
		}
	}
	return s, problems
}

func objectsOf(c *cluster.State) snapshot.Objects {
	return snapshot.Objects{
		Services:          c.Services,
		EndpointSlices:    c.EndpointSlices,
		Nodes:             c.Nodes,
		Namespaces:        c.Namespaces,
		ResourceQuotas:    c.ResourceQuotas,
		APIServers:        c.APIServers,
		Pools:             c.Pools,
		L2Advertisements:  c.L2Advertisements,
		BGPAdvertisements: c.BGPAdvertisements,
		Peers:             c.Peers,
		BFDProfiles:       c.BFDProfiles,
		Communities:       c.Communities,
		L2Statuses:        c.L2Statuses,
		BGPSessions:       c.Sessions,
		Reservations:      c.Reservations,

		ConfigurationStates: speakerStates(c),
	}
}

// speakerStates returns the status reports of the speakers in Herald's namespace.
func speakerStates(c *cluster.State) []*v1beta1.ConfigurationState {
	return slices.DeleteFunc(slices.Clone(c.States), func(s *v1beta1.ConfigurationState) bool {
		return s.Namespace != c.Namespace || s.Labels[api.LabelComponentType] != api.ComponentSpeaker
	})
}

// owner is a node that reports that it answers ARP and NDP for a Service.
type owner struct {
	node       string
	interfaces []string // sorted
}

// reportedOwners returns the owners of each part, sorted by node. During a switchover there may be two.
func reportedOwners(c *cluster.State) map[model.Part][]owner {
	byNode := func(a, b owner) int { return cmp.Compare(a.node, b.node) }
	out := map[model.Part][]owner{}
	for _, s := range c.L2Statuses {
		o := owner{node: cmp.Or(s.Status.Node, s.Labels[api.LabelNode])}
		if !claimsOwnership(c, s) || o.node == "" {
			continue
		}
		for _, i := range s.Status.Interfaces {
			o.interfaces = append(o.interfaces, i.Name)
		}
		slices.Sort(o.interfaces)
		key := partOf(s)
		if at, found := slices.BinarySearchFunc(out[key], o, byNode); !found {
			out[key] = slices.Insert(out[key], at, o)
		}
	}
	return out
}

// claimsOwnership reports whether a ServiceL2Status is Herald's, and its node answers for the Service. A status with
// a reason and no interfaces only says why the node cannot.
func claimsOwnership(c *cluster.State, s *v1beta1.ServiceL2Status) bool {
	return s.Namespace == c.Namespace && (s.Status.Reason == "" || len(s.Status.Interfaces) > 0)
}

// partOf returns the part that a ServiceL2Status is about.
func partOf(s *v1beta1.ServiceL2Status) model.Part {
	id := snapshot.ReportedPart(s)
	id.Service.Namespace = cmp.Or(id.Service.Namespace, s.Labels[api.LabelServiceNamespace])
	id.Service.Name = cmp.Or(id.Service.Name, s.Labels[api.LabelServiceName])
	return id
}

// condition returns the Service's condition of that type, or nil.
func condition(s *corev1.Service, conditionType string) *metav1.Condition {
	return meta.FindStatusCondition(s.Status.Conditions, conditionType)
}
