// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/driver/tickle"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// checkInterval is the time between two retries of a write, and the usual time between two scans of conntrack.
	checkInterval = time.Second
	// scanPauseFactor bounds the CPU that scans of conntrack take: the pause after one is so many times its duration.
	scanPauseFactor = 20
	// cleanupPauseFactor is the same between two scans that delete stale flows. It is small because the rules drop
	// those flows until then.
	cleanupPauseFactor = 2
	// countInterval is the shortest time between two changes of the number of connections in the status, unless it
	// changes from or to 0.
	countInterval = 10 * time.Second
	// restoreBurst is how often removed rules are restored at once. After that it is once a second, so that a fight
	// with another program costs little.
	restoreBurst = 10
	// fightReportTime is how long the status tells of such a fight after the last restore that had to wait.
	fightReportTime = time.Minute
)

// firstProbeDelay is how long after the start the missing features of the kernel are tried again. It doubles each time.
const firstProbeDelay = 2 * time.Second

// loop is the state of Run.
type loop struct {
	*Reconciler
	inputs *ruleset.Inputs // nil until SetInputs
	roles  ruleset.Roles   // its Version is 0 until SetRoles

	dataPlane model.DataPlane // empty until SetDataPlane

	// unsupported is what the kernel lacks. reportedUnsupported is the part of it that mattered at the last reconcile.
	unsupported         []ruleset.Unsupported
	reportedUnsupported []v1beta1.UnsupportedFeature

	chains *chains
	limits ruleset.Limits

	resets      *connreset.Tracker
	resetPolicy ruleset.ResetPolicy
	tickling    []netip.Addr // see ruleset.Inputs

	desired     ruleset.Desired
	planProblem string    // a rule that ruleset.Plan had to leave out
	written     time.Time // of the last attempt to write the rules; zero before the first one
	writeErr    error     // of that attempt: tablesErr, or that of the policy routes
	tablesErr   error
	tables      nft.Written

	// tunnelIndex is the kernel's index of the tunnel's device, or 0 if there is none. tunnelErr is the error of the
	// last attempt to set it up. The other rules work without it, so only the next write tries again.
	tunnelIndex int
	tunnelErr   error

	// damaged means that another program has removed rules, and they are not restored yet.
	damaged bool
	// restores limits how often that is done, and lastThrottled is when it last made a restore wait.
	restores      pace.TokenBucket
	lastThrottled time.Time
	firewall      ruleset.Firewall

	// staleFlows means that conntrack may have flows whose source IP contradicts the egress rules.
	staleFlows bool
	// egressVIPs are the VIPs that have had an egress rule since all stale flows were last deleted.
	egressVIPs []netip.Addr
	// egress are the Services whose rules the kernel had when that was done.
	egress []v1beta1.EgressStatus

	scans       chan scan // receives the result of the running scan
	scanning    bool
	nextScan    time.Time // no scan begins before then, except to delete stale flows
	nextCleanup time.Time // the same for a scan that deletes stale flows
	scanErr     error     // of the last scan

	// draining is the number of connections in the status, as of drainingUpdated.
	draining        int32
	drainingUpdated time.Time
	// idle means that the node owns no VIP, announces none with BGP, and has no connections to drain.
	idle bool
}

// scan is one pass over the connections in conntrack.
type scan struct {
	census       *ruleset.Census
	rolesVersion uint64         // of the roles for which the census was made
	cleanup      *egressCleanup // nil if no flow can be stale
	began        time.Time
	duration     time.Duration
	err          error
}

// egressCleanup is the part of a scan that deletes stale flows.
type egressCleanup struct {
	stale *ruleset.StaleFlows
	// services are those for which the rules translate.
	services []ruleset.EgressService
	// complete means that all stale flows are deleted.
	complete bool
}

