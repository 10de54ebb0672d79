// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Engine owns the ownership machine: only the goroutine of Run touches it.
type Engine struct {
	cfg       Config
	plans     latest.Value[Plan]
	queries   chan func(*election.Machine)
	ended     chan struct{} // closed when Run returns
	takeovers atomic.Uint64
	longest   atomic.Int64 // step, as a time.Duration

	// The rest belongs to the goroutine of Run.
	machine *election.Machine
	plan    Plan
	warming election.Warmup
	warm    time.Time // when it wants to look at the plan again; zero: not before the next one
	refused string    // why the last message was not understood: a speaker of another version sends many
}

// New makes an Engine that does nothing until Run.
func New(cfg Config) *Engine {
	return &Engine{
		cfg: cfg, plans: latest.New[Plan](), queries: make(chan func(*election.Machine)), ended: make(chan struct{}),
		machine: election.New(cfg.Ownership), warming: election.Warmup{Drain: cfg.Drain},
	}
}

// SetPlan hands over the newest plan.
func (e *Engine) SetPlan(p Plan) {
	p.named = named(p.Groups, e.cfg.Ownership.Self) // here, because the steps of Run must be short
	e.plans.Put(p)
}

// Query runs fn in the engine's goroutine and waits for it. It reports false if the engine has ended.
func (e *Engine) Query(fn func(*election.Machine)) bool {
	done := make(chan struct{})
	select {
	case e.queries <- func(m *election.Machine) { fn(m); close(done) }:
		<-done
		return true
	case <-e.ended:
		return false
	}
}

// Takeovers returns how often this node has taken over addresses that another node announced before.
func (e *Engine) Takeovers() uint64 { return e.takeovers.Load() }

// LongestStep returns the longest time for which Run has been busy at a time.
func (e *Engine) LongestStep() time.Duration { return time.Duration(e.longest.Load()) }

// Run works until ctx ends. If the node is going, it then goes on until it has handed over its addresses.
func (e *Engine) Run(ctx context.Context) error {
	defer close(e.ended)
	timer := time.NewTimer(0)
	defer timer.Stop()
	events, heard, done := e.cfg.Gossip.Events(), e.cfg.Responder.Received(), ctx.Done()
	var applied <-chan uint64
	if e.cfg.Rules != nil {
		applied = e.cfg.Rules.Applied()
	}
	for !e.machine.Done() {
		input := func() {}
		select {
		case <-done:
			done, input = nil, e.stop
		case p := <-e.plans:
			input = func() { e.setPlan(p) }
		case ev := <-events:
			input = func() { e.receive(ev) }
		case p := <-heard:
			input = func() { e.machine.ReceivePacket(p) }
		case sick := <-e.cfg.Proxy.Unhealthy():
			input = func() { e.setSick(sick) }
		case <-e.cfg.Links.Changed():
			input = e.setLinks
		case version := <-applied:
			input = func() { e.machine.SetRulesApplied(version) }
		case fn := <-e.queries:
			input = func() { fn(e.machine) }
		case <-timer.C:
		}
		now := time.Now()
		e.machine.Tick(now)
		input()
		// What has arrived counts before any silence does.
		for range len(events) {
			e.receive(<-events)
		}
		for range len(heard) {
			e.machine.ReceivePacket(<-heard)
		}
		e.look(now)
		e.do(e.machine.Ready())
		e.longest.Store(max(e.longest.Load(), int64(time.Since(now))))
		timer.Reset(time.Until(e.machine.Next()))
	}
	return nil
}

func (e *Engine) stop() {
	if e.plan.Leaving {
		e.cfg.Logger.Info("this node is going: handing over its addresses")
	}
	e.machine.Stop(e.plan.Leaving)
}

func (e *Engine) setPlan(p Plan) {
	renamed := !slices.Equal(p.named, e.plan.named)
	e.plan, e.warm = p, time.Unix(1, 0)
	e.cfg.Gossip.SetPeers(p.Speakers)
	if renamed || e.machine.Interfaces() == nil {
		e.setLinks()
	}
}

func (e *Engine) setLinks() {
	if all := e.cfg.Links.Snapshot(); all != nil {
		e.machine.SetInterfaces(usable(all, e.cfg.Excluded, e.plan.named, e.machine.Interfaces(), e.cfg.Ownership.Addr))
		e.cfg.Changed()
	}
}

func (e *Engine) setSick(sick bool) {
	e.cfg.Logger.Info("kube-proxy has changed; a node on which it does not work gets new addresses last", "works", !sick)
	e.machine.SetUnhealthy(sick)
}

func (e *Engine) receive(ev gossip.Event) {
	if ev.Data == nil {
		e.cfg.Logger.Info("memberlist has changed", telemetry.KeyNode, ev.Node, "alive", ev.Alive)
		e.machine.SetMember(ev.Node, ev.Alive)
		return
	}
	if len(ev.Data) > 0 && ev.Data[0] == ruleset.PageKind {
		if e.cfg.Rules != nil {
			e.cfg.Rules.Hear(ev.Data)
		}
		return
	}
	msg, err := replication.Decode(ev.Data)
	if err == nil {
		e.machine.Receive(&msg)
	} else if err.Error() != e.refused {
		e.refused = err.Error()
		e.cfg.Logger.Warn("message from another speaker not understood", telemetry.KeyError, err)
	}
}

// look gives the machine the inputs that depend on the time.
func (e *Engine) look(now time.Time) {
	if !e.warm.IsZero() && !now.Before(e.warm) {
		plan := e.plan.Plan
		plan.Groups, e.warm = e.warming.Apply(now, plan.Groups)
		e.machine.SetPlan(plan)
	}
	if e.machine.NeedsResponderState() {
		e.machine.SetResponderState(e.cfg.Responder.State())
	}
}

// do does a batch of work, in the order that election.Ready asks for.
func (e *Engine) do(r election.Ready) {
	if r.Responder != nil {
		e.answer(*r.Responder)
	}
	if r.Roles != nil {
		e.cfg.Rules.SetParts(*r.Roles)
	}
	e.cfg.Responder.Lease(e.machine.Lease())
	for _, p := range r.Probes {
		e.cfg.Responder.SendProbe(p)
	}
	for i := range r.Send {
		for _, datagram := range r.Send[i].Encode() {
			for _, to := range r.Send[i].To {
				e.cfg.Gossip.Send(to, datagram)
			}
		}
	}
	if slices.ContainsFunc(r.Takeovers, func(t election.Takeover) bool { return !t.Probing }) {
		e.takeovers.Add(1)
	}
	if len(r.Takeovers) > 0 {
		t := r.Takeovers[0]
		e.cfg.Logger.Info("taking over addresses from another node", "count", len(r.Takeovers), "first", t.Key, "from", t.From, "why", t.Cause, "probingFirst", t.Probing)
	}
	if s := e.machine.Status(); r.Changed {
		e.cfg.Logger.Info("speakers or links have changed", "unreachable", s.Unreachable, "proxyingFor", s.ProxyingFor, "interfacesDown", s.DownInterfaces)
		e.cfg.Changed()
	}
	if r.Alarm {
		e.cfg.Alarm()
	}
}

func (e *Engine) answer(w l2.Desired) {
	for _, l := range e.cfg.Links.Snapshot() {
		w.LocalMACs = append(w.LocalMACs, l.MAC)
	}
	e.cfg.Responder.Set(w)
	e.cfg.Changed()
	if e.machine.Probing() { // a node whose kube-proxy hangs can still give a new address away
		e.cfg.Proxy.Check()
	}
}
