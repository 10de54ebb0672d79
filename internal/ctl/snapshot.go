// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// buildSnapshot returns the input for planning IP assignments and announcements, and the problems of invalid objects.
func buildSnapshot(c *cluster.State) (model.Snapshot, []snapshot.Problem) {
	s, problems := snapshot.Build(c.Objects, c.SnapshotOptions())
	for _, m := range c.Remembered {
		s.Remembered = append(s.Remembered, model.Remembered{
			Key:       model.ServiceKey{Namespace: m.Namespace, Name: m.Name},
			Addresses: m.Addresses,
			Released:  m.Released,
			Displaced: m.Displaced,
			Freed:     m.Until.Time, // later than the real time, but in the same order
		})
	}
	return s, problems
}

// SpeakerStates returns the status reports of the speakers in Herald's namespace.
func SpeakerStates(c *cluster.State) []*v1beta1.ConfigurationState {
	return slices.DeleteFunc(slices.Clone(c.ConfigurationStates), func(s *v1beta1.ConfigurationState) bool {
		return s.Namespace != c.Namespace || s.Labels[api.LabelComponentType] != api.ComponentSpeaker
	})
}

// Condition returns the Service's condition of that type, or nil.
func Condition(s *corev1.Service, conditionType string) *metav1.Condition {
	return meta.FindStatusCondition(s.Status.Conditions, conditionType)
}

// SessionIDOf returns the session that a BGPSession object reports on.
func SessionIDOf(obj *v1alpha1.BGPSession) SessionID {
	peer := cmp.Or(obj.Status.Peer, obj.Labels[api.LabelPeer])
	return SessionID{
		Node: cmp.Or(obj.Status.Node, obj.Labels[api.LabelNode]),
		Peer: bgp.SessionName(peer, obj.Status.Gateway),
	}
}

// PeersWithoutGracefulRestart returns the BGPPeers with an established session that has not negotiated graceful
// restart, sorted.
func PeersWithoutGracefulRestart(sessions []*v1alpha1.BGPSession) (peers []string) {
	for _, obj := range sessions {
		if obj.Status.State == v1alpha1.SessionEstablished && obj.Status.GracefulRestartTime == nil {
			peer, _ := bgp.SplitName(SessionIDOf(obj).Peer)
			peers = append(peers, peer)
		}
	}
	return sorted.Set(peers)
}

// failureOf returns the reason and message of a condition that is False. It returns the zero Reason if the condition
// is nil or not False, or has a reason that this version does not know.
func failureOf(c *metav1.Condition) reason.Reason {
	if c == nil || c.Status != metav1.ConditionFalse {
		return reason.Reason{}
	}
	if _, known := reason.Lookup(reason.Code(c.Reason)); !known {
		return reason.Reason{}
	}
	return reason.Reason{Code: reason.Code(c.Reason), Text: c.Message}
}

// UnansweredClients returns the reason of a Service's heraldlb.io/ClientsAnswered condition, or the zero Reason.
func UnansweredClients(svc *corev1.Service) reason.Reason {
	return failureOf(Condition(svc, api.ConditionClientsAnswered))
}