// Run works until ctx ends. The rules then stay, so that a restart breaks no connection, and expire with their lease.
// It always returns nil.
func (r *Reconciler) Run(ctx context.Context) error {
	l := &loop{
		Reconciler:  r,
		unsupported: r.cfg.Probe(nil),
		chains:      newChains(&r.cfg),
		resets:      connreset.NewTracker(r.cfg.Node, ruleset.ReportRetention),
		scans:       make(chan scan, 1),
		restores:    pace.TokenBucket{Rate: 1, Size: restoreBurst},
	}
	checks := time.NewTicker(checkInterval)
	defer checks.Stop()
	resetTicker := time.NewTicker(ruleset.ResetInterval)
	defer resetTicker.Stop()
	probeDelay := firstProbeDelay
	probes := time.NewTimer(probeDelay)
	defer probes.Stop()
	for {
		resetTicks := resetTicker.C
		if l.resets.Idle() {
			resetTicks = nil
		}
		select {
		case <-ctx.Done():
			l.shutdown()
			return nil
		case inputs := <-r.newInputs:
			l.setInputs(*inputs)
		case dataPlane := <-r.newDataPlane:
			l.setDataPlane(dataPlane)
		case roles := <-r.newRoles:
			l.setRoles(roles)
		case network := <-r.newNetwork:
			l.setNetwork(network)
		case <-l.chains.timer.C:
			l.reconcile(false)
		case <-l.chains.probeTimer.C:
			l.probePaths()
		case <-r.cfg.InterfacesChanged:
			l.onInterfacesChanged()
		case <-r.cfg.RulesChanged:
			l.checkKernel()
		case <-checks.C:
			l.rewriteIfDue()
			l.startScan()
		case <-probes.C:
			l.probeAgain()
			probeDelay *= 2
			probes.Reset(probeDelay)
		case s := <-l.scans:
			l.finishScan(s)
		case report := <-r.reports:
			l.resets.Receive(time.Now(), report)
		case <-resetTicks:
			l.resetConnections()
		}
		if l.staleFlows && l.scanErr == nil {
			l.startScan() // Pods wait for it
		}
		l.publish()
	}
}

// probeAgain tries the features again if the kernel has lacked some. Where containers cannot make it load modules,
// another program may have loaded them since.
func (l *loop) probeAgain() {
	if len(l.unsupported) == 0 {
		return
	}
	l.unsupported = l.cfg.Probe(l.unsupported)
	if l.inputs != nil {
		l.setInputs(*l.inputs)
	}
}

func (l *loop) setDataPlane(dataPlane model.DataPlane) {
	l.dataPlane = dataPlane
	if l.inputs != nil {
		l.setInputs(*l.inputs)
	}
}

func (l *loop) setInputs(inputs ruleset.Inputs) {
	inputs.Unsupported = l.unsupported
	inputs.DataPlane = cmp.Or(l.dataPlane, model.DataPlaneUnknown)
	l.inputs = &inputs
	l.reconcile(false)
}

func (l *loop) setRoles(roles ruleset.Roles) {
	l.roles = roles
	if slices.ContainsFunc(roles.List, func(role ruleset.Role) bool { return role.Owner }) {
		l.idle = false
	}
	l.reconcile(false)
}

// onInterfacesChanged follows the interfaces. One that was down has lost its routes.
func (l *loop) onInterfacesChanged() {
	l.reconcile(len(l.desired.Gateways) > 0)
	if l.desired.Tunnel.Needed() {
		l.checkKernel()
	}
}

// shutdown applies the roles of the last handover, and waits for a running scan.
func (l *loop) shutdown() {
	select {
	case l.roles = <-l.newRoles:
		l.reconcile(false)
	default:
	}
	if l.scanning {
		<-l.scans
	}
}

// checkKernel restores the rules if another program has removed any.
func (l *loop) checkKernel() {
	if l.written.IsZero() {
		return // the rules of the previous process stay until the first write
	}
	if l.writeErr != nil || l.damaged {
		return // rewriteIfDue takes care
	}
	tunnelDamaged := l.tunnelErr == nil && !l.cfg.Tunnel.Intact(&l.desired.Tunnel, l.tunnelIndex)
	if tunnelDamaged || !l.tables.Intact() || !netlink.HasPolicyRoutes(l.desired.Gateways) {
		l.damaged = true
		l.restore()
	}
}

