// SPDX-License-Identifier: Apache-2.0

// Package migrate replaces MetalLB with Herald. A migration is a list of steps, which Describe prints and
// Cluster.Run performs.
//
// MetalLB.Plan plans the migration from MetalLB. The order of the steps keeps the VIPs reachable:
//
//	step          MetalLB           Herald
//	controller    stops             -                    no IPs are assigned for a moment
//	definitions   -                 replaces the CRDs
//	side by side  speakers go on    starts on other ports, and also answers ARP and NDP, on the same nodes.
//	                                It leaves the BGP sessions to MetalLB, and retries twice a second
//	takeover      speakers stop     has the BGP sessions half a second later
//	ports         -                 restarts on the usual ports, one node after the other
//	check         -                 passes the heraldctl status checks
//	finish        is deleted
//
// Preflight checks look for anything that would make a step fail, before the first one runs. They cannot foresee every
// cluster, so MetalLB.Run rolls back if the takeover costs a VIP its announcement.
//
// The state of the cluster determines which steps are done. So an interrupted migration resumes where it was, and can
// be rolled back from anywhere before the last step. Every action is idempotent, so a step that may have been
// interrupted runs again, in either direction. One exception: while a speaker of Herald is not ready, a rollback may
// skip the wait for a rollout.
package migrate

import (
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/status"
)

const (
	// labelStopped is a label that no node has. A DaemonSet that selects it has no Pods, and is easy to start again.
	labelStopped = "heraldlb.io/stopped-by-migration"
	// annotationDeleting is set on one of MetalLB's workloads by the last step, before that deletes anything.
	annotationDeleting = "heraldlb.io/deleted-by-migration"
	// sideBySidePort is the gossip port of Herald's speakers while MetalLB's are running.
	sideBySidePort = 7956
)

// sideBySideValues returns the chart values with which Herald can run on the same nodes as MetalLB. It uses other
// ports, and takes the BGP sessions as soon as MetalLB has closed them. It sends ARP and NDP probes for the VIPs often,
// so that even if one of its speakers starts late, it knows on which node MetalLB answers.
func sideBySideValues() []string {
	return []string{
		"prometheus.metricsPort=9130",
		"speaker.healthProbePort=17482",
		fmt.Sprintf("speaker.memberlist.mlBindPort=%d", sideBySidePort),
		"speaker.bgpConflictHoldDown=0s",
		"speaker.l2ProbeMaxBackoff=2s",
	}
}

// rollbackValues returns the chart values that let MetalLB start again alongside Herald. They also disable BFD, because
// MetalLB's FRR does not start while Herald uses it.
func rollbackValues() []string {
	return append(sideBySideValues(), "speaker.noBFD=true")
}

// allSteps returns the steps of the migration from MetalLB in order, including those that are done. hasBackup means
// that a valid file with this cluster's MetalLB CRDs exists. A rollback undoes the steps that have done or needsUndo
// set, and the preflight checks send each step's rehearse actions as dry runs.
func allSteps(f Found, o Options, hasBackup bool) []Step {
	r := newRelease(f, o)
	steps := []Step{saveDefinitions(f, r, hasBackup), stopController(f), replaceDefinitions(f, r, hasBackup)}
	if f.controllerOnly() {
		steps = append(steps, startController(f, r))
	} else {
		steps = append(steps, startSideBySide(f, r), stopSpeakers(f, r), restartOnDefaultPorts(f, r))
	}
	tookOver := steps[len(steps)-1].done
	steps = append(steps, checkHerald(r, tookOver))
	for i := range steps {
		steps[i].done = steps[i].done || f.Deleting
	}
	if o.Goal == Finish {
		steps = append(steps, deleteMetalLB(f))
	}
	for i := range steps {
		steps[i].number = i + 1
	}
	return steps
}

func saveDefinitions(f Found, r release, hasBackup bool) Step {
	return Step{
		Title: "Validate the chart, and save MetalLB's CRDs for a rollback",
		// While MetalLB is running, an earlier backup is refreshed: MetalLB may have been upgraded since.
		done: f.HasHeraldCRDs || (hasBackup && f.Controller.Stopped),
		do: []action{
			r.validate(sideBySideValues()...),
			saveCRDs(f, r.options.Saved),
			saveConfiguration(f, r.options.Saved),
		},
	}
}

