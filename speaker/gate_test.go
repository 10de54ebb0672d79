// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/speaker/failover"
)

// servingPorts are the health check node ports of a kube-proxy that is never late.
type servingPorts struct{}

func (servingPorts) Set(map[uint16][]healthcheck.NodeIPs) {}
func (servingPorts) Health(uint16) readiness.PortState    { return readiness.Serving }
func (servingPorts) Changed() <-chan struct{}             { return nil }

// kube-proxy may listen at addresses of the node, or only at the loopback.
func TestHealthCheckHosts(t *testing.T) {
	t.Parallel()
	own := netip.MustParseAddr("192.0.2.1")
	s := &model.Snapshot{Nodes: []model.Node{
		{Name: "n1", Addresses: []netip.Addr{own}},
		{Name: "n2", Addresses: []netip.Addr{own.Next()}},
	}}
	want := []netip.Addr{own, netip.MustParseAddr("127.0.0.1")}
	if got := healthCheckHosts(s, "n1"); !slices.Equal(got, want) {
		t.Errorf("hosts %v, want %v", got, want)
	}
}

// fixedPorts are health check node ports whose answers a test sets. The others report no endpoint.
type fixedPorts map[uint16]bool

func (fixedPorts) Set(map[uint16][]healthcheck.NodeIPs) {}
func (fixedPorts) Changed() <-chan struct{}             { return nil }

func (p fixedPorts) Health(port uint16) readiness.PortState {
	if p[port] {
		return readiness.Serving
	}
	return readiness.NotServing
}

// ignoringRouter accepts announcements. Its other methods must not be called.
type ignoringRouter struct{ router }

func (ignoringRouter) Set(*model.Snapshot, []announce.Announcement) {}

// An ingress runs on both nodes, and the only Pod of an older mail server on the same IP moves to n1 and away again.
// n1 advertises the IP throughout, but with the best rank only while clients can reach the mail server there.
func TestRankFollowsTheHealthCheckNodePort(t *testing.T) {
	t.Parallel()
	const mailPort, ingressPort = 30001, 30002
	vip := netip.MustParseAddr("192.0.2.1")
	sharer := func(name string, port uint16, endpoints ...model.NodeEndpoints) model.Service {
		return model.Service{
			Key: model.ServiceKey{Namespace: "shop", Name: name}, Assigned: []netip.Addr{vip},
			Local: true, DifferentPods: true, HealthPort: port, Endpoints: endpoints,
		}
	}
	onN1 := model.NodeEndpoints{Node: "n1", Count: 1}
	onN2 := model.NodeEndpoints{Node: "n2", Count: 1}
	own, successors := fixedPorts{ingressPort: true}, fixedPorts{}
	d := drivers{router: ignoringRouter{}, nodePorts: own, successorPorts: successors}
	engine := failover.New(failover.Config{Election: election.Config{Self: "n1"}})
	g := newGate(0, d, engine, latest.NewSignal(), slog.New(slog.DiscardHandler))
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
		p := &planned{snapshot: s, plan: announce.Plan(s, "n1")}
		now = now.Add(100 * time.Millisecond)
		g.step(now, gateInput{planned: p, vips: p.plan.LocalVIPs()}, readiness.Node{HasRules: true})
		if got, advertised := g.advertised[vip]; !advertised || got != rank {
			t.Fatalf("%s: advertised is %t with the rank %d, want %d", when, advertised, got, rank)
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
