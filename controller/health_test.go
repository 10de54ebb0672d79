// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/telemetry"
)

// ownedByA returns a fixture in which node a has announced the Service for a while.
func ownedByA(t *testing.T) *announceFixture {
	s := newStage(t, "a", "b")
	s.endpoint()
	s.answers("a")
	s.want("a answers", s.after(0), fromA, api.EventNodeAssigned)
	s.after(time.Minute)
	return s
}

// state returns the status of a node's speaker, to change it.
func (s *announceFixture) state(node string) *v1beta1.ConfigurationStateStatus {
	isNode := func(x *v1beta1.ConfigurationState) bool { return x.Name == node }
	return &s.objs.ConfigurationStates[slices.IndexFunc(s.objs.ConfigurationStates, isNode)].Status
}

// healthEvents returns the object, the type and the reason of the events since the last call.
func (s *announceFixture) healthEvents() (out []string) {
	for _, e := range s.a.health.takeEvents() {
		out = append(out, e.about.GetName()+" "+e.Type+" "+e.Reason)
	}
	return out
}

// A fault that the owner reports causes events on its Node, and does not change the Service.
func TestOwnerHealthEvents(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		health *v1beta1.HealthStatus
		want   string
	}{
		{"kube-proxy restarts", &v1beta1.HealthStatus{KubeProxy: "Down"}, "KubeProxyDown"},
		{"kube-proxy hangs", &v1beta1.HealthStatus{KubeProxy: "Hung"}, "KubeProxyDown"},
		{"a sysctl", &v1beta1.HealthStatus{ForwardingOff: []string{"net.ipv4.ip_forward"}}, "ForwardingOff"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := ownedByA(t)
			s.state("a").Health = tt.health
			s.wantFailure("")
			s.state("a").Health = nil
			s.after(0)
			s.want("events", s.healthEvents(), "a Warning "+tt.want, "a Normal NodeHealthy")
		})
	}
}

// unansweredAt returns the health of a node on which clients get no answer at some ports of the Service.
func unansweredAt(targets ...string) *v1beta1.HealthStatus {
	h := &v1beta1.HealthStatus{}
	for _, target := range targets {
		h.Unanswered = append(h.Unanswered, v1beta1.UnansweredPort{Service: "shop/web", Target: target})
	}
	return h
}

// Unanswered clients get a condition of their own for as long as their node announces the Service. It stays announced.
func TestUnansweredClients(t *testing.T) {
	t.Parallel()
	s := ownedByA(t)
	clients := func() *metav1.Condition {
		return meta.FindStatusCondition(s.objs.Services[0].Status.Conditions, api.ConditionClientsAnswered)
	}
	s.state("a").Health = unansweredAt("192.0.2.2:80")
	s.state("b").Health = unansweredAt("192.0.2.1:80")
	s.want("another IP, and another node", s.after(0))

	s.state("a").Health = unansweredAt("192.0.2.1:80")
	s.want("on the owner", s.after(0), fromA, "ClientsUnanswered")
	if c := clients(); c == nil || c.Status != metav1.ConditionFalse || !strings.Contains(c.Message, `node "a"`) {
		t.Errorf("the condition is %+v", c)
	}
	want := []telemetry.Unanswered{{Service: "shop/web", Node: "a"}}
	if got := s.a.health.unansweredServices(); !slices.Equal(got, want) {
		t.Errorf("the metric has %v, want %v", got, want)
	}

	s.state("a").Health = unansweredAt("192.0.2.1:80", "192.0.2.1:443")
	s.want("a second port", s.after(0))
	s.want("the message changes, without an event", s.after(announce.Debounce), fromA)

	s.state("a").Health = nil
	s.want("it has ended", s.after(0), fromA)
	if c := clients(); c != nil {
		t.Errorf("the condition stays: %+v", c)
	}
	s.want("events about nodes", s.healthEvents())
}

