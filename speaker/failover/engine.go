// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Engine runs the election's state machine in the goroutine of Run. Its methods are safe for concurrent use.
type Engine struct {
	cfg         Config
	plans       latest.Value[Plan]
	gateStates  latest.Value[readiness.State]
	queries     chan func(*election.Machine)
	ended       chan struct{} // closed when Run returns
	leaving     atomic.Bool
	takeovers   atomic.Uint64
	longestStep atomic.Int64              // a time.Duration
	stepStart   atomic.Pointer[time.Time] // nil between steps
	bonds       atomic.Pointer[[]bond.Bond]

	// keepaliveMu guards keepaliveTimer, and the machine's Keepalive, which Machine.Tick and Machine.Lease use too.
	keepaliveMu    sync.Mutex
	keepaliveTimer *time.Timer // nil while stopped

	// The rest belongs to the goroutine of Run.
	machine     *election.Machine
	plan        Plan
	terminating election.TerminatingEndpoints
	// clients tracks clients' connection attempts (clients.go). tap is the value last passed to Tap.Set.
	clients *health.Monitor
	tap     healthcheck.TapConfig
	// planIsNew means that plan or terminating has changed since applyPlan last updated the machine.
	planIsNew bool
	// probedPorts is the value last passed to PodPorts.Set.
	probedPorts []netip.AddrPort
	// loggedPeers is what logPeers has logged last.
	loggedPeers []any
}

// New returns an Engine that does nothing until Run.
func New(cfg Config) *Engine {
	return &Engine{
		cfg:        cfg,
		plans:      latest.New[Plan](),
		queries:    make(chan func(*election.Machine)),
		ended:      make(chan struct{}),
		machine:    election.New(cfg.Election),
		gateStates: latest.New[readiness.State](),
		clients:    health.NewMonitor(),
	}
}

// SetPlan gives the newest plan. It does not block.
func (e *Engine) SetPlan(p Plan) { e.plans.Put(p) }

// SetGate sets the state of the readiness gate, which delays new VIPs until this node can forward their traffic. It
// does not block.
func (e *Engine) SetGate(state readiness.State) { e.gateStates.Put(state) }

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

// Takeovers returns how often this node has taken over VIPs that another node announced before. VIPs taken in the same
// step count once.
func (e *Engine) Takeovers() uint64 { return e.takeovers.Load() }

// LongestStep returns the longest time that Run has needed for one step.
func (e *Engine) LongestStep() time.Duration { return time.Duration(e.longestStep.Load()) }

// BusyFor returns how long Run has been working on its current step, or 0 if it is idle.
func (e *Engine) BusyFor() time.Duration {
	if start := e.stepStart.Load(); start != nil {
		return time.Since(*start)
	}
	return 0
}

// SetLeaving records that the speaker will not be restarted on this node, so Run must hand its VIPs over to other nodes
// before it returns. Call it before canceling Run's context.
func (e *Engine) SetLeaving() { e.leaving.Store(true) }

// Run works until ctx ends. After SetLeaving, it then goes on until it has switched over its VIPs. It may be
// called once, and always returns nil.
func (e *Engine) Run(ctx context.Context) error {
	defer close(e.ended)
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer e.stopKeepalives()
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
		case state := <-e.gateStates:
			e.step(func() { e.machine.SetGate(state) })
		case checked := <-optional.userSpaceResults:
			e.step(func() { e.machine.ReceiveUserSpaceResult(checked.Node, checked.Result) })
		case port := <-optional.failedPodPorts:
			e.step(func() { e.podPortFailed(port) })
		case <-e.cfg.Interfaces.Changed():
			e.step(e.updateInterfaces)
		case version := <-optional.rulesApplied:
			e.step(func() { e.machine.SetRulesApplied(version) })
		case extension := <-optional.extension:
			e.step(func() { e.machine.SetExtension(extension) })
		case query := <-e.queries:
			e.step(func() { query(e.machine) })
		case <-timer.C:
			e.step(func() {})
		}
		untilNext := max(0, time.Until(e.machine.Next()))
		timer.Reset(untilNext)
		e.postponeKeepalives(untilNext + e.machine.Keepalive().Interval())
	}
	return nil
}