// restore writes damaged rules again, unless that has happened too often.
func (l *loop) restore() {
	if !l.restores.Take(time.Now(), 1) {
		l.lastThrottled = time.Now()
		return
	}
	if !l.inFight() {
		l.cfg.Logger.Info("restoring rules that another program has removed")
	}
	l.reconcile(true)
}

// inFight reports whether another program has lately removed the rules faster than they are restored.
func (l *loop) inFight() bool { return time.Since(l.lastThrottled) < fightReportTime }

// rewriteIfDue writes unchanged rules again: after damage, after an error, or to renew their lease.
func (l *loop) rewriteIfDue() {
	needsRenewal := l.tables.Tables() > 0 || l.tunnelErr != nil
	switch {
	case l.damaged:
		l.restore()
	case l.writeErr != nil:
		l.reconcile(true)
	case needsRenewal && nft.LeaseAge(l.written) >= renewInterval:
		// Each write clears the counters. Other writes do not read them first, because a handover may be waiting.
		l.firewall.Observe(l.tables.Counts())
		l.reconcile(true)
	}
}

// reconcile computes the desired rules, and writes them if they have changed or force is set.
func (l *loop) reconcile(force bool) {
	if l.inputs == nil || l.roles.Version == 0 {
		return
	}
	if !l.stepChains() {
		l.startScan() // the chains may wait for it
		return
	}
	before := l.desired
	interfaces := l.upInterfaces()
	l.inputs.Draining = l.cfg.DrainTimeout > 0
	l.inputs.Unreachable = l.chains.prober.Unreachable()
	l.inputs.Tickling = l.tickling
	roles := ruleset.WithChains(l.roles.List, l.chains.ready.Chains, l.chains.network)
	l.desired, l.planProblem = ruleset.Plan(l.inputs, roles, interfaces)
	l.reportUnsupported(interfaces)
	// While the kernel lacked the rules, flows may have begun with any source IP.
	expired := nft.LeaseAge(l.written) >= l.cfg.Lease
	wasMissing := l.damaged || l.writeErr != nil || expired
	if force || l.written.IsZero() || !reflect.DeepEqual(before, l.desired) {
		l.write()
	}
	mayHaveLeaked := wasMissing && len(l.desired.Egress) > 0
	routingChanged := len(l.desired.Egress) > 0 && !reflect.DeepEqual(before.Gateways, l.desired.Gateways)
	if mayHaveLeaked || routingChanged || !reflect.DeepEqual(before.Egress, l.desired.Egress) {
		l.staleFlows = true
	}
	l.rememberEgressVIPs()
	l.resetPolicy = ruleset.NewResetPolicy(l.cfg.Node, l.inputs, l.roles.List)
	l.applied.Put(l.roles.Version)
	l.publishChains(roles)
}

// reportUnsupported updates reportedUnsupported, and logs what is new in it.
func (l *loop) reportUnsupported(interfaces []ruleset.Interface) {
	before := l.reportedUnsupported
	l.reportedUnsupported = nil
	for _, u := range l.unsupported {
		if !u.Matters(interfaces) {
			continue
		}
		report := v1beta1.UnsupportedFeature{Feature: string(u.Feature), Problem: u.Problem()}
		l.reportedUnsupported = append(l.reportedUnsupported, report)
		if !slices.Contains(before, report) {
			l.cfg.Logger.Warn("the kernel lacks a feature", telemetry.KeyError, report.Problem)
		}
	}
}

// rememberEgressVIPs adds the VIPs of the desired rules to egressVIPs.
func (l *loop) rememberEgressVIPs() {
	for _, e := range l.desired.Egress {
		if !slices.Contains(l.egressVIPs, e.VIP) {
			l.egressVIPs = append(l.egressVIPs, e.VIP)
		}
	}
}

