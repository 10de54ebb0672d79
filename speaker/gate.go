// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/speaker/failover"
)

// unreportedDelay is the longest announce delay for which a speaker does not report that routes are waiting.
const unreportedDelay = 500 * time.Millisecond

// nodePorts polls kube-proxy's health check node ports (internal/driver/healthcheck).
type nodePorts interface {
	// Set takes the node's addresses and the ports to poll. It does not block.
	Set(hosts []netip.Addr, ports []uint16)
	// Health returns the last answer at a port.
	Health(port uint16) readiness.PortState
	// Changed is signalled when an answer has changed.
	Changed() <-chan struct{}
}

// gate runs the readiness gate. It tells the failover engine which VIPs it may take, and passes the routes that are due
// on to BGP.
type gate struct {
	drivers drivers
	engine  *failover.Engine
	report  latest.Signal
	log     *slog.Logger
	inputs  latest.Value[gateInput]
	// status is what the reportReconciler reads. It never holds nil.
	status atomic.Pointer[gateStatus]
	// core belongs to the goroutine of run.
	core readiness.Gate
}

// gateInput is a plan with its announce.Result.LocalVIPs.
type gateInput struct {
	planned *planned
	vips    map[netip.Addr]uint16
}

// gateStatus is what a speaker reports about its gate.
type gateStatus struct {
	// node is the state of the data plane.
	node readiness.Node
	// kubeProxyFault is readiness.State.Fault.
	kubeProxyFault readiness.KubeProxyState
	// overdue is readiness.State.Overdue.
	overdue []readiness.Condition
	// waiting are the Services whose routes are held back, sorted.
	waiting []model.ServiceKey
}

func newGate(delay time.Duration, d drivers, engine *failover.Engine, report latest.Signal, log *slog.Logger) *gate {
	g := &gate{
		drivers: d,
		engine:  engine,
		report:  report,
		log:     log,
		inputs:  latest.New[gateInput](),
		core:    readiness.Gate{Delay: delay, Booted: d.booted, Port: d.nodePorts.Health},
	}
	g.status.Store(&gateStatus{})
	return g
}

// set takes the newest plan. It does not block.
func (g *gate) set(p *planned, vips map[netip.Addr]uint16) {
	g.inputs.Put(gateInput{planned: p, vips: vips})
}

// run steps the gate after each event, once it has a plan and the state of the node. It returns nil when ctx ends.
func (g *gate) run(ctx context.Context) error {
	var input gateInput
	var node *readiness.Node
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case input = <-g.inputs:
		case state := <-g.drivers.dataPlane:
			g.setNode(state)
			node = &state
		case <-g.drivers.nodePorts.Changed():
		case <-due:
		}
		if input.planned == nil || node == nil {
			continue
		}
		state, next := g.core.Step(time.Now(), input.vips, *node)
		g.apply(input.planned, &state)
		due = nil
		if !next.IsZero() {
			due = time.After(time.Until(next))
		}
	}
}

// setNode passes the state of the data plane on without waiting for a plan, so that the first rules and the first
// report can take it into account.
func (g *gate) setNode(node readiness.Node) {
	g.log.Info("checked the data plane", "dataPlane", node.DataPlane,
		"hasServiceRules", node.HasRules, "kubeProxy", node.KubeProxy, "proxyMode", node.ProxyMode)
	for _, setDataPlane := range g.drivers.features.dataPlane {
		setDataPlane(node.DataPlane)
	}
	status := *g.status.Load()
	status.node = node
	g.status.Store(&status)
}

// apply passes the state of the gate on.
func (g *gate) apply(p *planned, state *readiness.State) {
	g.drivers.nodePorts.Set(healthCheckHosts(p.snapshot, p.plan.Self), state.Ports)
	g.engine.SetGate(*state)
	open, _ := announce.Partition(p.plan.BGP, func(vip netip.Addr) bool { return state.Open[vip] })
	g.drivers.router.Set(p.snapshot, open)

	status := &gateStatus{node: g.status.Load().node, kubeProxyFault: state.Fault, overdue: state.Overdue}
	if len(state.Waiting) > 0 {
		_, status.waiting = announce.Partition(p.plan.BGP, func(vip netip.Addr) bool {
			opensSoon := state.Waiting[vip] == readiness.AnnounceDelay && g.core.Delay <= unreportedDelay
			return state.Open[vip] || opensSoon
		})
	}
	g.status.Store(status)
	g.report.Notify()
}

// healthCheckHosts returns the addresses at which kube-proxy on a node may listen: those of the Node, and 127.0.0.1 for
// --nodeport-addresses=127.0.0.0/8.
func healthCheckHosts(s *model.Snapshot, node model.NodeName) (hosts []netip.Addr) {
	if i := slices.IndexFunc(s.Nodes, func(n model.Node) bool { return n.Name == node }); i >= 0 {
		hosts = slices.Clone(s.Nodes[i].Addresses)
	}
	return append(hosts, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
}