// optionalInputs are the channels of the drivers that an Engine may lack. Nothing arrives on a nil channel.
type optionalInputs struct {
	rulesApplied     <-chan uint64
	extension        <-chan election.Extension
	userSpaceResults <-chan healthcheck.UserSpaceResult
	failedPodPorts   <-chan netip.AddrPort
}

func (e *Engine) optionalInputs() (in optionalInputs) {
	if e.cfg.Rules != nil {
		in.rulesApplied = e.cfg.Rules.Applied()
		in.extension = e.cfg.Rules.Extension()
	}
	if e.cfg.UserSpace != nil {
		in.userSpaceResults = e.cfg.UserSpace.Results()
	}
	if e.cfg.PodPorts != nil {
		in.failedPodPorts = e.cfg.PodPorts.Failed()
	}
	return in
}

// step gives the machine the time, one input and all queued packets, and carries out the work that results.
func (e *Engine) step(input func()) {
	e.stepStart.Store(new(time.Now()))
	defer e.stepStart.Store(nil)
	now := e.tick()
	for _, heartbeat := range e.cfg.Gossip.RoutineHeartbeats() { // they are older than the input
		e.machine.Receive(heartbeat)
	}
	input()
	e.receiveQueued()
	e.applyPlan()
	if e.machine.NeedsResponderState() {
		e.machine.SetResponderState(e.cfg.Responder.Status())
	}
	ready := e.machine.Ready()
	e.execute(&ready)
	e.report(&ready)
	e.probeTerminatingPods()
	e.watchClients(now)
	e.longestStep.Store(max(e.longestStep.Load(), int64(time.Since(now))))
}

// receiveQueued passes all queued messages and packets to the machine before it evaluates its timeouts. Otherwise,
// after a stall, it could declare a peer dead whose heartbeat is still waiting to be read.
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
	if event.Message != nil {
		e.machine.Receive(event.Message)
		return
	}
	e.cfg.Logger.Info("memberlist has changed", telemetry.KeyNode, event.Node, "alive", event.Alive)
	e.machine.SetMember(event.Node, event.Alive)
}

// stop begins the shutdown of the machine.
func (e *Engine) stop() {
	leaving := e.leaving.Load()
	if leaving {
		e.cfg.Logger.Info("this node is leaving: switching its VIPs over to other nodes")
	}
	e.machine.Stop(leaving)
}

// setPlan takes a new plan. The machine gets it from applyPlan.
func (e *Engine) setPlan(p Plan) {
	namesChanged := !slices.Equal(p.NamedInterfaces, e.plan.NamedInterfaces)
	e.setWatchedVIPs(&p)
	e.plan = p
	e.planIsNew = true
	e.cfg.Gossip.SetPeers(p.Speakers)
	if namesChanged || e.machine.Interfaces() == nil {
		e.updateInterfaces()
	}
}

// applyPlan gives the machine the plan and the candidates with terminating endpoints, if either has changed.
func (e *Engine) applyPlan() {
	if !e.planIsNew {
		return
	}
	e.planIsNew = false
	plan := e.plan.Plan
	plan.Groups = e.terminating.Apply(plan.Groups)
	e.machine.SetPlan(plan)
}

// probeTerminatingPods updates the ports that Config.PodPorts probes. This node keeps a VIP for a terminating Pod only
// while the Pod still accepts connections.
func (e *Engine) probeTerminatingPods() {
	ports := e.terminating.PortsToProbe(e.machine.State)
	if !slices.Equal(ports, e.probedPorts) {
		e.probedPorts = ports
		e.cfg.PodPorts.Set(ports)
	}
}