func (l *loop) upInterfaces() (up []ruleset.Interface) {
	for _, iface := range l.cfg.Interfaces() {
		if iface.Up {
			up = append(up, ruleset.Interface{
				Name:         iface.Name,
				Index:        iface.Index,
				Addrs:        iface.Addrs,
				DefaultRoute: iface.DefaultRoute,
			})
		}
	}
	return up
}

// write gives the kernel the policy routes and the tunnel, and then the rules that send packets there.
func (l *loop) write() {
	l.limits.ObserveDrops(time.Now(), l.tables.OverRate())
	routesErr := netlink.SetPolicyRoutes(l.desired.Gateways)
	tunnelIndex, tunnelErr := l.cfg.Tunnel.Set(&l.desired.Tunnel)
	tables, tablesErr := l.tables.Update(&l.desired, nft.Settings{
		Lease:       l.cfg.Lease,
		ForwardRate: l.cfg.ForwardRate,
		TunnelPort:  l.cfg.Tunnel.Local.Port(),
		TunnelIndex: tunnelIndex,
		ProbeToken:  l.cfg.Tunnel.ProbeToken(),
	})
	l.tables = tables
	l.tunnelIndex = tunnelIndex
	l.tunnelErr = tunnelErr
	l.tablesErr = tablesErr
	l.writeErr = cmp.Or(tablesErr, routesErr)
	l.written = time.Now()
	l.damaged = false
	if tables.Tables() == 0 {
		l.firewall = ruleset.Firewall{}
	}
}

// scanIsDue reports whether the pause after the last scan is over.
func (l *loop) scanIsDue(now time.Time) bool {
	if l.staleFlows && l.scanErr == nil {
		return !now.Before(l.nextCleanup)
	}
	return !now.Before(l.nextScan)
}

// startScan starts a scan of conntrack, if one is due. It runs in a goroutine of its own: it takes long on a busy
// node, and a handover must not wait for it.
func (l *loop) startScan() {
	watched := l.chains.ready.Watched
	tooEarly := l.written.IsZero() && len(watched) == 0
	if tooEarly || l.scanning || !l.scanIsDue(time.Now()) {
		return
	}
	s := scan{census: ruleset.NewCensus(l.cfg.Node, l.inputs, l.roles.List), rolesVersion: l.roles.Version}
	s.began = time.Now()
	s.census.Watch(watched)
	if l.staleFlows {
		l.staleFlows = false
		s.cleanup = &egressCleanup{
			stale:    ruleset.NewStaleFlows(l.inputs, l.desired.Egress, l.egressVIPs),
			services: l.desired.EgressServices(l.upInterfaces()),
		}
	}
	if !s.census.Needed() && s.cleanup == nil {
		l.finishScan(s)
		return
	}
	l.scanning = true
	go func() {
		s.run()
		l.scans <- s
	}()
}

// run deletes the stale flows from conntrack, and gives all connections to the census.
func (s *scan) run() {
	var deleteErr, listErr error
	if s.cleanup != nil {
		s.cleanup.complete, deleteErr = netlink.DeleteFlows(s.cleanup.stale.Has)
	}
	if s.census.Needed() {
		listErr = netlink.VisitConnections(s.census.Add, s.census.IsDraining)
	}
	s.err = cmp.Or(listErr, deleteErr)
	s.duration = time.Since(s.began)
}

// finishScan takes the result of a scan.
func (l *loop) finishScan(s scan) {
	l.scanning = false
	l.scanErr = s.err
	l.nextScan = time.Now().Add(scanPauseFactor * s.duration)
	if s.cleanup != nil {
		l.nextCleanup = time.Now().Add(cleanupPauseFactor * s.duration)
		l.finishCleanup(s.cleanup)
	}
	census := s.census
	if census.Reports() {
		l.resets.SetLocal(census.Reportable)
	}
	// If conntrack cannot be listed, the first count must still end the wait for it.
	if len(census.Watched) > 0 && (s.err == nil || l.written.IsZero()) {
		l.chains.tracker.SetConnections(s.began, census.Watched)
		l.reconcile(false)
	}
	drained := census.Draining == 0
	wasDrained := l.draining == 0
	if drained != wasDrained || time.Since(l.drainingUpdated) >= countInterval {
		l.draining = int32(census.Draining)
		l.drainingUpdated = time.Now()
	}
	// A scan for outdated roles can end the idle state, but not begin it.
	serves := census.Owner || l.chains.ready.Active
	if s.err != nil || !drained || serves {
		l.idle = false
	} else if s.rolesVersion == l.roles.Version {
		l.idle = true
	}
}

