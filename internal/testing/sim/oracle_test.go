// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// bootTime is how long after the end of all faults the components of a node may need to start, one after the other,
// and the VIPs to settle.
const bootTime = 12 * time.Second

// TestComparisonWithMetalLB runs random histories against Herald and a model of MetalLB. Apart from the guarantees, it
// checks that Herald's clients are not without service for noticeably longer, and lose no more connections.
func TestComparisonWithMetalLB(t *testing.T) {
	t.Parallel()
	runHistories(t, compareWithMetalLB, max(1, *seedCount/5), budgets{worseThanMetalLB: 1.0 / 80, longOutage: 1.0 / 3000})
}

// compareWithMetalLB runs one history of TestComparisonWithMetalLB.
func compareWithMetalLB(seed uint64) *outcome {
	return runTrial(seed, append(eventKinds(), eventKind{name: "pause", begin: (*trial).pause}))
}

// TestRegressionTrials runs the histories in which Herald was once worse than MetalLB.
func TestRegressionTrials(t *testing.T) {
	t.Parallel()
	withoutPauses := func(seed uint64) *outcome { return runTrial(seed, eventKinds()) }
	wantFlawless(t, withoutPauses,
		// After a cold start, memberlist listed an owner whose node had no rules, and that counted as a heartbeat.
		11909,
		// A backup waited for a switchover from a speaker that had never run.
		46168,
		// A speaker got SIGTERM while it was joining, and that counted as an announced restart.
		30886,
	)
	wantFlawless(t, compareWithMetalLB,
		// A backup yielded to an owner whose speaker had crashed, and did not proxy for it.
		14474,
	)
}

// trial is a cluster whose clients compare Herald with MetalLB. It has one Service for each externalTrafficPolicy.
type trial struct {
	*world
	rng            *rand.Rand
	cluster, local *sim.Comparison

	events []event
	// endsAt is when the last fault ends.
	endsAt time.Duration
	// unreachable are the nodes that were unreachable or hung for longer than Herald tolerates.
	unreachable nodeList
	// stuckProxy is conditions.stuckProxy.
	stuckProxy bool
}

// event is a fault that has begun on a node.
type event struct {
	kind eventKind
	node model.NodeName

	begin, duration time.Duration
}

// newTrial returns a trial in which both load balancers serve both VIPs.
func newTrial(cfg sim.Config, fail func(format string, args ...any)) *trial {
	cfg.Gated = true
	cfg.DeadInterval = liveness.DefaultDeadInterval
	w := newWorld(cfg, fail)
	cluster := w.NewGroup(sim.LAN, 128)
	local := w.NewGroup(sim.LAN, 129)
	w.SetGroups(cluster, local)
	w.LocalVIPs = map[netip.Addr]bool{local.Key: true}
	w.RunKubernetes()
	w.start()
	comparisons := w.CompareWithMetalLB(cluster.Key, local.Key)
	t := &trial{world: w, rng: rand.New(rand.NewPCG(cfg.Seed, 4)), cluster: comparisons[0], local: comparisons[1]}
	t.Run(500 * ms) // the clients connect
	return t
}

// runTrial runs one history: up to three faults, which begin within seconds.
func runTrial(seed uint64, kinds []eventKind) *outcome {
	rng := rand.New(rand.NewPCG(seed, 3))
	cfg := sim.Config{
		Seed:        seed,
		Nodes:       pick(rng, 2, 3, 3, 4),
		IPv6:        pick(rng, true, false),
		ClosedPorts: pick(rng, nil, nil, []sim.Component{sim.KubeProxy}, []sim.Component{sim.KubeProxy, sim.Kubelet}),
	}
	o := &outcome{conditions: conditions{nodes: cfg.Nodes, deadInterval: liveness.DefaultDeadInterval}}
	t := newTrial(cfg, o.fail)
	o.meters = t.StartMeters()
	for range pick(rng, 1, 1, 2, 2, 3) {
		node := pick(rng, t.cluster.FirstOwner, t.local.FirstOwner, pick(rng, t.Nodes()...))
		t.begin(pick(rng, kinds...), node, t.upTo(pick(rng, time.Second, 8*time.Second, 20*time.Second)))
		t.Run(t.upTo(4 * time.Second))
	}
	t.Run(max(0, t.endsAt-t.Now()) + bootTime)
	t.judge(o)
	return o
}