// podPortFailed stops keeping VIPs for a terminating Pod. The machine learns of that from applyPlan.
func (e *Engine) podPortFailed(port netip.AddrPort) {
	if !slices.Contains(e.probedPorts, port) {
		return // the result is late
	}
	e.cfg.Logger.Info("a terminating Pod no longer accepts connections: switching its VIPs over to other nodes",
		"endpoint", port)
	e.terminating.ProbeFailed(port)
	e.planIsNew = true
}

// updateInterfaces gives the machine the interfaces on which this node can answer.
func (e *Engine) updateInterfaces() {
	all := e.cfg.Interfaces.Snapshot()
	if all == nil {
		return
	}
	selector := interfaceSelector{
		excluded:  e.cfg.Excluded,
		named:     e.plan.NamedInterfaces,
		inUse:     e.machine.Interfaces(),
		speakerIP: e.cfg.Election.Addr,
	}
	usable := selector.usable(all)
	e.machine.SetInterfaces(usable)
	e.setBonds(bondsBelow(usable, all))
	e.setWatchedNICs(tappedNICs(usable, all), macsOf(usable))
	e.cfg.Changed()
}

// execute carries out a batch of work, in the order that election.Ready requires. Each call renews the responder's
// lease, so that the node stops answering ARP and NDP if this loop stalls.
func (e *Engine) execute(r *election.Ready) {
	if r.Responder != nil {
		e.setResponder(*r.Responder)
	}
	if r.Network != nil {
		e.cfg.Rules.SetNetwork(r.Network)
	}
	if r.Assignments != nil {
		e.cfg.Rules.SetAssignments(r.Assignments)
	}
	e.renewLease()
	for _, probe := range r.Probes {
		e.cfg.Responder.SendProbe(probe)
	}
	for i := range r.Send {
		e.cfg.Gossip.Send(r.Send[i].To, &r.Send[i].Message)
	}
	for _, node := range r.UserSpaceChecks {
		if addr := e.machine.NodeAddr(node); addr.IsValid() {
			e.cfg.UserSpace.Check(node, addr)
		}
	}
}

// setResponder adds this node's MAC addresses and macvlan interfaces (see l2.Shim) to desired, and passes the result to
// the responder.
func (e *Engine) setResponder(desired l2.Desired) {
	for _, iface := range e.cfg.Interfaces.Snapshot() {
		desired.LocalMACs = append(desired.LocalMACs, iface.MAC)
		// The election's interfaces leave out the excluded ones.
		if iface.MacvlanOf != 0 && slices.Contains(desired.ProbeInterfaces, iface.Index) {
			shim := l2.Interface{Name: iface.Name, Index: iface.Index, MAC: iface.MAC}
			desired.Shims = append(desired.Shims, l2.Shim{Interface: shim, Parent: iface.MacvlanOf})
		}
	}
	e.cfg.Responder.Set(desired)
	e.cfg.Changed()
}

// report counts and logs what has happened in a step, and notifies the rest of the speaker.
func (e *Engine) report(r *election.Ready) {
	if len(r.Takeovers) > 0 {
		e.takeovers.Add(1)
		if e.cfg.TookOver != nil {
			e.cfg.TookOver(r.Takeovers)
		}
		first := r.Takeovers[0]
		e.cfg.Logger.Info("taking over addresses from another node", "count", len(r.Takeovers),
			"first", first.Key, "from", first.From, "cause", first.Cause)
	}
	if r.Changed {
		s := e.machine.Status()
		e.logPeers(&s)
		e.cfg.Changed()
	}
	if r.Alarm {
		e.cfg.Alarm()
	}
}

// logPeers logs what this node knows of its peers and interfaces, if that has changed.
func (e *Engine) logPeers(s *election.Status) {
	attrs := []any{
		"unreachable", s.Unreachable, "hung", s.Hung, "arpOnly", s.ARPOnly, "proxyingFor", s.ProxyingFor,
		"interfacesDown", s.DownInterfaces,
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
