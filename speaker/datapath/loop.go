// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/telemetry"
)

// checkInterval is the time between two retries of a write, and the usual time between two scans of conntrack.
const checkInterval = time.Second

// loop is the state of Run: the inputs, and one part for each job.
type loop struct {
	*Reconciler

	inputs    *ruleset.Inputs // nil until SetInputs
	roles     ruleset.Roles   // its Version is 0 until SetAssignments
	dataPlane model.DataPlane
	// planProblem describes a rule that ruleset.Plan had to leave out.
	planProblem string

	support     *support
	kernel      *kernel
	handoff     *handoff
	connections *connectionCounter
	egress      *egressCleaner
}

func newLoop(r *Reconciler) *loop {
	return &loop{
		Reconciler:  r,
		support:     newSupport(&r.cfg),
		kernel:      newKernel(&r.cfg),
		handoff:     newHandoff(&r.cfg),
		connections: newConnectionCounter(),
		egress:      newEgressCleaner(),
	}
}

// Run works until ctx ends. The rules then stay, so that a restart breaks no connection, and expire with their lease.
// It always returns nil.
func (r *Reconciler) Run(ctx context.Context) error {
	l := newLoop(r)
	checks := time.Tick(checkInterval)
	for ctx.Err() == nil {
		if l.handleEvent(ctx, checks) {
			l.reconcile()
		}
		l.egress.clean(l.inputs, &l.kernel.desired, l.upInterfaces)
		l.publish()
	}
	l.shutdown()
	return nil
}

// handleEvent waits for one event, and reports whether the rules must be reconciled.
func (l *loop) handleEvent(ctx context.Context, checks <-chan time.Time) bool {
	select {
	case <-ctx.Done():
		return false
	case l.inputs = <-l.newInputs:
	case l.dataPlane = <-l.newDataPlane:
	case l.roles = <-l.newRoles:
	case network := <-l.newNetwork:
		l.handoff.setNetwork(ruleset.NewNetwork(network))
	case <-l.handoff.timer.C:
	case <-l.handoff.probeTimer.C:
		return l.handoff.probePaths(l.kernel.tables)
	case <-l.support.retry:
		l.support.probe()
	case <-l.cfg.InterfacesChanged:
		l.kernel.interfacesChanged()
	case <-l.cfg.RulesChanged:
		l.kernel.inspect()
		return l.kernel.rewrite
	case <-checks:
		l.countConnections()
		l.kernel.tick()
		return l.kernel.rewrite
	case result := <-l.connections.scanner.results:
		return l.finishCount(result)
	case result := <-l.egress.scanner.results:
		l.egress.finish(result)
		return false
	}
	return true
}

// shutdown applies the roles of the last switchover, and waits for running scans.
func (l *loop) shutdown() {
	select {
	case l.roles = <-l.newRoles:
		l.reconcile()
	default:
	}
	l.connections.scanner.wait()
	l.egress.scanner.wait()
}

// reconcile computes the desired rules, and passes them to the kernel and to the parts that depend on them. Their main
// input is this node's role for each VIP: whether it is the owner, and its place in the handoff chain, the nodes that
// may have connections to the VIP.
func (l *loop) reconcile() {
	if l.inputs == nil || l.roles.Version == 0 {
		return
	}
	in := l.completeInputs()
	roles, known := l.handoff.step(in, l.roles.List)
	l.kernel.limits.ObserveHandoffChains(time.Now(), &l.handoff.ready)
	if !known {
		l.countConnections() // the handoff chains may be waiting for the first count
		return
	}
	if l.serves() {
		l.connections.idle = false
	}
	interfaces := l.upInterfaces()
	desired, problem := ruleset.Plan(in, roles, interfaces)
	l.planProblem = problem
	l.support.report(interfaces)
	l.egress.observe(&l.kernel.desired, &desired, l.kernel.lacksRules())
	l.kernel.set(desired)
	// Report the version even if the write failed, so that takeovers stop waiting for it.
	l.applied.Put(l.roles.Version)
	l.extension.Put(l.handoff.publish(in, roles, l.kernel.tablesErr == nil))
	if !slices.Equal(in.Unreachable, l.handoff.prober.Unreachable()) {
		l.reconcile() // the rules still skip a node that has just returned
	}
}

