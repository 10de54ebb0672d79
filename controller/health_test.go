// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// ownedByA returns a stage on which node a has announced the Service for a while.
func ownedByA(t *testing.T) *stage {
	s := newStage(t, "a", "b")
	s.endpoint()
	s.answers("a")
	s.want("a answers", s.after(0), fromA, api.EventNodeAssigned)
	s.after(time.Minute)
	return s
}

// state returns the status of a node's speaker, to change it.
func (s *stage) state(node string) *v1beta1.ConfigurationStateStatus {
	isNode := func(x *v1beta1.ConfigurationState) bool { return x.Name == node }
	return &s.objs.ConfigurationStates[slices.IndexFunc(s.objs.ConfigurationStates, isNode)].Status
}

// healthEvents returns the object, the type and the reason of the events since the last call.
func (s *stage) healthEvents() (out []string) {
	for _, e := range s.a.health.takeEvents() {
		out = append(out, e.about.GetName()+" "+e.Type+" "+e.Reason)
	}
	return out
}

// failing returns a health with one failed VIP. Unless change says otherwise, it is a fault of the owner.
func failing(change func(*v1beta1.FailedVIP)) *v1beta1.HealthStatus {
	p := v1beta1.FailedVIP{
		Service: "shop/web", Target: "192.0.2.1:80", Announced: true, PassesThrough: "b",
	}
	if change != nil {
		change(&p)
	}
	return &v1beta1.HealthStatus{FailedVIPs: []v1beta1.FailedVIP{p}, FailedVIPCount: 1}
}

// What the owner reports about its health decides the reasons of the Service and of the Node's event.
func TestHealthOfOwner(t *testing.T) {
	t.Parallel()
	type failure = v1beta1.FailedVIP
	sharerFails := func(p *failure) { p.Service = "shop/other" }
	podsOfSharerFail := func(p *failure) {
		sharerFails(p)
		p.PassesThrough = ""
	}
	for _, tt := range []struct {
		name          string
		health        *v1beta1.HealthStatus
		service, node string
	}{
		{"on this node", failing(nil), "DataPathFailed", "DataPathFailed"},
		{"everywhere", failing(func(p *failure) { p.PassesThrough = "" }), "ConnectionsUnanswered", ""},
		{"a Service with the same VIP, on this node", failing(sharerFails), "DataPathFailed", "DataPathFailed"},
		{"a Service with the same VIP, everywhere", failing(podsOfSharerFail), "", ""},
		{"another VIP", failing(func(p *failure) { p.Target = "192.0.2.2:80" }), "", "DataPathFailed"},
		{"given up", failing(func(p *failure) { p.Announced = false }), "", "DataPathFailed"},
		{"kube-proxy restarts", &v1beta1.HealthStatus{KubeProxy: "Down"}, "", "KubeProxyDown"},
		{"kube-proxy hangs", &v1beta1.HealthStatus{KubeProxy: "Hung"}, "", "KubeProxyDown"},
		{"a sysctl", &v1beta1.HealthStatus{ForwardingOff: []string{"net.ipv4.ip_forward"}}, "", "ForwardingOff"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := ownedByA(t)
			s.state("a").Health = tt.health
			s.wantFailure(tt.service)
			s.state("a").Health = nil
			if recovered := s.after(0); tt.service != "" {
				s.want("it has recovered", recovered, fromA, api.EventNodeAssigned)
			}
			var want []string
			if tt.node != "" {
				want = []string{"a Warning " + tt.node, "a Normal NodeHealthy"}
			}
			s.want("events", s.healthEvents(), want...)
		})
	}
}

// wantFailure expects that the condition becomes False with a reason after a delay, or stays if that is empty. The
// record of the Service must stay in any case.
func (s *stage) wantFailure(code string) {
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
	s.want("its speaker is down", s.after(announce.Debounce), "delete l2-a")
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

// A Service gets one event if it leaves a node about when that reports a fault, whichever is reported first.
func TestHealthCheckFailoverEvent(t *testing.T) {
	t.Parallel()
	const fault, moved = "a Warning DataPathFailed", "web Normal HealthCheckFailover"
	for lag, want := range map[time.Duration][]string{
		0:               {fault, moved},
		2 * time.Second: {fault, moved},
		time.Minute:     {fault},
	} {
		s := ownedByA(t)
		givenUp := failing(func(p *v1beta1.FailedVIP) { p.Announced = false })
		if lag == 0 {
			s.state("a").Health = givenUp
		}
		s.answers("b")
		s.want("b answers", s.after(0), fromB, api.EventNodeAssigned)
		s.state("a").Health = givenUp
		s.after(lag)
		s.after(time.Second)
		s.want("the fault is reported after "+lag.String(), s.healthEvents(), want...)
	}
}