// wantFailure expects that the condition becomes False with a reason after a delay, or stays if that is empty. The
// record of the Service must stay in any case.
func (s *announceFixture) wantFailure(code string) {
	s.t.Helper()
	announcer := snapshot.RecordOf(s.objs.Services[0]).Announcer
	s.want("the VIP may still move", s.after(0))
	got := s.after(announce.Debounce)
	if code == "" {
		s.want("the Service is not affected", got)
		return
	}
	if len(got) != 2 || !strings.HasPrefix(got[0], "False "+code+": ") || got[1] != api.EventAnnounceFailed {
		s.t.Errorf("want %s and a warning, got %q", code, got)
	}
	if after := snapshot.RecordOf(s.objs.Services[0]).Announcer; after != announcer {
		s.t.Errorf("the announcer has changed from %+v to %+v", announcer, after)
	}
}

func TestHealthChecksOffForService(t *testing.T) {
	t.Parallel()
	s := ownedByA(t)
	s.objs.Services[0].Annotations[api.AnnotationHealthChecks] = "false"
	s.state("b").Hung = []string{"a"}
	s.wantFailure("")
}

// A hung owner that only has a proxy fails the Service. If it then dies, it has not recovered.
func TestHungOwner(t *testing.T) {
	t.Parallel()
	s := ownedByA(t)
	s.reports("b", "a")
	s.state("b").ProxyingFor = []string{"a"}
	s.after(0)
	const proxied = `True Announcing: announcing from node "a" with protocol "layer2"; but its speaker is down, ` +
		`so node "b" answers ARP and NDP on its behalf: new clients cannot connect if the network drops such ` +
		`replies; check the speaker Pod on node "a"`
	s.want("its speaker is down", s.after(announce.Debounce), "delete l2-a", proxied, "nodeAssigned")
	s.state("b").Hung = []string{"a"}
	s.wantFailure("NodeHung")
	s.want("it hangs", s.healthEvents(), "a Warning NodeHung")

	s.reports("b", "a")
	s.after(time.Second)
	s.want("it is dead", s.healthEvents())
	s.reports("b")
	s.after(time.Second)
	s.want("it is back", s.healthEvents(), "a Normal NodeHealthy")
}

// A Service gets one event if it leaves a node about when that is found hung, whichever is reported first.
func TestHealthCheckFailoverEvent(t *testing.T) {
	t.Parallel()
	const fault, moved = "a Warning NodeHung", "web Normal HealthCheckFailover"
	for lag, want := range map[time.Duration][]string{
		0:               {fault, moved},
		2 * time.Second: {fault, moved},
		time.Minute:     {fault},
	} {
		s := ownedByA(t)
		if lag == 0 {
			s.state("b").Hung = []string{"a"}
		}
		s.answers("b")
		s.want("b answers", s.after(0), fromB, api.EventNodeAssigned)
		s.state("b").Hung = []string{"a"}
		s.after(lag)
		s.after(time.Second)
		s.want("the fault is reported after "+lag.String(), s.healthEvents(), want...)
	}
}

// A dead node is listed as unhealthy until it recovers. A hung node is listed only as hung.
func TestDeadNodeIsUnhealthy(t *testing.T) {
	t.Parallel()
	s := ownedByA(t)
	expect := func(when string, want ...telemetry.UnhealthyNode) {
		t.Helper()
		s.after(0)
		s.after(100 * time.Second)
		if got := s.a.health.unhealthyNodes(); !slices.Equal(got, want) {
			t.Errorf("%s: the metric lists %v, want %v", when, got, want)
		}
	}
	s.state("a").Unreachable = []string{"b"}
	expect("dead", telemetry.UnhealthyNode{Node: "b", Reason: "NoLiveSpeaker"})

	s.state("a").Hung = []string{"b"}
	expect("hung", telemetry.UnhealthyNode{Node: "b", Reason: "NodeHung"})

	s.state("a").Unreachable = nil
	s.state("a").Hung = nil
	expect("recovered")
}
