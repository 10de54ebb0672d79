// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// routesHealthInterval is the shortest time between two updates of Routes.SetHealth. Each one looks at all nodes.
const routesHealthInterval = 50 * time.Millisecond

// Engine runs the election's state machine in the goroutine of Run. Its methods are safe for concurrent use.
type Engine struct {
	cfg          Config
	plans        latest.Value[Plan]
	queries      chan func(*election.Machine)
	ended        chan struct{} // closed when Run returns
	takeovers    atomic.Uint64
	longestStep  atomic.Int64 // a time.Duration
	hasKubeProxy atomic.Bool
	bonds        atomic.Pointer[[]bond.Bond]

	// The rest belongs to the goroutine of Run.
	machine *election.Machine
	plan    Plan
	warmup  election.Warmup
	// planIsNew means that the machine has not got plan yet.
	planIsNew bool
	// nextWarmup is when the warmup changes the present plan for the machine next. It is zero if it never does.
	nextWarmup time.Time
	// loggedPeers and loggedHealth are what logPeers and logHealth have logged last.
	loggedPeers  []any
	loggedHealth health.Report
	// routesHealth is what Routes has got last. routesHealthChecked is when that was last compared with the machine.
	routesHealth        bgp.NodeHealth
	routesHealthChecked time.Time
}

// New returns an Engine that does nothing until Run.
func New(cfg Config) *Engine {
	return &Engine{
		cfg:     cfg,
		plans:   latest.New[Plan](),
		queries: make(chan func(*election.Machine)),
		ended:   make(chan struct{}),
		machine: election.New(cfg.Election),
		warmup:  election.Warmup{Drain: cfg.Drain},
	}
}

// SetPlan gives the newest plan. It does not block.
func (e *Engine) SetPlan(p Plan) {
	// This is done in the caller's goroutine, because the steps of Run must be short.
	p.namedInterfaces = namedInterfaces(p.Groups, e.cfg.Election.Self)
	e.plans.Put(p)
}

// Query runs fn in the goroutine of Run, and waits for it. It returns false without running fn if Run has ended.
func (e *Engine) Query(fn func(*election.Machine)) bool {
	done := make(chan struct{})
	query := func(m *election.Machine) {
		fn(m)
		close(done)
	}
	select {
	case e.queries <- query:
		<-done
		return true
	case <-e.ended:
		return false
	}
}

// Takeovers returns how often this node has taken over VIPs that another node announced before.
func (e *Engine) Takeovers() uint64 { return e.takeovers.Load() }

// HasKubeProxy reports whether kube-proxy runs on this node, or has run there.
func (e *Engine) HasKubeProxy() bool { return e.hasKubeProxy.Load() }

// LongestStep returns the longest time that Run has needed for one step.
func (e *Engine) LongestStep() time.Duration { return time.Duration(e.longestStep.Load()) }

// Run works until ctx ends. If the node is leaving, it then goes on until it has handed over its VIPs. It may be
// called once, and always returns nil.
func (e *Engine) Run(ctx context.Context) error {
	defer close(e.ended)
	timer := time.NewTimer(0)
	defer timer.Stop()
	done := ctx.Done()
	optional := e.optionalInputs()
	for !e.machine.Done() {
		select {
		case <-done:
			done = nil // stop only once
			e.step(e.stop)
		case plan := <-e.plans:
			e.step(func() { e.setPlan(plan) })
		case event := <-e.cfg.Gossip.Events():
			e.step(func() { e.receive(event) })
		case packet := <-e.cfg.Responder.Received():
			e.step(func() { e.machine.ReceivePacket(packet) })
		case state := <-e.cfg.Proxy.State():
			e.step(func() { e.setKubeProxy(state) })
		case checked := <-optional.userSpaceResults:
			e.step(func() { e.machine.ReceiveUserSpaceResult(checked.Node, checked.Result) })
		case outcome := <-optional.outcomes:
			e.step(func() { e.machine.ReceiveOutcome(outcome) })
		case <-e.cfg.Interfaces.Changed():
			e.step(e.updateInterfaces)
		case version := <-optional.rulesApplied:
			e.step(func() { e.machine.SetRulesApplied(version) })
		case chains := <-optional.chains:
			e.step(func() { e.machine.SetChains(chains.Membership, chains.Monitor) })
		case peers := <-optional.bgpPeers:
			e.step(func() { e.machine.SetBGPPeers(peers) })
		case query := <-e.queries:
			e.step(func() { query(e.machine) })
		case <-timer.C:
			e.step(func() {})
		}
		timer.Reset(time.Until(e.machine.Next()))
	}
	return nil
}

// optionalInputs are the channels of the drivers that an Engine may lack. Nothing arrives on a nil channel.
type optionalInputs struct {
	rulesApplied     <-chan uint64
	chains           <-chan ChainUpdate
	userSpaceResults <-chan healthcheck.UserSpaceResult
	outcomes         <-chan health.Outcome
	bgpPeers         <-chan model.EstablishedPeers
}