func stopController(f Found) Step {
	if !f.Controller.exists() {
		return Step{done: true}
	}
	s := Step{
		Title:     "Stop MetalLB's controller. Existing Services keep their IPs, and new ones stay pending",
		done:      f.Controller.Stopped,
		needsUndo: f.webhooksRelaxed,
		undo:      []action{scale(f.Controller.ref, 1), awaitRollout(f.Controller.ref)},
	}
	for _, webhooks := range f.webhooks {
		s.do = append(s.do, relaxWebhooks(webhooks))
		s.undo = append(s.undo, restoreWebhooks(webhooks))
	}
	s.do = append(s.do, scale(f.Controller.ref, 0))
	s.rehearse = s.do
	return s
}

func replaceDefinitions(f Found, r release, hasBackup bool) Step {
	s := Step{
		Title: "Replace the CRDs. Pools, peers and advertisements stay as they are",
		// An earlier run may have stopped between two CRDs. Once Herald is installed, all are replaced.
		done:      f.HasHeraldCRDs && f.Herald.exists(),
		needsUndo: f.HasHeraldCRDs || (hasBackup && f.Controller.Stopped),
		do:        []action{installCRDs(r), installGuard(f)},
		undo:      append(removeGuard(), restoreCRDs(f, r.options.Saved)),
	}
	if !f.Herald.exists() {
		s.do = append(s.do, forgetEarlierHerald(f.LBClass))
	}
	return s
}

// startController is the whole takeover if there are no speakers.
func startController(f Found, r release) Step {
	return Step{
		Title:     "Start Herald's controller",
		done:      f.heraldDeployed(),
		needsUndo: f.Herald.exists() || f.HasHeraldCRDs,
		do:        []action{r.upgrade(resetValues), r.awaitController()},
		undo:      r.uninstall(),
	}
}

func startSideBySide(f Found, r release) Step {
	s := Step{
		Title:     "Start Herald alongside MetalLB's speakers, on different ports",
		done:      f.heraldDeployed() || f.heraldOnDefaultPorts(),
		needsUndo: f.Herald.exists() || f.HasHeraldCRDs,
		do:        r.deploy(resetValues, sideBySideValues()...),
		undo:      r.uninstall(),
	}
	for _, w := range []Workload{f.Speaker, f.FRR} {
		if r.options.Force && w.Stopped { // undoing stopSpeakers has waited for only one Pod
			s.undo = append(s.undo, awaitRollout(w.ref))
		}
	}
	switch {
	case f.BGP == "frr": // FRR is a sidecar of the speakers
		s.undo = append(s.undo, reconnectFRR(f.Speaker))
	case f.FRR.exists():
		s.undo = append(s.undo, reconnectFRR(f.FRR))
	}
	return s
}

