// SPDX-License-Identifier: Apache-2.0

// Package migrate plans how Herald takes over from another load balancer: as a list of steps, each with the shell
// commands that a user would type.
//
// Find and Steps plan the migration from MetalLB. The order of the steps keeps the VIPs reachable:
//
//	step          MetalLB           Herald
//	controller    stops             -                    no IPs are assigned for a moment
//	definitions   -                 replaces the CRDs
//	side by side  speakers go on    starts on other ports, and also answers ARP and NDP, on the same nodes.
//	                                BGP routers refuse its sessions, and it retries twice a second
//	takeover      speakers stop     has the BGP sessions half a second later
//	ports         -                 restarts on the usual ports, one node after the other
//	finish        is deleted
//
// Preflight looks for anything that would make a step fail, before the first one runs.
//
// The state of the cluster determines which steps are done. So an interrupted migration resumes where it was, and can
// be rolled back from anywhere before the last step. Every command is idempotent, so a step that may have been
// interrupted runs again, in either direction. One exception: while a speaker of Herald is not ready, a rollback may
// skip the wait for a rollout.
//
// From plans the migration from kube-vip, Cilium or ServiceLB, whose configuration has to be converted.
package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/ctl"
)

// Options are the user's choices for a migration from MetalLB.
type Options struct {
	// Chart is Herald's chart in any form that Helm accepts: a directory, an archive or an OCI reference.
	Chart string
	// KubeVersion is the version of the API server, which helm template does not look up.
	KubeVersion string
	// HelmArgs are added to each helm upgrade, for example --set controller.image.repository=...
	HelmArgs []string
	// Saved is the file to which MetalLB's CustomResourceDefinitions are saved. HasSaved is true if it exists.
	Saved    string
	HasSaved bool
	// Finish adds the last step, which deletes what is left of MetalLB. It cannot be rolled back.
	Finish bool
}

// Step is one step of a migration.
type Step struct {
	Title string
	// Done is true if the step is complete.
	Done bool
	// Begun is true if the step may be partly done, so that a rollback must undo it.
	Begun bool
	// Do and Undo are command lines for a POSIX shell.
	Do, Undo []string
	// Rehearse lists the kubectl commands of Do that the preflight checks run with --dry-run=server.
	Rehearse []string
}

const (
	// labelStopped is a label that no node has. A DaemonSet that selects it has no Pods, and is easy to start again.
	labelStopped = "heraldlb.io/stopped-by-migration"
	// annotationDeleting is set on MetalLB's speakers by the last step, before that deletes anything.
	annotationDeleting = "heraldlb.io/deleted-by-migration"
	// sideBySidePort is the gossip port of Herald's speakers while MetalLB's are running.
	sideBySidePort = 7956
)

// sideBySideValues returns the helm arguments with which Herald can run on the same nodes as MetalLB. It uses other
// ports, and takes the BGP sessions as soon as MetalLB has closed them. It probes often, so that it knows which node
// answers for a VIP when the speaker of that node starts, however late.
func sideBySideValues() string {
	return fmt.Sprintf("--set prometheus.metricsPort=9130,speaker.healthProbePort=17482,"+
		"speaker.memberlist.mlBindPort=%d,speaker.bgpConflictHoldDown=0s,"+
		"speaker.l2ProbeMaxBackoff=2s", sideBySidePort)
}

// Steps returns all steps of the migration from MetalLB in their order, including those that are done.
func Steps(f Found, o Options) []Step {
	steps := []Step{
		saveDefinitions(f, o),
		stopController(f, o),
		replaceDefinitions(f, o),
		startSideBySide(f, o),
		stopSpeakers(f),
		restartOnUsualPorts(f, o),
	}
	if o.Finish {
		steps = append(steps, deleteMetalLB(f))
	}
	return steps
}

// Remaining returns the steps that are still to do, in their order. With back, it returns the steps of a rollback
// instead: their field Do undoes what is done or begun.
func Remaining(steps []Step, back bool) []Step {
	if back {
		return rollback(steps)
	}
	var out []Step
	for _, s := range steps {
		if !s.Done && len(s.Do) > 0 {
			out = append(out, s)
		}
	}
	return out
}

