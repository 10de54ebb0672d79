// SPDX-License-Identifier: Apache-2.0

package gating_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/gating"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
)

// fixedPorts are health check node ports whose answers a test sets. The others report no endpoint.
type fixedPorts map[uint16]bool

func (p fixedPorts) health(port uint16) readiness.PortState {
	if p[port] {
		return readiness.Serving
	}
	return readiness.NotServing
}

// An ingress runs on both nodes, and the only Pod of an older mail server on the same IP moves to n1 and away again.
// n1 advertises the IP throughout, but with the best rank only while clients can reach the mail server there.
func TestRankFollowsTheHealthCheckNodePort(t *testing.T) {
	t.Parallel()
	const mailPort, ingressPort = 30001, 30002
	vip := netip.MustParseAddr("192.0.2.1")
	created := map[string]time.Time{"mail": time.Unix(1, 0), "ingress": time.Unix(2, 0)}
	sharer := func(name string, port uint16, endpoints ...model.NodeEndpoints) model.Service {
		return model.Service{
			Key: model.ServiceKey{Namespace: "shop", Name: name}, Assigned: []netip.Addr{vip},
			Created: created[name], Local: true, DifferentPods: true, HealthPort: port, Endpoints: endpoints,
		}
	}
	onN1 := model.NodeEndpoints{Node: "n1", Count: 1}
	onN2 := model.NodeEndpoints{Node: "n2", Count: 1}
	own, successors := fixedPorts{ingressPort: true}, fixedPorts{}
	g := gating.Gate{Readiness: readiness.Gate{Port: own.health}, Switchover: readiness.Switchover{Port: successors.health}}
	now := time.Now()
	want := func(when string, rank announce.Missing, mail ...model.NodeEndpoints) {
		t.Helper()
		s := &model.Snapshot{
			Nodes:             []model.Node{{Name: "n1"}, {Name: "n2"}},
			Pools:             []model.Pool{{Name: "p", Ranges: []model.Range{{From: vip, To: vip}}}},
			BGPAdvertisements: []model.BGPAdvertisement{{Scope: model.Scope{AllPools: true}, AggregationLength: 32}},
			Peers:             []model.Peer{{Name: "tor"}},
			Services:          []model.Service{sharer("mail", mailPort, mail...), sharer("ingress", ingressPort, onN1, onN2)},
		}
		plan := (&announce.Units{Self: "n1"}).Update(s.Split())
		now = now.Add(100 * time.Millisecond)
		routes := g.Step(now, plan, readiness.Node{HasRules: true}).Routes.Get(vip)
		if routes == nil {
			t.Fatalf("%s: the IP is not advertised", when)
		}
		got := routes.Announcements[0].Missing
		for _, a := range routes.Announcements {
			got = min(got, a.Missing)
		}
		if got != rank {
			t.Fatalf("%s: the rank is %d, want %d", when, got, rank)
		}
	}

	want("without the Pod", announce.MissingOldest, onN2)
	want("before kube-proxy has the Pod", announce.MissingOldest, onN1)
	own[mailPort] = true
	want("once it has", 0, onN1)

	terminating := model.NodeEndpoints{Node: "n1", Terminating: 1}
	want("before the successor is ready", 0, terminating, onN2)
	successors[mailPort] = true
	want("once it is", announce.MissingOldest, terminating, onN2)
	delete(successors, mailPort)
	want("when its port is no longer polled", announce.MissingOldest, terminating, onN2)
	want("while the port may still count the old Pod", announce.MissingOldest, onN1, onN2)
	now = now.Add(2 * time.Second)
	want("afterward", 0, onN1, onN2)
}
