// SPDX-License-Identifier: Apache-2.0

// Package migrate says how Herald takes over from MetalLB: a list of steps, each with the commands that a user would type.
//
// The order of the steps is what keeps the addresses reachable:
//
//	             MetalLB                      Herald
//	controller   stops                                            nobody gives out addresses for a moment
//	definitions                               replaces them
//	beside       speakers go on               starts on ports of its own, and also answers ARP and NDP.
//	                                          BGP routers refuse it, and it tries twice a second
//	take over    speakers stop                has the BGP sessions half a second later
//	ports                                     restarts on the usual ports, one node after the other
//	finish       is deleted
//
// What is found in the cluster says which steps are done. So an interrupted migration goes on where it was, and can go back
// from anywhere before the last step. Every command can run twice. So a step that may have been interrupted runs again, in
// both directions. One exception: while a speaker of Herald is not ready, going back may skip a wait for a rollout.
//
// From is the way from other load balancers, whose objects have to be converted.
package migrate

import (
	"fmt"
	"strings"
)

// Options are what the user says.
type Options struct {
	// Chart is the directory of Herald's chart.
	Chart string
	// HelmArgs are for each helm upgrade, such as --set controller.image.repository=...
	HelmArgs []string
	// Saved is the file in which MetalLB's definitions are saved. HasSaved says that it exists.
	Saved    string
	HasSaved bool
	// Finish also deletes what is left of MetalLB. There is no way back from there.
	Finish bool
}

// Step is a part of the migration.
type Step struct {
	Title string
	Done  bool
	// Begun says that a part of it may be done, so that going back undoes the step.
	Begun bool
	// Do and Undo are lines for a shell.
	Do, Undo []string
}

// stopped is a label that no node has. A DaemonSet that wants it has no Pods, and is easily started again.
const stopped = "heraldlb.io/stopped-by-migration"

// deleting is an annotation of MetalLB's speakers. The last step writes it before it deletes anything.
const deleting = "heraldlb.io/deleted-by-migration"

// besidePort is the port for messages between Herald's speakers while MetalLB's are running.
const besidePort = 7956

// beside are the values with which both load balancers can run on one node: other ports, and no thought of the other one as a
// machine that uses Herald's addresses.
func beside() string {
	return fmt.Sprintf("--set prometheus.metricsPort=9130,speaker.healthProbePort=17482,speaker.memberlist.mlBindPort=%d,"+
		"speaker.l2Probe=0s,controller.avoidConflicts=0s", besidePort)
}

// Steps returns all steps, in their order.
func Steps(f Found, o Options) []Step {
	steps := []Step{
		{
			Title: "Ask Helm whether it can install Herald, and save MetalLB's definitions, to be able to go back",
			Done:  o.HasSaved || f.OwnDefinitions,
			// Without these two fields, the file can be used later.
			Do: []string{install(f, o, beside())[0] + " --dry-run=client >/dev/null", "kubectl get customresourcedefinitions " + strings.Join(f.Definitions, " ") +
				` -o yaml | grep -v '^    \(resourceVersion\|uid\):' > ` + quote(o.Saved+".new") +
				" && mv " + quote(o.Saved+".new") + " " + quote(o.Saved)},
		},
		stopController(f, o),
		{
			Title: "Replace the definitions. Pools, peers and advertisements stay as they are",
			// kubectl may have been interrupted between two definitions. Once Herald is installed, all of them are replaced.
			Done:  f.OwnDefinitions && f.Herald.Name != "",
			Begun: f.OwnDefinitions || o.HasSaved && f.Controller.Stopped,
			Do: []string{
				"kubectl create -k " + quote(o.Chart+"/files/crds") + " 2>&1 | grep -v AlreadyExists || true",
				"kubectl replace -k " + quote(o.Chart+"/files/crds"),
			},
			Undo: []string{"kubectl replace -f " + quote(o.Saved)},
		},
		{
			Title: "Start Herald beside MetalLB's speakers, on ports of its own",
			Done:  f.Herald.Ready || f.Herald.Name != "" && f.Herald.Port != besidePort,
			Begun: f.Herald.Name != "" || f.OwnDefinitions,
			Do:    install(f, o, beside()),
			Undo: append([]string{
				// The Job after it needs Herald's image. Perhaps that is what is missing.
				"helm uninstall herald -n " + f.Namespace + " --wait --ignore-not-found || helm uninstall herald -n " + f.Namespace +
					" --no-hooks --ignore-not-found",
				f.kubectl("delete --ignore-not-found secret/herald-memberlist lease/herald-controller configmap/herald-allocations"),
			}, connectNow(f)...),
		},
		takeOver(f),
		{
			Title: "Restart Herald on the usual ports, one node after the other",
			Done:  f.Herald.Ready && f.Herald.Port != besidePort,
			// MetalLB's FRR does not start while Herald uses BFD. So this is undone even if only the step before is done.
			Begun: f.Herald.Name != "" && (f.Herald.Port != besidePort || f.Speaker.Stopped && f.BGP != "native"),
			Do:    install(f, o, ""),
			Undo:  install(f, o, beside()+",speaker.noBFD=true"),
		},
	}
	if o.Finish {
		steps = append(steps, finish(f))
	}
	return steps
}