// judge completes the outcome of a history that has settled.
func (t *trial) judge(o *outcome) {
	o.stuckProxy = t.stuckProxy
	for _, e := range t.events {
		o.faults++
		if e.kind.severalFaults {
			o.faults++
		}
	}
	for _, comparison := range []*sim.Comparison{t.cluster, t.local} {
		if answering := t.Answering(comparison.VIP); len(answering) != 1 {
			o.fail("in the end, %v answer for %v", answering, comparison.VIP)
		}
		herald := comparison.Herald()
		metalLB := comparison.MetalLB()
		if o.faults > 1 {
			metalLB = comparison.UnluckyMetalLB()
		}
		excess := max(herald.NewClients-metalLB.NewClients, herald.KnownClients-metalLB.KnownClients)
		moreResets := herald.Resets-t.fastFailovers(comparison.VIP) > metalLB.Resets
		if excess > sim.Noticeable || moreResets {
			o.noteFlaw(worseThanMetalLB, "%v costs %+v instead of %+v", comparison.VIP, herald, metalLB)
		}
	}
	for _, move := range t.Moves {
		hitsOwner := func(e event) bool { return e.begin <= move.At && (e.node == move.From || e.kind.allNodes) }
		if !slices.ContainsFunc(t.events, hitsOwner) {
			o.noteNeedlessMove(move)
		}
	}
	o.judge()
	if o.failure != "" {
		o.failure += fmt.Sprintf("\n%+v, faults: %v", o.conditions, t.events)
	}
}

// fastFailovers counts the moves that are the accepted price of failing over sooner than MetalLB. For example, an
// outage of 3 s moves the VIP and resets its connections with Herald, whereas MetalLB waits it out. Each outage or hang
// that exceeds Herald's tolerance excuses one move.
func (t *trial) fastFailovers(vip netip.Addr) (count int) {
	unreachable := slices.Clone(t.unreachable)
	for _, move := range t.Moves {
		if i := slices.Index(unreachable, move.From); i >= 0 && move.VIP == vip {
			unreachable = slices.Delete(unreachable, i, i+1)
			count++
		}
	}
	return count
}

// upTo returns a random duration that is less than limit.
func (t *trial) upTo(limit time.Duration) time.Duration {
	return time.Duration(t.rng.Int64N(int64(limit)))
}

// begin begins an event that lasts for a time.
func (t *trial) begin(kind eventKind, node model.NodeName, duration time.Duration) {
	t.events = append(t.events, event{kind: kind, node: node, begin: t.Now(), duration: duration})
	kind.begin(t, node, duration)
}

// stop stops a component of a node after a delay, and keeps it from starting for a time.
func (t *trial) stop(
	delay time.Duration, node model.NodeName, component sim.Component, how sim.Ending, hold time.Duration,
) {
	t.endsAt = max(t.endsAt, t.Now()+delay+hold)
	t.After(delay, func() { t.StopComponent(node, component, how, hold) })
}

// during sets a fault now, and clears it after a time.
func (t *trial) during(duration time.Duration, set func(active bool)) {
	t.endsAt = max(t.endsAt, t.Now()+duration)
	set(true)
	t.After(duration, func() { set(false) })
}

func (e event) String() string {
	return fmt.Sprintf("%s on %s %.3f-%.3f", e.kind.name, e.node, e.begin.Seconds(), (e.begin + e.duration).Seconds())
}

// eventKind is something that happens to a node, or to all.
type eventKind struct {
	name  string
	begin func(t *trial, node model.NodeName, duration time.Duration)
	// allNodes means that it hits all nodes.
	allNodes bool
	// severalFaults means that it delays a different component on each node.
	severalFaults bool
}

// eventKinds returns the events that a trial picks from. The seeds of TestRegressionTrials depend on this list.
func eventKinds() []eventKind {
	kinds := []eventKind{
		{name: "cut cable", begin: failLink(sim.Unplugged)},
		{name: "blocked port", begin: failLink(sim.Blocked)},
		{name: "hang", begin: (*trial).hang},
		{name: "power cut", begin: (*trial).cutPower},
		{name: "cold start", begin: (*trial).coldStart, allNodes: true, severalFaults: true},
		{name: "reboot", begin: (*trial).reboot},
		{name: "runtime stop", begin: stopRuntime(sim.Terminated)},
		{name: "runtime crash", begin: stopRuntime(sim.Killed)},
		{name: "terminated speaker", begin: stopComponent(sim.Speaker, sim.Terminated)},
		{name: "stalled speaker", begin: (*trial).stallSpeaker},
		{name: "deleted speaker", begin: stopComponent(sim.Speaker, sim.Deleted)},
		{name: "all speakers deleted", begin: (*trial).deleteAllSpeakers, allNodes: true},
	}
	for component := sim.IP; component <= sim.Pod; component++ {
		begin := stopComponent(component, sim.Killed)
		if component == sim.IP {
			begin = (*trial).loseIP
		}
		kinds = append(kinds, eventKind{name: "lost " + component.String(), begin: begin})
	}
	return kinds
}

