// SPDX-License-Identifier: Apache-2.0

package migrate_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/ctl/migrate"
)

// TestInterrupted: after an interruption inside a step, the next run begins with this step.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	running := migrate.Workload{Name: "metallb"}
	stopped := migrate.Workload{Name: "metallb", Stopped: true}
	beside := migrate.Workload{Name: "herald", Ready: true, Port: 7956}
	alone := migrate.Workload{Name: "herald", Ready: true, Port: 7946}
	for name, c := range map[string]struct {
		found          migrate.Found
		forwards, back string // how the title of the first step begins
	}{
		"only the webhook is off": {
			migrate.Found{Controller: running, Speaker: running},
			"Stop MetalLB's controller", "Undo: Stop MetalLB's controller",
		},
		"some definitions are replaced, but not that of pools": {
			migrate.Found{Controller: stopped, Speaker: running},
			"Replace the CRDs", "Undo: Replace the CRDs",
		},
		"the definition of pools is replaced, or Helm has left a release without speakers": {
			migrate.Found{Controller: stopped, Speaker: running, OwnDefinitions: true},
			"Replace the CRDs", "Undo: Start Herald",
		},
		"the speakers of MetalLB are starting again": {
			migrate.Found{Controller: stopped, Speaker: running, OwnDefinitions: true, Herald: beside},
			"Stop MetalLB's speakers", "Undo: Stop MetalLB's speakers",
		},
		"only the controller is deleted": {
			migrate.Found{
				Speaker: stopped, OwnDefinitions: true, Herald: alone, Leftovers: []string{"daemonset/metallb"},
			},
			"Delete what is left", "",
		},
	} {
		steps := migrate.Steps(c.found, migrate.Options{HasSaved: true, Finish: true})
		for back, want := range map[bool]string{false: c.forwards, true: c.back} {
			if got, _, _ := strings.Cut(string(text(migrate.Remaining(steps, back))), "\n"); want != "" &&
				!strings.HasPrefix(got, "# "+want) {
				t.Errorf("%s: the first step is %q, want %q", name, got, want)
			}
		}
	}
}

// TestInterruptedFinish: the last step deletes the definitions of frr-k8s before its DaemonSet.
func TestInterruptedFinish(t *testing.T) {
	t.Parallel()
	ask := kubectl(t, []byte(`
- {kind: ClusterRoleBinding, metadata: {name: herald-speaker}, subjects: [{namespace: lb}]}
- {kind: CustomResourceDefinition, metadata: {name: ipaddresspools.metallb.io}}
- {kind: DaemonSet, metadata: {name: frr-k8s-daemon, namespace: lb, labels: {component: frr-k8s}}}
- {kind: DaemonSet, metadata: {name: speaker, namespace: lb, labels: {app: metallb, component: speaker}}}`))
	found, err := migrate.Find(func(args ...string) ([]byte, error) {
		if strings.HasPrefix(args[1], "frrconfigurations") {
			return nil, errors.New("the server doesn't have this resource type")
		}
		return ask(args...)
	})
	if err != nil || len(found.Leftovers) != 2 {
		t.Errorf("left to delete: %v, error: %v", found.Leftovers, err)
	}
}

// TestControllerStartedByHand: going back restores the definitions, also if MetalLB's controller runs again.
func TestControllerStartedByHand(t *testing.T) {
	t.Parallel()
	found := migrate.Found{Controller: migrate.Workload{Name: "controller"}, OwnDefinitions: true}
	steps := migrate.Steps(found, migrate.Options{HasSaved: true, Saved: "saved.yaml"})
	if got := string(text(migrate.Remaining(steps, true))); !strings.Contains(got, "kubectl replace -f saved.yaml") {
		t.Errorf("the definitions are not restored:\n%s", got)
	}
}

// TestFinishWithoutSpeakers: the last step does not annotate a DaemonSet that does not exist.
func TestFinishWithoutSpeakers(t *testing.T) {
	t.Parallel()
	steps := migrate.Steps(migrate.Found{Leftovers: []string{"deployment/controller"}}, migrate.Options{Finish: true})
	if got := string(text(steps[len(steps)-1:])); strings.Contains(got, "daemonset/") {
		t.Errorf("the step names a DaemonSet:\n%s", got)
	}
}
