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
	"github.com/heraldlb/herald/speaker/routes"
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

// countingPorts count the calls of Set.
type countingPorts struct {
	servingPorts
	sets *int
}

func (p countingPorts) Set(map[uint16][]healthcheck.NodeIPs) { *p.sets++ }

// countingRouter counts the calls of Set. Its other methods must not be called.
type countingRouter struct {
	router
	sets *int
}

func (r countingRouter) Set(routes.Plan) { *r.sets++ }

// Without BGP, a new Service concerns neither the router, nor the node ports, nor the gate's part of the report.
func TestGateWakesOnlyThoseConcerned(t *testing.T) {
	t.Parallel()
	vip := netip.MustParseAddr("192.0.2.1")
	var sets int
	ports := countingPorts{sets: &sets}
	d := drivers{router: countingRouter{sets: &sets}, nodePorts: ports, successorPorts: ports}
	report := latest.NewSignal()
	engine := failover.New(failover.Config{Election: election.Config{Self: "n1"}})
	g := newGate(time.Millisecond, d, engine, report, slog.New(slog.DiscardHandler))
	config, services := model.Snapshot{
		Nodes:            []model.Node{{Name: "n1"}},
		Pools:            []model.Pool{{Name: "p", Ranges: []model.Range{{From: vip, To: vip}}}},
		L2Advertisements: []model.L2Advertisement{{Scope: model.Scope{AllPools: true}}},
		Services: []model.Service{
			{Assigned: []netip.Addr{vip}, Endpoints: []model.NodeEndpoints{{Node: "n1", Count: 1}}},
		},
	}.Split()
	node := readiness.Node{HasRules: true}
	empty := (&announce.Units{Self: "n1"}).Update(config, model.Services{})
	g.step(time.Now(), &planned{bgpUnits: empty}, node)
	<-report
	sets = 0

	p := &planned{bgpUnits: empty.Update(config, services)}
	g.step(g.step(time.Now(), p, node), p, node)

	if open := g.state.Open.Get(vip); !open || sets > 0 || len(report) > 0 {
		t.Errorf("open is %t, after %d calls of drivers and %d reports; want true, 0 and 0", open, sets, len(report))
	}
}
