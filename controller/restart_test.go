// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/announce"
)

const (
	restartTime = 2 * time.Minute

	routedByA = `True Announcing: announcing from node "a" with protocol "bgp"`
	noSpeaker = `False NoSpeaker: no speaker on node "a" is reachable`
	noSession = `False NoSession: node "a" is eligible to advertise the Service, but has no session with tor; ` +
		`see BGPSession objects`
)

// newRoutedStage returns a cluster in which node a advertises the Service. negotiated is the restart time of its
// session, or nil.
func newRoutedStage(t *testing.T, negotiated *metav1.Duration) *announceFixture {
	t.Helper()
	s := newStage(t, "a")
	s.objs.Nodes[0].Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	s.objs.L2Advertisements = nil
	s.objs.BGPAdvertisements = []*v1beta1.BGPAdvertisement{{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "all"}}}
	s.objs.Peers = []*v1beta2.BGPPeer{{
		ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "tor"},
		Spec:       v1beta1.BGPPeerSpec{MyASN: 64512, PeerASN: 64600, PeerAddress: "192.0.2.254"},
	}}
	s.endpoint()
	s.session(v1alpha1.SessionEstablished, negotiated)
	s.after(0)
	s.want("start", s.after(announce.Debounce), routedByA, "nodeAssigned")
	return s
}

// session has the speaker of node a report its session.
func (s *announceFixture) session(state v1alpha1.SessionState, negotiated *metav1.Duration) {
	s.reports("a")
	s.objs.BGPSessions = []*v1alpha1.BGPSession{{
		Status: v1alpha1.BGPSessionStatus{Node: "a", Peer: "tor", State: state, GracefulRestartTime: negotiated},
	}}
}

// deleteSpeaker deletes the reports that a speaker's Pod owns.
func (s *announceFixture) deleteSpeaker() {
	s.objs.ConfigurationStates = nil
	s.objs.BGPSessions = nil
}

// A graceful restart causes no write, even if the controller is replaced too, as in an upgrade.
func TestGracefulRestart(t *testing.T) {
	t.Parallel()
	negotiated := &metav1.Duration{Duration: restartTime}
	s := newRoutedStage(t, negotiated)
	for _, cordoned := range []bool{false, true} { // the second restart gets the full time again
		s.objs.Nodes[0].Spec.Unschedulable = cordoned
		s.deleteSpeaker()
		s.want("the Pod is deleted", s.after(0))
		s.a.observations = nil
		s.want("another controller leads", s.after(time.Second))
		s.want("the new Pod is starting", s.after(25*time.Second))
		s.session("Active", nil)
		s.want("the new speaker is connecting", s.after(0))
		s.want("the router refuses it for a while", s.after(time.Minute))
		s.session(v1alpha1.SessionEstablished, negotiated)
		s.want("the session is up", s.after(0))
		s.want("later", s.after(time.Hour))
	}
}

// The restart time runs from when the speaker stopped, and its end needs no event.
func TestRestartTimeExpires(t *testing.T) {
	t.Parallel()
	for want, meanwhile := range map[string]func(*announceFixture){
		noSpeaker: func(*announceFixture) {},
		noSession: func(s *announceFixture) { s.session("Active", nil) },
	} {
		s := newRoutedStage(t, &metav1.Duration{Duration: restartTime})
		s.deleteSpeaker()
		deadline := s.now.Add(restartTime + announce.Debounce)
		s.want("the Pod is deleted", s.after(0))
		meanwhile(s)
		s.want("meanwhile", s.after(time.Minute))
		s.want("the restart time is over", s.after(s.again))
		if writes, _ := s.decide(deadline); len(writes) != 1 {
			t.Errorf("a reconcile that plans only what has changed returns %d writes, want 1", len(writes))
		}
		s.want("the debounce is over", s.after(s.again), want, "announceFailed")
		if !s.now.Equal(deadline) {
			t.Errorf("%s: written at %v, want %v", want, s.now, deadline)
		}
	}
}

// Without evidence that routers keep the routes, the Service is unreachable after the usual delay.
func TestNoGracefulRestart(t *testing.T) {
	t.Parallel()
	negotiated := &metav1.Duration{Duration: restartTime}
	for _, tt := range []struct {
		name       string
		negotiated *metav1.Duration
		change     func(*announceFixture)
		want       string
	}{
		{"not negotiated", nil, (*announceFixture).deleteSpeaker, noSpeaker},
		{"the session is lost", negotiated, func(s *announceFixture) { s.session("Active", nil) }, noSession},
		{"the node is not Ready", negotiated, func(s *announceFixture) {
			s.deleteSpeaker()
			s.after(0)
			s.objs.Nodes[0].Status.Conditions[0].Status = corev1.ConditionUnknown
		}, noSpeaker},
		{"the node is out of service", negotiated, func(s *announceFixture) {
			s.objs.Nodes[0].Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeOutOfService}}
			s.deleteSpeaker()
		}, noSpeaker},
		{"the node is shutting down", negotiated, func(s *announceFixture) {
			s.objs.Nodes[0].Status.Conditions[0].Status = corev1.ConditionFalse
			s.deleteSpeaker()
		}, noSpeaker},
		{"the Node is being deleted", negotiated, func(s *announceFixture) {
			s.objs.Nodes[0].DeletionTimestamp = &metav1.Time{Time: s.now}
			s.deleteSpeaker()
		}, noSpeaker},
		{"the endpoints are gone", negotiated, func(s *announceFixture) {
			s.deleteSpeaker()
			s.objs.EndpointSlices = nil
		}, "False NoEndpoints: the Service has no serving endpoints"},
	} {
		s := newRoutedStage(t, tt.negotiated)
		tt.change(s)
		s.want(tt.name, s.after(0))
		s.want(tt.name, s.after(announce.Debounce), tt.want, "announceFailed")
	}
}