func rollback(steps []Step) []Step {
	var out []Step
	for _, s := range slices.Backward(steps) {
		if (s.Done || s.Begun) && len(s.Undo) > 0 {
			out = append(out, Step{Title: "Undo: " + s.Title, Done: s.Done, Begun: s.Begun, Do: s.Undo})
		}
	}
	return out
}

func saveDefinitions(f Found, o Options) Step {
	temporary := ctl.ShellQuote(o.Saved + ".new")
	get := "kubectl get customresourcedefinitions " + strings.Join(f.Definitions, " ") + " -o yaml"
	// With these two fields, kubectl replace would refuse the file later.
	const dropIdentity = `grep -v '^    \(resourceVersion\|uid\):'`
	return Step{
		Title: "Validate the chart, and save MetalLB's CRDs for a rollback",
		Done:  o.HasSaved || f.OwnDefinitions,
		Do: []string{
			helmUpgrade(f, o, sideBySideValues()) + " --dry-run=client >/dev/null",
			fmt.Sprintf("%s | %s > %s && mv %s %s", get, dropIdentity, temporary, temporary, ctl.ShellQuote(o.Saved)),
		},
	}
}

func stopController(f Found, o Options) Step {
	if !f.Controller.exists() { // the last step has deleted it
		return Step{Done: true}
	}
	name := f.Controller.Name
	start := []string{
		f.kubectl("scale deployment/%s --replicas=1", name),
		f.kubectl("rollout status deployment/%s --timeout=5m", name),
	}
	// The controller serves the webhook. With the failure policy Fail, nobody could change a pool while it is stopped.
	stop := append(setFailurePolicy(f, "Fail", "Ignore"), f.kubectl("scale deployment/%s --replicas=0", name))
	return Step{
		Title:    "Stop MetalLB's controller. Services keep their IPs, and new ones wait",
		Done:     f.Controller.Stopped,
		Begun:    o.HasSaved,
		Do:       stop,
		Rehearse: stop,
		Undo:     append(start, setFailurePolicy(f, "Ignore", "Fail")...),
	}
}

// setFailurePolicy returns the commands that change the failure policy of MetalLB's webhooks.
func setFailurePolicy(f Found, from, to string) (commands []string) {
	for _, name := range f.Webhooks {
		commands = append(commands, fmt.Sprintf("kubectl get validatingwebhookconfiguration %s -o yaml | "+
			"sed 's/failurePolicy: %s/failurePolicy: %s/' | kubectl replace -f -", name, from, to))
	}
	return commands
}

func replaceDefinitions(f Found, o Options) Step {
	crds := ctl.ShellQuote(o.Saved + ".herald")
	// With any other field manager, Helm 4 would report a conflict in the first upgrade that changes a CRD.
	const asHelm = " --field-manager=helm"
	return Step{
		Title: "Replace the CRDs. Pools, peers and advertisements stay as they are",
		// kubectl may have been interrupted between two definitions. Once Herald is installed, all are replaced.
		Done:  f.OwnDefinitions && f.Herald.exists(),
		Begun: f.OwnDefinitions || (o.HasSaved && f.Controller.Stopped),
		Do: []string{
			renderDefinitions(f, o) + " > " + crds,
			"kubectl create -f " + crds + asHelm + " 2>&1 | grep -v AlreadyExists || true",
			"kubectl replace -f " + crds + asHelm,
			"rm " + crds,
		},
		Undo: []string{"kubectl replace -f " + ctl.ShellQuote(o.Saved)},
	}
}

// renderDefinitions returns the command that prints Herald's CRDs.
func renderDefinitions(f Found, o Options) string {
	const onlyCRDs = "--set crds.enabled=true --show-only templates/crds.yaml"
	return helmCommand("template --kube-version "+ctl.ShellQuote(o.KubeVersion), f, o, onlyCRDs)
}

func startSideBySide(f Found, o Options) Step {
	undo := []string{
		"helm uninstall herald -n " + f.Namespace + " --wait --ignore-not-found",
		// Helm does not wait for Pods, and speakers hold their BGP sessions until they exit. A dead node must not block
		// the rollback.
		f.kubectl("wait --for=delete pod -l app.kubernetes.io/instance=herald --timeout=1m") + " || true",
		f.kubectl("delete --ignore-not-found " +
			"secret/herald-memberlist lease/herald-controller configmap/herald-allocations"),
	}
	return Step{
		Title: "Start Herald alongside MetalLB's speakers, on different ports",
		Done:  f.Herald.Ready || (f.Herald.exists() && f.Herald.Port != sideBySidePort),
		Begun: f.Herald.exists() || f.OwnDefinitions,
		Do:    withRollout(f, helmUpgrade(f, o, sideBySideValues())),
		Undo:  append(undo, reconnectFRR(f)...),
	}
}