// finishCleanup takes the result of deleting stale flows.
func (l *loop) finishCleanup(c *egressCleanup) {
	if !c.complete {
		l.staleFlows = true
		return
	}
	l.egress = nil
	for _, e := range c.services {
		l.egress = append(l.egress, v1beta1.EgressStatus{Service: e.Service.String(), Problem: e.Problem})
	}
	if !l.staleFlows { // otherwise the rules have changed during the scan
		l.egressVIPs = nil
		l.rememberEgressVIPs()
	}
}

// resetConnections sends the reports and the tickle ACKs that are due.
func (l *loop) resetConnections() {
	for _, envelope := range l.resets.NextReports(l.resetPolicy.Backups, ruleset.ReportsPerStep) {
		l.cfg.Send(envelope.To, &envelope.Report)
	}
	stale := l.resets.Step(time.Now(), l.resetPolicy.Action)
	if tickling := l.resets.Tickling(); !slices.Equal(tickling, l.tickling) {
		l.tickling = tickling
		l.reconcile(false)
	}
	if err := tickle.Send(stale); err != nil {
		l.cfg.Logger.Warn("clients may wait for a node that is gone", telemetry.KeyError, err)
	}
}

// publish updates Status and View.
func (l *loop) publish() {
	status := v1beta1.RulesStatus{Problem: l.planProblem, Connections: l.draining, Idle: l.idle, Egress: l.egress}
	status.Unsupported = l.reportedUnsupported
	status.Firewall = l.firewall.Problems()
	if problem := l.chains.prober.Problem(); problem != "" {
		status.Firewall = append(status.Firewall, problem)
		status.DrainingBlocked = true
	}
	status.LongestChain = int32(l.chains.ready.Longest)
	status.Tunnel = l.tunnelIndex != 0
	for _, met := range l.limits.Met(time.Now()) {
		status.Limits = append(status.Limits, v1beta1.DrainingLimit{Limit: string(met.Limit), Problem: met.Problem})
	}
	if l.inFight() {
		status.Problem = "another program keeps removing Herald's rules: let it spare the nftables table " +
			"herald-speaker, and the routing rules with the priorities 32000 to 32002"
		status.Firewall = append(status.Firewall, status.Problem)
	}
	if err := errors.Join(l.writeErr, l.tunnelErr, l.scanErr); err != nil {
		status.Problem = err.Error()
	}
	l.mu.Lock()
	before := l.status
	l.status = status
	l.view = View{Desired: l.desired, Chains: l.chains.ready.Chains, Standby: l.resets.Standby()}
	l.mu.Unlock()
	l.logProblems(&status, &before)
	if !reflect.DeepEqual(status, before) {
		l.cfg.Changed()
	}
}

// logProblems logs the problems in a status that the one before it did not have.
func (l *loop) logProblems(status, before *v1beta1.RulesStatus) {
	if status.Problem != "" && status.Problem != before.Problem {
		l.cfg.Logger.Error("not all rules work", telemetry.KeyError, status.Problem)
	}
	for _, problem := range status.Firewall {
		if problem != status.Problem && !slices.Contains(before.Firewall, problem) {
			l.cfg.Logger.Warn("a firewall defeats the rules", telemetry.KeyError, problem)
		}
	}
	for _, limit := range status.Limits {
		if !slices.Contains(before.Limits, limit) {
			l.cfg.Logger.Warn("connection draining has met a limit", telemetry.KeyError, limit.Problem)
		}
	}
}