// stopComponent returns an event in which a single component stops.
func stopComponent(component sim.Component, how sim.Ending) func(*trial, model.NodeName, time.Duration) {
	return func(t *trial, node model.NodeName, duration time.Duration) { t.stop(0, node, component, how, duration) }
}

// failLink returns an event that puts a node's port into a state.
func failLink(state sim.Port) func(*trial, model.NodeName, time.Duration) {
	return func(t *trial, node model.NodeName, duration time.Duration) {
		if duration >= liveness.DefaultDeadInterval {
			t.unreachable = append(t.unreachable, node)
		}
		t.during(duration, func(active bool) {
			if active {
				t.SetPort(node, sim.LAN, state)
			} else {
				t.SetPort(node, sim.LAN, sim.Forwarding)
			}
		})
	}
}

// loseIP removes the IP of a node, which silences its speaker like a failed link.
func (t *trial) loseIP(node model.NodeName, duration time.Duration) {
	if duration >= liveness.DefaultDeadInterval {
		t.unreachable = append(t.unreachable, node)
	}
	t.stop(0, node, sim.IP, sim.Killed, duration)
}

// stopRuntime returns an event in which the container runtime ends with its containers, while the kubelet runs on.
func stopRuntime(how sim.Ending) func(*trial, model.NodeName, time.Duration) {
	return func(t *trial, node model.NodeName, duration time.Duration) {
		t.stop(0, node, sim.Runtime, sim.Killed, duration)
		for _, container := range []sim.Component{sim.KubeProxy, sim.Speaker, sim.Pod} {
			t.stop(t.upTo(500*ms), node, container, how, 0)
		}
	}
}

func (t *trial) hang(node model.NodeName, duration time.Duration) {
	if duration > toleratedHang {
		t.unreachable = append(t.unreachable, node)
	}
	t.during(duration, func(active bool) { t.HangNode(node, active) })
}

// pause stops a virtual machine: its port is silent, and its processes stand still.
func (t *trial) pause(node model.NodeName, duration time.Duration) {
	failLink(sim.Blocked)(t, node, duration)
	t.during(duration, func(active bool) { t.HangNode(node, active) })
}

func (t *trial) stallSpeaker(node model.NodeName, duration time.Duration) {
	t.during(duration, func(active bool) { t.PauseSpeaker(node, active) })
}

func (t *trial) deleteAllSpeakers(_ model.NodeName, duration time.Duration) {
	for _, node := range t.Nodes() {
		t.stop(t.upTo(200*ms), node, sim.Speaker, sim.Deleted, t.upTo(duration+1))
	}
}

// cutPower powers a node off for a random part of the duration. One random component stays down for all of it.
func (t *trial) cutPower(node model.NodeName, duration time.Duration) {
	t.stop(0, node, sim.Kernel, sim.Killed, t.upTo(duration+1))
	late := sim.IP + sim.Component(t.rng.IntN(int(sim.Pod)))
	t.stop(0, node, late, sim.Killed, duration)
	t.stuckProxy = t.stuckProxy || late == sim.Rules
}

// coldStart cuts the power of all nodes. One of them needs the whole time to boot.
func (t *trial) coldStart(slow model.NodeName, duration time.Duration) {
	t.cutPower(slow, duration)
	for _, node := range t.allExcept(slow) {
		t.cutPower(node, t.upTo(duration+1))
	}
}

// reboot restarts a node without a drain. Its programs get SIGTERM in any order, and the network stays up for a while.
func (t *trial) reboot(node model.NodeName, duration time.Duration) {
	shutdown := t.upTo(duration + 1)
	for _, component := range []sim.Component{sim.Kubelet, sim.Runtime, sim.KubeProxy, sim.Speaker, sim.Pod} {
		delay := t.upTo(min(shutdown, 2*time.Second) + 1)
		t.stop(delay, node, component, sim.Terminated, shutdown-delay)
	}
	t.stop(shutdown, node, sim.Kernel, sim.Killed, duration-shutdown)
}