func (e *Engine) optionalInputs() (in optionalInputs) {
	if e.cfg.Rules != nil {
		in.rulesApplied = e.cfg.Rules.Applied()
		in.chains = e.cfg.Rules.ChainUpdates()
	}
	if e.cfg.UserSpace != nil {
		in.userSpaceResults = e.cfg.UserSpace.Results()
	}
	if e.cfg.DataPath != nil {
		in.outcomes = e.cfg.DataPath.Outcomes()
	}
	if e.cfg.Routes != nil {
		in.bgpPeers = e.cfg.Routes.EstablishedPeers()
	}
	return in
}

// step gives the machine the time, one input and all queued packets, and carries out the work that results.
func (e *Engine) step(input func()) {
	now := time.Now()
	e.machine.Tick(now)
	input()
	e.receiveQueued()
	e.applyPlan(now)
	if e.machine.NeedsResponderState() {
		e.machine.SetResponderState(e.cfg.Responder.State())
	}
	ready := e.machine.Ready()
	e.execute(&ready)
	e.updateRoutesHealth(now)
	e.report(&ready)
	e.longestStep.Store(max(e.longestStep.Load(), int64(time.Since(now))))
}

// receiveQueued gives the machine all messages and probe replies that are waiting. They must count before a dead
// interval expires.
func (e *Engine) receiveQueued() {
	events := e.cfg.Gossip.Events()
	for range len(events) {
		e.receive(<-events)
	}
	packets := e.cfg.Responder.Received()
	for range len(packets) {
		e.machine.ReceivePacket(<-packets)
	}
}

func (e *Engine) receive(event gossip.Event) {
	switch {
	case event.Message != nil:
		e.machine.Receive(event.Message)
	case event.Health != nil:
		e.machine.ReceiveHealthMessage(event.Health)
	case event.Report != nil:
		if e.cfg.Rules != nil {
			e.cfg.Rules.ReceiveReport(*event.Report)
		}
	default:
		e.cfg.Logger.Info("memberlist has changed", telemetry.KeyNode, event.Node, "alive", event.Alive)
		e.machine.SetMember(event.Node, event.Alive)
	}
}

// stop begins the shutdown of the machine.
func (e *Engine) stop() {
	if e.plan.Leaving {
		e.cfg.Logger.Info("this node is leaving: handing over its addresses")
	}
	e.machine.Stop(e.plan.Leaving)
}

// setPlan takes a new plan. The machine gets it from applyPlan.
func (e *Engine) setPlan(p Plan) {
	namesChanged := !slices.Equal(p.namedInterfaces, e.plan.namedInterfaces)
	e.plan = p
	e.planIsNew = true
	e.cfg.Gossip.SetPeers(p.Speakers)
	if namesChanged || e.machine.Interfaces() == nil {
		e.updateInterfaces()
	}
}

// applyPlan gives the machine the plan, filtered by the warmup, if either of them has changed.
func (e *Engine) applyPlan(now time.Time) {
	warmupDue := !e.nextWarmup.IsZero() && !now.Before(e.nextWarmup)
	if !e.planIsNew && !warmupDue {
		return
	}
	e.planIsNew = false
	plan := e.plan.Plan
	plan.Groups, e.nextWarmup = e.warmup.Apply(now, plan.Groups)
	e.machine.SetPlan(plan)
}

// updateInterfaces gives the machine the interfaces on which this node can answer.
func (e *Engine) updateInterfaces() {
	all := e.cfg.Interfaces.Snapshot()
	if all == nil {
		return
	}
	selector := interfaceSelector{
		excluded:  e.cfg.Excluded,
		named:     e.plan.namedInterfaces,
		inUse:     e.machine.Interfaces(),
		speakerIP: e.cfg.Election.Addr,
	}
	usable := selector.usable(all)
	e.machine.SetInterfaces(usable)
	e.setBonds(bondsBelow(usable, all))
	e.cfg.Changed()
}

// setKubeProxy gives the machine the state of kube-proxy.
func (e *Engine) setKubeProxy(state health.KubeProxyState) {
	e.cfg.Logger.Info("the health of kube-proxy has changed", "state", state)
	e.machine.SetKubeProxy(state)
	e.hasKubeProxy.Store(state != health.KubeProxyAbsent)
	e.cfg.Changed()
}

// execute carries out a batch of work, in the order that election.Ready requires.
func (e *Engine) execute(r *election.Ready) {
	if r.Responder != nil {
		e.setResponder(*r.Responder)
	}
	if r.Network != nil {
		e.cfg.Rules.SetNetwork(r.Network)
	}
	if r.Assignments != nil {
		e.cfg.Rules.SetRoles(ruleset.NewRoles(r.Assignments))
	}
	e.cfg.Responder.Lease(e.machine.Lease())
	for _, probe := range r.Probes {
		e.cfg.Responder.SendProbe(probe)
	}
	for i := range r.Send {
		e.cfg.Gossip.Send(r.Send[i].To, &r.Send[i].Message)
	}
	e.sendHealthChecks(r)
}