// Remaining returns the steps that are still to do, in this order. With back, these are the ones that undo what is done.
func Remaining(steps []Step, back bool) []Step {
	var left []Step
	for i := range steps {
		s := steps[i]
		wanted := !s.Done
		if back {
			s = steps[len(steps)-1-i]
			wanted = s.Done || s.Begun
			s.Title, s.Do, s.Undo = "Undo: "+s.Title, s.Undo, nil
		}
		if wanted && len(s.Do) > 0 {
			left = append(left, s)
		}
	}
	return left
}

func stopController(f Found, o Options) Step {
	if f.Controller.Name == "" { // the last step has deleted it
		return Step{Done: true}
	}
	// The webhook is part of the controller. Without it, nobody could change a pool.
	policy := func(from, to string) (lines []string) {
		for _, name := range f.Webhooks {
			lines = append(lines, fmt.Sprintf("kubectl get validatingwebhookconfiguration %s -o yaml | "+
				"sed 's/failurePolicy: %s/failurePolicy: %s/' | kubectl replace -f -", name, from, to))
		}
		return lines
	}
	return Step{
		Title: "Stop MetalLB's controller. Services keep their addresses, and new ones wait",
		Done:  f.Controller.Stopped,
		Begun: o.HasSaved,
		Do:    append(policy("Fail", "Ignore"), f.kubectl("scale deployment/%s --replicas=0", f.Controller.Name)),
		Undo: append([]string{
			f.kubectl("scale deployment/%s --replicas=1", f.Controller.Name),
			f.kubectl("rollout status deployment/%s --timeout=5m", f.Controller.Name),
		}, policy("Ignore", "Fail")...),
	}
}