// TestKnownEvents checks the model against the figures that MetalLB 0.16.2 has in the lab, and Herald against its own
// goals. The event hits the owner of a Service with externalTrafficPolicy Local, and lasts for 25 s.
func TestKnownEvents(t *testing.T) {
	t.Parallel()
	const duration = 25 * time.Second
	bothPorts := []sim.Component{sim.KubeProxy, sim.Kubelet}
	shutDown := func(t *trial, node model.NodeName, duration time.Duration) {
		for component := sim.Kubelet; component <= sim.Pod; component++ {
			if component != sim.Rules {
				t.stop(0, node, component, sim.Terminated, duration)
			}
		}
	}
	tests := []struct {
		name        string
		begin       func(*trial, model.NodeName, time.Duration)
		closedPorts []sim.Component
		// metalLB is for how long new connections fail with the real MetalLB, and herald is the most for Herald.
		metalLB, herald time.Duration
	}{
		{name: "cut cable", begin: failLink(sim.Unplugged), metalLB: 5000 * ms, herald: 2400 * ms},
		{name: "hang", begin: (*trial).hang, metalLB: 5200 * ms, herald: 4000 * ms},
		{name: "hang, closed ports", begin: (*trial).hang, closedPorts: bothPorts, metalLB: 5200 * ms, herald: 5200 * ms},
		{name: "shutdown", begin: shutDown, metalLB: 0, herald: 0},
		{name: "runtime stop", begin: stopRuntime(sim.Terminated), metalLB: 200 * ms, herald: 400 * ms},
		{name: "lost IP", begin: stopComponent(sim.IP, sim.Killed), metalLB: duration, herald: 5200 * ms},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			trial := newTrial(sim.Config{Seed: 1, Nodes: 3, ClosedPorts: tt.closedPorts}, t.Fatalf)
			owner := trial.local.FirstOwner
			tt.begin(trial, owner, duration)
			trial.Run(duration)
			if got := trial.local.MetalLB().NewClients; (got - tt.metalLB).Abs() > 400*ms {
				t.Errorf("with the model, new connections fail for %v, want about %v", got, tt.metalLB)
			}
			if got := trial.local.Herald().NewClients; got > tt.herald {
				t.Errorf("with Herald, new connections fail for %v, want at most %v", got, tt.herald)
			}
		})
	}
}

// TestGainsOverMetalLB covers the events in which a speaker is down while its node still serves traffic. Clients keep
// their connections with Herald, and lose them with MetalLB.
func TestGainsOverMetalLB(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name        string
		begin       func(*trial, model.NodeName, time.Duration)
		closedPorts []sim.Component
	}{
		{name: "slow image pull", begin: stopComponent(sim.Speaker, sim.Deleted)},
		{"slow image pull, closed ports", stopComponent(sim.Speaker, sim.Deleted),
			[]sim.Component{sim.KubeProxy, sim.Kubelet}},
		{name: "crash loop", begin: stopComponent(sim.Speaker, sim.Killed)},
		{name: "stalled speaker", begin: (*trial).stallSpeaker},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			trial := newTrial(sim.Config{Seed: 1, Nodes: 3, ClosedPorts: tt.closedPorts}, t.Fatalf)
			owner := trial.local.FirstOwner
			const downtime = election.DefaultProxyTimeout * 2 / 3
			tt.begin(trial, owner, downtime)
			trial.Run(downtime + bootTime)
			if got := trial.local.MetalLB(); got.Resets == 0 {
				t.Errorf("the cost with the model is %+v, want resets", got)
			}
			if got := trial.local.Herald(); got.Resets > 0 || got.KnownClients > 0 || got.NewClients > time.Second {
				t.Errorf("the cost with Herald is %+v, want none but a delayed ARP reply", got)
			}
		})
	}
}

// An owner reboots so quickly that it misses no probes, and its kube-proxy then writes no rules. That kube-proxy reports
// that it is healthy, so the node keeps its VIP, but only for the proxy timeout.
func TestKubeProxyWithoutRules(t *testing.T) {
	t.Parallel()
	trial := newTrial(sim.Config{Seed: 1, Nodes: 3}, t.Fatalf)
	owner := trial.cluster.FirstOwner
	trial.stop(0, owner, sim.Kernel, sim.Killed, 0)
	trial.stop(0, owner, sim.Rules, sim.Killed, time.Hour)
	trial.Run(election.DefaultProxyTimeout - time.Second)
	if got := trial.Owner(trial.cluster.VIP); got != owner {
		t.Errorf("%s has taken over early, although port 10256 does not show that %s has no rules", got, owner)
	}
	trial.Run(5 * time.Second)
	trial.wantMovedFrom(trial.cluster.VIP, owner)
}