// reconnectFRR returns the command that makes FRR reconnect at once to the routers that have refused it while Herald
// had the session. By itself, FRR would wait for up to a minute.
func reconnectFRR(f Found) []string {
	frr := f.FRR
	if f.BGP == "frr" { // FRR is a sidecar of the speakers
		frr = f.Speaker
	}
	if !frr.exists() {
		return nil
	}
	const clearCollisions = `vtysh -c "show bgp summary failed" | grep -i collision | ` +
		`while read r x; do vtysh -c "clear bgp $r"; done`
	pods := kubectlIn(frr.Namespace, "get pods -l %s -o name", ctl.ShellQuote(frr.Selector))
	exec := kubectlIn(frr.Namespace, "exec $p -c frr -- sh -c '%s'", clearCollisions)
	return []string{fmt.Sprintf("for p in $(%s); do %s; done", pods, exec)}
}

// stopSpeakers is the takeover. It also stops frr-k8s or, if that has other users, removes MetalLB's peers from it.
func stopSpeakers(f Found) Step {
	s := Step{
		Title: "Stop MetalLB's speakers. Herald takes over",
		Done:  f.Speaker.Stopped,
		// Herald.Ready makes a rollback wait for MetalLB's speakers before it removes a Herald that works.
		Begun: f.Speaker.Stopped || f.FRR.Stopped || f.Herald.Ready,
	}
	// MetalLB must answer until the last speaker of Herald has found the nodes that announce, and has probed its VIPs.
	s.Do = []string{"sleep 3"}
	daemonSets := []Workload{f.Speaker}
	var afterwards []string
	if f.FRR.exists() && len(f.OtherFRR) == 0 {
		s.Title = "Stop MetalLB's speakers, and frr-k8s, which holds their BGP sessions. Herald takes over"
		s.Done = s.Done && f.FRR.Stopped
		daemonSets = append(daemonSets, f.FRR)
	} else if f.FRR.exists() {
		s.Title = "Stop MetalLB's speakers, and remove their peers from frr-k8s, but not its other peers. " +
			"Herald takes over"
		s.Done = s.Done && len(f.OwnFRR) == 0
		afterwards = deleteFRRConfigurations(f)
	}
	for _, w := range daemonSets {
		stop := selectStoppedLabel(w, `"true"`)
		s.Do = append(s.Do, stop)
		s.Rehearse = append(s.Rehearse, stop)
		s.Undo = append(s.Undo, selectStoppedLabel(w, "null"))
	}
	// After the next step, Herald would mistake a session of MetalLB for one of the CNI, and stay away for minutes.
	for _, w := range daemonSets {
		s.Do = append(s.Do, waitUntilStopped(w)...)
	}
	s.Do = append(s.Do, afterwards...)
	s.Rehearse = append(s.Rehearse, afterwards...)
	for _, w := range daemonSets {
		s.Undo = append(s.Undo, kubectlIn(w.Namespace, "rollout status daemonset/%s --timeout=5m", w.Name))
	}
	return s
}

// selectStoppedLabel returns the command that sets labelStopped in a DaemonSet's node selector to a JSON value. The
// value null removes it.
func selectStoppedLabel(w Workload, value string) string {
	patch := fmt.Sprintf(`{"spec":{"template":{"spec":{"nodeSelector":{"%s":%s}}}}}`, labelStopped, value)
	return kubectlIn(w.Namespace, "patch daemonset/%s --type=merge -p '%s'", w.Name, patch)
}

// waitUntilStopped returns the commands that wait until a stopped DaemonSet has no Pods.
func waitUntilStopped(w Workload) []string {
	const noPods = "--for=jsonpath='{.status.numberMisscheduled}'=0"
	return []string{
		kubectlIn(w.Namespace, "rollout status daemonset/%s --timeout=5m", w.Name),
		kubectlIn(w.Namespace, "wait daemonset/%s %s --timeout=5m", w.Name, noPods),
	}
}