func takeOver(f Found) Step {
	s := Step{Title: "Stop MetalLB's speakers. Herald takes over", Done: f.Speaker.Stopped}
	// Going back waits for MetalLB's speakers before it removes a Herald that works.
	s.Begun = f.Speaker.Stopped || f.FRR.Stopped || f.Herald.Ready
	sets := []Workload{f.Speaker}
	switch {
	case f.FRR.Name == "":
	case len(f.OtherFRR) == 0:
		s.Done = s.Done && f.FRR.Stopped
		s.Title = "Stop MetalLB's speakers, and frr-k8s, which holds their BGP sessions. Herald takes over"
		sets = append(sets, f.FRR)
	}
	patch := func(w Workload, value string) string {
		return fmt.Sprintf("kubectl -n %s patch daemonset/%s --type=merge -p ", w.Namespace, w.Name) +
			fmt.Sprintf(`'{"spec":{"template":{"spec":{"nodeSelector":{"%s":%s}}}}}'`, stopped, value)
	}
	for _, w := range sets {
		s.Do = append(s.Do, patch(w, `"true"`))
		s.Undo = append(s.Undo, patch(w, "null"))
	}
	if f.FRR.Name != "" && len(f.OtherFRR) > 0 {
		s.Title = "Stop MetalLB's speakers, and remove their peers from frr-k8s, but not its other peers. Herald takes over"
		s.Done = s.Done && len(f.OwnFRR) == 0
		// A speaker that still runs would create them again, and frr-k8s would keep the sessions for ever.
		s.Do = append(s.Do, f.kubectl("rollout status daemonset/%s --timeout=5m", f.Speaker.Name),
			f.kubectl("wait daemonset/%s --for=jsonpath='{.status.numberMisscheduled}'=0 --timeout=5m", f.Speaker.Name))
		if len(f.OwnFRR) > 0 {
			s.Do = append(s.Do, fmt.Sprintf("kubectl -n %s delete --ignore-not-found frrconfigurations %s", f.FRR.Namespace, strings.Join(f.OwnFRR, " ")))
		}
	}
	for _, w := range sets {
		s.Undo = append(s.Undo, fmt.Sprintf("kubectl -n %s rollout status daemonset/%s --timeout=5m", w.Namespace, w.Name))
	}
	return s
}

// connectNow makes FRR connect to the routers that have refused it because of Herald. By itself, it would wait for up to a minute.
func connectNow(f Found) []string {
	if f.FRR.Name == "" {
		return nil
	}
	const again = `vtysh -c "show bgp summary failed" | grep -i collision | while read r x; do vtysh -c "clear bgp $r"; done`
	kubectl := "kubectl -n " + f.FRR.Namespace
	return []string{fmt.Sprintf("for p in $(%s get pods -l app.kubernetes.io/component=frr-k8s -o name); do %s exec $p -c frr -- sh -c '%s'; done",
		kubectl, kubectl, again)}
}

// install returns the commands that install Herald, or change its values.
func install(f Found, o Options, values string) []string {
	args := []string{"helm upgrade --install herald", quote(o.Chart), "-n", f.Namespace, "--take-ownership --reset-values"}
	if f.LBClass != "" {
		args = append(args, "--set", quote("loadBalancerClass="+f.LBClass))
	}
	if f.IgnoreExcludeLB {
		args = append(args, "--set speaker.ignoreExcludeLB=true")
	}
	for _, a := range o.HelmArgs {
		args = append(args, quote(a))
	}
	if len(o.HelmArgs) > 0 { // they may be the values of MetalLB, and its names are taken
		args = append(args, "--set nameOverride=,fullnameOverride=")
	}
	if values != "" {
		args = append(args, values)
	}
	return []string{
		strings.Join(args, " "),
		f.kubectl("rollout status deployment/herald-controller --timeout=5m"),
		f.kubectl("rollout status daemonset/herald-speaker --timeout=15m"),
	}
}

func finish(f Found) Step {
	s := Step{Title: "Delete what is left of MetalLB. There is no way back from here", Done: len(f.Leftovers)+len(f.ClusterLeftovers) == 0}
	// Wait for Herald's controller: the earlier steps count as done even if only its speakers are ready.
	s.Do = []string{f.kubectl("rollout status deployment/herald-controller --timeout=5m")}
	if f.Speaker.Name != "" {
		s.Do = append(s.Do, f.kubectl("annotate --overwrite daemonset/%s %s=true", f.Speaker.Name, deleting))
	}
	if len(f.ClusterLeftovers) > 0 {
		s.Do = append(s.Do, "kubectl delete --ignore-not-found "+strings.Join(f.ClusterLeftovers, " "))
	}
	if len(f.Leftovers) > 0 {
		s.Do = append(s.Do, f.kubectl("delete --ignore-not-found %s", strings.Join(f.Leftovers, " ")))
	}
	return s
}

func (f *Found) kubectl(format string, args ...any) string {
	return "kubectl -n " + f.Namespace + " " + fmt.Sprintf(format, args...)
}

// quote makes a word for a shell.
func quote(s string) string {
	if s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=./:,@+") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