// completeInputs returns a copy of the inputs with the fields that describe this node.
func (l *loop) completeInputs() *ruleset.Inputs {
	in := *l.inputs
	in.DataPlane = cmp.Or(l.dataPlane, model.DataPlaneUnknown)
	in.Unsupported = l.support.missing
	in.ConnectionHandoff = l.cfg.ConnectionHandoffTimeout > 0
	in.LoopGuard = l.cfg.LoopGuard
	in.Unreachable = l.handoff.prober.Unreachable()
	return &in
}

// serves reports whether the node owns a VIP in L2 mode, or may have connections to one that is advertised over BGP.
func (l *loop) serves() bool {
	isOwner := func(role ruleset.Role) bool { return role.Owner }
	return l.handoff.ready.Active || slices.ContainsFunc(l.roles.List, isOwner)
}

// countConnections starts a count of the connections to this node's former L2 VIPs and to the BGP VIPs that the handoff
// tracker watches, if one is due.
func (l *loop) countConnections() {
	watched := l.handoff.ready.Watched
	tooEarly := l.kernel.written.IsZero() && len(watched) == 0
	if tooEarly || !l.connections.scanner.due() {
		return
	}
	census := ruleset.NewCensus(l.cfg.Node, l.completeInputs(), l.roles.List)
	census.Watch(watched)
	l.connections.start(census, l.roles.Version)
}

// finishCount processes a finished conntrack scan, and reports whether the handoff chains may have changed.
func (l *loop) finishCount(result scanResult) bool {
	census := l.connections.census
	l.connections.finish(result, l.serves(), l.roles.Version)
	// No rules are written until the first count is in, so use that count even if the scan failed.
	usable := result.err == nil || l.kernel.written.IsZero()
	if len(census.Watched) == 0 || !usable {
		return false
	}
	l.handoff.tracker.SetConnections(result.began, census.Watched)
	return true
}

func (l *loop) upInterfaces() (up []ruleset.HostNIC) {
	for _, iface := range l.cfg.Interfaces() {
		if iface.Up {
			up = append(up, ruleset.HostNIC{
				Name:         iface.Name,
				Index:        iface.Index,
				Addrs:        iface.Addrs,
				DefaultRoute: iface.DefaultRoute,
			})
		}
	}
	return up
}

// publish updates Status and View.
func (l *loop) publish() {
	status := v1beta1.RulesStatus{
		Problem:     l.planProblem,
		Connections: l.connections.handedOff,
		Idle:        l.connections.idle,
		Egress:      l.egress.verified,
		Unsupported: l.support.reported,
	}
	l.kernel.addStatus(&status)
	l.handoff.addStatus(&status)
	scanErr := cmp.Or(l.connections.scanner.err, l.egress.scanner.err)
	if err := errors.Join(l.kernel.writeErr, scanErr); err != nil {
		status.Problem = err.Error()
	}
	l.mu.Lock()
	before := l.status
	l.status = status
	l.view = View{Desired: l.kernel.desired, HandoffChains: l.handoff.ready.Chains}
	l.mu.Unlock()
	l.logProblems(&status, &before)
	if !reflect.DeepEqual(status, before) {
		l.cfg.Changed()
	}
}

// logProblems logs the problems in a status that the one before it did not have.
func (l *loop) logProblems(status, before *v1beta1.RulesStatus) {
	if status.Problem != "" && status.Problem != before.Problem {
		l.cfg.Logger.Error("some rules are not working", telemetry.KeyError, status.Problem)
	}
	for _, problem := range status.Firewall {
		if problem != status.Problem && !slices.Contains(before.Firewall, problem) {
			l.cfg.Logger.Warn("a firewall is interfering with the rules", telemetry.KeyError, problem)
		}
	}
	for _, limit := range status.Limits {
		if !slices.Contains(before.Limits, limit) {
			l.cfg.Logger.Warn("connection handoff reached a limit", telemetry.KeyError, limit.Problem)
		}
	}
}