// deleteFRRConfigurations returns the commands that delete MetalLB's FRRConfigurations. Its speakers must be gone: one
// that still runs would create them again, and frr-k8s would keep the sessions for ever.
func deleteFRRConfigurations(f Found) []string {
	if len(f.OwnFRR) == 0 {
		return nil
	}
	names := strings.Join(f.OwnFRR, " ")
	return []string{kubectlIn(f.FRR.Namespace, "delete --ignore-not-found frrconfigurations %s", names)}
}

func restartOnUsualPorts(f Found, o Options) Step {
	onUsualPorts := f.Herald.Port != sideBySidePort
	// MetalLB's FRR does not start while Herald uses BFD. So this step is undone even if only the takeover is done.
	blocksFRR := f.Speaker.Stopped && f.BGP != "native"
	return Step{
		Title: "Restart Herald on the default ports, one node at a time",
		Done:  f.Herald.Ready && onUsualPorts,
		Begun: f.Herald.exists() && (onUsualPorts || blocksFRR),
		Do:    withRollout(f, helmUpgrade(f, o, "")),
		Undo:  withRollout(f, helmAmend(f, o, sideBySideValues()+",speaker.noBFD=true")),
	}
}

// withRollout returns a helm command, followed by the commands that wait for Herald's rollout.
func withRollout(f Found, helm string) []string {
	return []string{
		helm,
		f.kubectl("rollout status deployment/herald-controller --timeout=5m"),
		f.kubectl("rollout status daemonset/herald-speaker --timeout=15m"),
	}
}

// helmUpgrade returns the helm command that installs Herald. The argument values comes last, so it overrides the user's
// arguments. It may be empty.
func helmUpgrade(f Found, o Options, values string) string {
	return helmCommand("upgrade --install --take-ownership --reset-values", f, o, values)
}

// helmAmend is like helmUpgrade, but keeps the release's earlier values. During a rollback, Herald alone serves the
// VIPs, so it must keep its images and tolerations even if the user does not repeat the arguments.
func helmAmend(f Found, o Options, values string) string {
	return helmCommand("upgrade --install --take-ownership --reset-then-reuse-values", f, o, values)
}

// helmCommand returns a helm command line for Herald's release, with the settings of MetalLB and the user's arguments.
func helmCommand(subcommand string, f Found, o Options, values string) string {
	args := []string{"helm", subcommand, "herald", ctl.ShellQuote(o.Chart), "-n", f.Namespace}
	if f.LBClass != "" {
		args = append(args, "--set", ctl.ShellQuote("loadBalancerClass="+f.LBClass))
	}
	if f.IgnoreExcludeLB {
		args = append(args, "--set speaker.ignoreExcludeLB=true")
	}
	for _, a := range o.HelmArgs {
		args = append(args, ctl.ShellQuote(a))
	}
	if len(o.HelmArgs) > 0 { // they may be MetalLB's values, whose object names are still in use
		args = append(args, "--set nameOverride=,fullnameOverride=")
	}
	if values != "" {
		args = append(args, values)
	}
	return strings.Join(args, " ")
}

func deleteMetalLB(f Found) Step {
	s := Step{
		Title: "Delete what is left of MetalLB. This cannot be rolled back",
		Done:  len(f.Leftovers)+len(f.ClusterLeftovers) == 0,
		// Wait for Herald's controller: the earlier steps count as done even if only its speakers are ready.
		Do: []string{f.kubectl("rollout status deployment/herald-controller --timeout=5m")},
	}
	if f.Speaker.exists() {
		s.Do = append(s.Do, f.kubectl("annotate --overwrite daemonset/%s %s=true", f.Speaker.Name, annotationDeleting))
	}
	if len(f.ClusterLeftovers) > 0 {
		s.Do = append(s.Do, "kubectl delete --ignore-not-found "+strings.Join(f.ClusterLeftovers, " "))
	}
	if len(f.Leftovers) > 0 {
		s.Do = append(s.Do, f.kubectl("delete --ignore-not-found %s", strings.Join(f.Leftovers, " ")))
	}
	return s
}

// kubectl returns a kubectl command line for MetalLB's namespace.
func (f *Found) kubectl(format string, args ...any) string {
	return kubectlIn(f.Namespace, format, args...)
}