// stopSpeakers is the takeover. It also stops frr-k8s or, if that has other users, removes MetalLB's peers from it.
func stopSpeakers(f Found, r release) Step {
	if !f.Speaker.exists() {
		return Step{done: true}
	}
	title := "Stop MetalLB's speakers"
	daemonSets := f.stoppedByTakeover()
	var removePeers []action
	if f.FRR.exists() && len(f.OtherFRR) == 0 {
		title += ", and frr-k8s, which holds their BGP sessions"
	} else if f.FRR.exists() {
		title += ", and remove their peers from frr-k8s, but not its other peers"
		for _, name := range f.MetalLBFRR {
			removePeers = append(removePeers, remove(ref{kindFRRConfiguration, f.FRR.namespace, name}))
		}
	}
	var stop, awaitStop, start, awaitStart []action
	for _, w := range daemonSets {
		stop = append(stop, stopDaemonSet(w.ref))
		awaitStop = append(awaitStop, awaitNoPods(w.ref))
		start = append(start, startDaemonSet(w.ref))
		if r.options.Force { // if Herald's rollout is stalled, its old speakers hold the ports on the other nodes
			awaitStart = append(awaitStart, awaitFirstPod(w.ref))
		} else {
			awaitStart = append(awaitStart, awaitRollout(w.ref))
		}
	}
	check := &announcementCheck{found: f}
	checkReadiness := []action{
		r.awaitController(), // the previous step counts as done as soon as the speakers are ready
		checkSpeakerNodes(f.Speaker),
		// This takes at least 3 s, in which Herald also detects which nodes announce the VIPs. Its BGP sessions are
		// expected to be down, so the other problems are not worth showing.
		quietly(r.awaitHealthy("Herald's speakers reach each other, and have the BGP passwords", blocksTakeover)),
		{description: "record which VIPs MetalLB announces", run: check.record},
	}
	awaitVIPs := action{
		description: fmt.Sprintf("wait up to %s until Herald announces those VIPs", announceTimeout),
		run:         check.await,
	}
	if r.options.RollbackOnFailure {
		awaitVIPs.description += ", and roll back automatically if it does not"
	}
	isRunning := func(w Workload) bool { return !w.Stopped || w.HasPods }
	return Step{
		Title: title + ". Herald takes over",
		done:  !slices.ContainsFunc(daemonSets, isRunning) && len(removePeers) == 0,
		// Herald.Ready makes a rollback wait for MetalLB's speakers before it removes a Herald that works.
		needsUndo: f.Speaker.Stopped || f.FRR.Stopped || f.Herald.Ready,
		// MetalLB's Pods must be gone. A speaker would recreate its FRRConfiguration, and after the next step Herald
		// would mistake a remaining BGP session for the CNI's, and back off for minutes.
		do:       slices.Concat(checkReadiness, stop, awaitStop, removePeers, []action{awaitVIPs}),
		rehearse: slices.Concat(stop, removePeers),
		undo:     slices.Concat(start, awaitStart),
	}
}

// blocksTakeover selects the problems that already show while MetalLB's speakers are running.
func blocksTakeover(p status.Finding) bool {
	return status.OfComponents(p) || p.Reason == reason.UnusableSecret
}

func restartOnDefaultPorts(f Found, r release) Step {
	// MetalLB's FRR does not start while Herald uses BFD. So this step is undone even if only the takeover is done.
	blocksFRR := f.Herald.exists() && f.Speaker.Stopped && f.BGP != "native"
	undo := r.deploy(reuseValues, rollbackValues()...)
	if r.options.Force { // a Herald that keeps crashing never completes its rollout
		undo = []action{r.upgrade(reuseValues, rollbackValues()...)}
	}
	return Step{
		Title:     "Restart Herald on the default ports, one node at a time",
		done:      f.heraldDeployed() && f.heraldOnDefaultPorts(),
		needsUndo: f.heraldOnDefaultPorts() || blocksFRR,
		do:        r.deploy(resetValues),
		undo:      undo,
	}
}

// checkHerald is the final check. MetalLB does not publish which of its sessions were up, so a session that is down
// fails a takeover only by leaving a Service unannounced. It does prevent --finish, unless that is forced.
func checkHerald(r release, tookOver bool) Step {
	finish := r.options.Goal == Finish
	goal := "heraldctl status reports no problems with Herald's Pods or the Services"
	if finish {
		goal += ", and all BGP sessions are up"
	}
	scope := func(p status.Finding) bool {
		return status.OfComponents(p) || status.OfServices(p) || (finish && status.OfSessions(p))
	}
	return Step{
		Title: "Check that Herald works",
		// Before the takeover is complete, --force is meant for the preflight checks.
		done: finish && r.options.Force && tookOver,
		do:   []action{r.awaitController(), r.awaitHealthy(goal, scope)},
	}
}

const titleDeleteMetalLB = "Delete what is left of MetalLB. This cannot be rolled back"

func deleteMetalLB(f Found) Step {
	s := Step{Title: titleDeleteMetalLB}
	// One of MetalLB's workloads is deleted last, because find needs it to locate the rest after an interruption.
	last := f.Controller.ref
	if f.Speaker.exists() {
		last = f.Speaker.ref
	}
	s.do = append(s.do, annotate(last, annotationDeleting, "true"))
	for _, leftover := range f.leftovers {
		if leftover != last {
			s.do = append(s.do, remove(leftover))
		}
	}
	s.do = append(s.do, remove(last))
	if !f.Subchart { // otherwise the release stays, and still has the CRDs
		s.do = append(s.do, removeGuard()...)
	}
	return s
}
