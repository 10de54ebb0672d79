// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/speaker/failover/fake"
)

var routedVIP = netip.MustParseAddrPort("198.51.100.1:80")

// routedService is an election.Directory with one Service, which each node with a BGP session advertises.
type routedService struct{}

func (routedService) HasService(model.ServiceKey) bool { return true }

func (routedService) ServicesAt(netip.Addr) []*model.Service {
	return []*model.Service{{Ports: []model.Port{{Protocol: "TCP", Number: routedVIP.Port()}}}}
}

func (routedService) Advertises(_ model.NodeName, peers model.EstablishedPeers, _ netip.Addr) bool {
	return len(peers[model.IPv4]) > 0
}

// checkedNode is one of two speakers with health checks. It is the Routes, the Tap and the DataPath of its own Engine.
type checkedNode struct {
	engine    *Engine
	other     *checkedNode
	broken    atomic.Bool // it forwards nothing, and a client keeps retransmitting
	withdrawn atomic.Bool
	peers     latest.Value[model.EstablishedPeers]
	outcomes  chan health.Outcome
	stop      func()
}

func (n *checkedNode) SetWithdrawn(vips map[netip.Addr]bool) {
	n.withdrawn.Store(vips[routedVIP.Addr()])
}
func (n *checkedNode) EstablishedPeers() <-chan model.EstablishedPeers { return n.peers }
func (n *checkedNode) Outcomes() <-chan health.Outcome                 { return n.outcomes }
func (*checkedNode) Set(healthcheck.TapConfig)                         {}

func (n *checkedNode) Take() (t health.Traffic) {
	if n.broken.Load() {
		t.SYNs = []health.ClientSYN{{Segment: tcpip.Segment{Destination: routedVIP}}}
	}
	return t
}

func (n *checkedNode) Send(syn health.SYN) {
	result := health.Result{ID: syn.ID, Passed: !n.other.broken.Load(), From: syn.MAC}
	n.outcomes <- health.Outcome{Result: result, Requester: syn.Requester}
}

// startCheckedNodes starts the speakers "a" and "b". Their readiness gates are closed.
func startCheckedNodes(t *testing.T, groups ...announce.Group) (a, b *checkedNode) {
	t.Helper()
	var network fake.Network
	a = &checkedNode{}
	b = &checkedNode{other: a}
	a.other = b
	a.start(t, &network, "a", "192.0.2.11/24")
	b.start(t, &network, "b", "192.0.2.12/24")
	for n, other := range map[*checkedNode]model.NodeName{a: "b", b: "a"} {
		n.engine.SetPlan(Plan{Plan: election.Plan{
			Groups:    groups,
			Nodes:     []model.NodeName{"a", "b"},
			Speakers:  map[model.NodeName]netip.AddrPort{other: {}},
			Directory: routedService{},
		}})
	}
	return a, b
}

func (n *checkedNode) start(t *testing.T, network *fake.Network, name model.NodeName, address string) {
	t.Helper()
	n.peers = latest.New[model.EstablishedPeers]()
	n.outcomes = make(chan health.Outcome, 100)
	n.engine = New(Config{
		Drivers: Drivers{
			Responder:  &fake.Responder{},
			Gossip:     network.Join(name),
			Interfaces: fake.NewInterfaces(fake.Ethernet("eth0", true, address)),
			Tap:        n,
			DataPath:   n,
			Routes:     n,
		},
		Election: election.Config{
			Self: name, HealthChecks: true, Gated: true, Liveness: liveness.Config{Clock: uint64(name[0]) << 50},
		},
		Changed: func() {},
		Alarm:   func() {},
		Logger:  slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { _ = n.engine.Run(ctx) }()
	n.stop = func() {
		cancel()
		<-n.engine.ended
	}
	t.Cleanup(n.stop)
}

// A node on which clients fail withdraws its route for as long as a working node advertises the VIP.
func TestWithdrawal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b := startCheckedNodes(t)
		expect := func(after time.Duration, withdrawn bool, when string) {
			t.Helper()
			time.Sleep(after)
			if a.withdrawn.Load() != withdrawn || b.withdrawn.Load() {
				t.Fatalf("%s: a has withdrawn: %t, b: %t", when, a.withdrawn.Load(), b.withdrawn.Load())
			}
		}
		tor := model.EstablishedPeers{model.IPv4: {"tor"}}
		a.peers.Put(tor)
		b.peers.Put(tor)
		a.engine.SetReadiness(readiness.State{Node: readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHung}})
		expect(time.Minute, false, "kube-proxy hangs")

		b.engine.SetReadiness(readiness.State{}) // it is unhealthy, but serves this VIP
		a.broken.Store(true)
		expect(5*time.Second, true, "clients fail")
		b.peers.Put(model.EstablishedPeers{})
		expect(2*time.Second, false, "b has no session")
		b.peers.Put(tor)
		expect(2*time.Second, true, "b has its session back")
		a.broken.Store(false)
		expect(3*time.Second, false, "a has recovered")

		time.Sleep(time.Minute)
		a.broken.Store(true)
		expect(5*time.Second, true, "clients fail again")
		b.stop()
		expect(2*time.Second, false, "b has stopped")
	})
}

// A node takes a VIP only when its gate is open, even if it is preferred, and keeps it when the gate closes.
func TestReadinessGate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		vip := netip.MustParseAddr("192.0.2.128")
		a, b := startCheckedNodes(t, announce.Group{
			Key:        vip,
			Addresses:  []netip.Addr{vip},
			IDs:        []uint64{1},
			Candidates: []announce.Candidate{{Node: "a", Score: 1}, {Node: "b"}},
		})
		expect := func(owner *checkedNode, when string) {
			t.Helper()
			time.Sleep(2 * time.Minute)
			for _, n := range []*checkedNode{a, b} {
				var state election.State
				n.engine.Query(func(m *election.Machine) { state = m.State(vip) })
				if serves := state == election.Owner || state == election.Offering; serves != (n == owner) {
					t.Fatalf("%s: %s is %v", when, n.engine.cfg.Election.Self, state)
				}
			}
		}
		open := readiness.State{Open: map[netip.Addr]bool{vip: true}, Node: readiness.Node{HasRules: true}}
		expect(nil, "both gates are closed")
		b.engine.SetReadiness(open)
		expect(b, "the gate of b is open")
		a.engine.SetReadiness(open)
		expect(a, "both are open")
		a.engine.SetReadiness(readiness.State{})
		expect(a, "a is not ready any more")
	})
}