// sendHealthChecks begins the health checks of a batch of work.
func (e *Engine) sendHealthChecks(r *election.Ready) {
	for _, node := range r.UserSpaceChecks {
		if addr := e.plan.Speakers[node].Addr(); addr.IsValid() {
			e.cfg.UserSpace.Check(node, addr)
		}
	}
	for _, syn := range r.SYNs {
		e.cfg.DataPath.Send(syn)
	}
	for i := range r.HealthMessages {
		e.cfg.Gossip.SendHealth(r.HealthMessages[i].To, &r.HealthMessages[i].Message)
	}
}

// updateRoutesHealth gives Routes the health of this node and the others, if that has changed.
func (e *Engine) updateRoutesHealth(now time.Time) {
	if e.cfg.Routes == nil || now.Sub(e.routesHealthChecked) < routesHealthInterval {
		return
	}
	e.routesHealthChecked = now
	current := bgp.NodeHealth{
		KubeProxyFailed: e.machine.Status().Health.KubeProxyFailed,
		Alternatives:    e.machine.BGPAlternatives(),
	}
	if !current.Equal(e.routesHealth) {
		e.routesHealth = current
		e.cfg.Routes.SetHealth(current)
	}
}

// setResponder adds the MAC addresses of this node to the responder's desired state, and sets that.
func (e *Engine) setResponder(desired l2.Desired) {
	for _, iface := range e.cfg.Interfaces.Snapshot() {
		desired.LocalMACs = append(desired.LocalMACs, iface.MAC)
	}
	e.cfg.Responder.Set(desired)
	e.cfg.Changed()
	if e.machine.Probing() {
		// While it probes for conflicts, a node whose kube-proxy hangs can still give the new VIP away.
		e.cfg.Proxy.Check()
	}
}

// report counts and logs what has happened in a step, and notifies the rest of the speaker.
func (e *Engine) report(r *election.Ready) {
	if slices.ContainsFunc(r.Takeovers, func(t election.Takeover) bool { return !t.Probing }) {
		e.takeovers.Add(1)
	}
	if len(r.Takeovers) > 0 {
		first := r.Takeovers[0]
		e.cfg.Logger.Info("taking over addresses from another node", "count", len(r.Takeovers),
			"first", first.Key, "from", first.From, "cause", first.Cause, "probingFirst", first.Probing)
	}
	if r.Changed {
		s := e.machine.Status()
		e.logPeers(&s)
		e.logHealth(&s.Health)
		e.cfg.Changed()
	}
	if r.Alarm {
		e.cfg.Alarm()
	}
}

// logPeers logs what this node knows of its peers and interfaces, if that has changed.
func (e *Engine) logPeers(s *election.Status) {
	attrs := []any{
		"unreachable", s.Unreachable, "hung", s.Hung, "proxyingFor", s.ProxyingFor, "interfacesDown", s.DownInterfaces,
	}
	if !reflect.DeepEqual(attrs, e.loggedPeers) {
		e.loggedPeers = attrs
		e.cfg.Logger.Info("speakers or interfaces have changed", attrs...)
	}
}

// Bonds returns the bonds below the interfaces on which this node can answer, sorted by name. It is safe for concurrent
// use. Callers must not change the result.
func (e *Engine) Bonds() []bond.Bond {
	if bonds := e.bonds.Load(); bonds != nil {
		return *bonds
	}
	return nil
}

// setBonds sets the result of Bonds, and logs the bonds that are new, or whose settings have changed.
func (e *Engine) setBonds(bonds []bond.Bond) {
	for _, b := range bonds {
		if slices.Contains(e.Bonds(), b) {
			continue
		}
		log := e.cfg.Logger.With("bond", b.Name, "settings", b.Settings(), "members", b.Members)
		log.Info("found a bond", "recoveryTime", b.RecoveryTime().String())
		if warning := b.Warning(); warning != "" {
			log.Warn("the bond is too slow to wait for", "why", warning)
		}
	}
	e.bonds.Store(&bonds)
}

// logHealth logs the report of the health checks, if it has changed.
func (e *Engine) logHealth(report *health.Report) {
	if report.Equal(&e.loggedHealth) {
		return
	}
	e.loggedHealth = *report
	if report.Equal(&health.Report{}) {
		e.cfg.Logger.Info("the health checks of this node pass again")
		return
	}
	attrs := []any{"kubeProxy", report.KubeProxy, "failedProbes", len(report.Failures)}
	if len(report.Failures) > 0 {
		first := &report.Failures[0]
		attrs = append(attrs, "first", first.Addr, "passesThrough", first.PassesThrough)
	}
	e.cfg.Logger.Warn("health checks of this node fail", attrs...)
}
