// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/preflight"
)

const controllerOnlyMetalLB = `
- {kind: ClusterRoleBinding, metadata: {name: speaker, labels: {app: metallb}}, subjects: [{namespace: lb}]}
- {kind: CustomResourceDefinition, metadata: {name: bgppeers.metallb.io}, spec: {from: metallb}}
- {kind: CustomResourceDefinition, metadata: {name: ipaddresspools.metallb.io, uid: this-cluster}, spec: {from: metallb}}
- {kind: Secret, metadata: {name: router-password, namespace: lb}}
- kind: ValidatingWebhookConfiguration
  metadata: {name: metallb-webhook-configuration}
  webhooks:
  - {name: pools, failurePolicy: Fail, clientConfig: {}, sideEffects: None, admissionReviewVersions: [v1]}
  - {name: peers, failurePolicy: Ignore, clientConfig: {}, sideEffects: None, admissionReviewVersions: [v1]}
- kind: Deployment
  metadata: {name: controller, namespace: lb, labels: {app: metallb, component: controller}}
  spec: {replicas: 1}`

const nativeMetalLB = controllerOnlyMetalLB + `
- kind: DaemonSet
  metadata: {name: speaker, namespace: lb, labels: {app: metallb, component: speaker}}
  spec: {template: {spec: {nodeSelector: {}, containers: [{name: speaker, env: [{name: METALLB_BGP_TYPE, value: native}]}]}}}
  status: {currentNumberScheduled: 1}`

// The name of frr-k8s sorts after that of MetalLB's speakers, which must nevertheless be deleted last.
var frrMetalLB = strings.Replace(nativeMetalLB, "native", "frr-k8s", 1) + `
- {kind: CustomResourceDefinition, metadata: {name: frrconfigurations.frrk8s.metallb.io}}
- {kind: Pod, metadata: {name: frr, namespace: lb, labels: {component: frr-k8s}}}
- kind: DaemonSet
  metadata: {name: z-frr-k8s, namespace: lb, labels: {component: frr-k8s}}
  spec: {template: {metadata: {labels: {component: frr-k8s}}, spec: {nodeSelector: {}}}}`

// migrateTo does what heraldctl migrate --yes does.
func migrateTo(c *fakeCluster, goal Goal, saved string) error {
	m := MetalLB{
		Cluster: c.cluster(),
		Options: Options{Goal: goal, Saved: saved, RollbackOnFailure: true},
		CheckOnNodes: func(context.Context, string, []byte, preflight.NodePorts) error {
			return c.serveReadOnly("check images")
		},
	}
	steps, err := m.Plan(c.t.Context(), io.Discard)
	if err != nil {
		return err
	}
	return m.Run(c.t.Context(), io.Discard, steps)
}

// forEachFault runs a command on a copy of start for each request that it sends, and for both ways in which that can
// fail. It checks that the failure is reported, and then calls verify.
func forEachFault(start *fakeCluster, command func(*fakeCluster) error, verify func(name string, c *fakeCluster)) {
	t := start.t
	healthy := start.clone()
	healthy.must(command(healthy))
	t.Logf("injecting faults into %d requests", len(healthy.requests))
	for i, request := range healthy.requests {
		for _, responseLost := range []bool{false, true} {
			name := fmt.Sprintf("request %d (%s, response lost: %t)", i+1, request, responseLost)
			c := start.clone()
			c.fault = fault{request: i + 1, responseLost: responseLost}
			err := command(c)
			stopped := errors.Is(err, errInjected)
			warned := err == nil && strings.Contains(strings.Join(c.warnings, "\n"), errInjected.Error())
			retried := err == nil && request == readAfterTakeover
			if handled := stopped || retried || (warned && isAdvisory(request)); !handled {
				t.Fatalf("%s: error = %v, warnings = %q; want the injected failure", name, err, c.warnings)
			}
			if stopped && !namesObject(err, request) {
				t.Errorf("%s: the error does not say what failed: %v", name, err)
			}
			verify(name, c)
		}
	}
}

// isAdvisory reports whether the failure of a request may be just a warning.
func isAdvisory(request string) bool {
	return request == "check Services" || strings.HasPrefix(request, "list BGP") || strings.HasPrefix(request, "exec ")
}

// namesObject reports whether an error contains the name of the object, or the kind of the list, of an API request.
func namesObject(err error, request string) bool {
	if strings.HasPrefix(request, "helm") || strings.HasPrefix(request, "check") {
		return true // the real implementations describe their own errors
	}
	target, _, _ := strings.Cut(request, "}")
	words := strings.Fields(target)
	return strings.Contains(err.Error(), words[len(words)-1])
}

// recoveryTest checks that every goal can be reached after a failed migration from MetalLB.
type recoveryTest struct {
	t     *testing.T
	saved string
	want  map[Goal]map[objectKey]string
	seen  map[string]bool // most faults leave a state that was already verified

	hasSpeakers bool
}

// readSaved returns the content of the rollback file, or nil if there is none.
func (r *recoveryTest) readSaved() []byte {
	content, err := os.ReadFile(r.saved)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.t.Fatal(err)
	}
	return content
}

// run runs a migration with the given content in the rollback file.
func (r *recoveryTest) run(c *fakeCluster, goal Goal, saved []byte) error {
	c.must(errors.Join(os.RemoveAll(r.saved), os.RemoveAll(configurationPath(r.saved))))
	if saved != nil {
		c.must(os.WriteFile(r.saved, saved, 0o600))
	}
	return migrateTo(c, goal, r.saved)
}

func (r *recoveryTest) verify(name string, failed *fakeCluster) {
	saved := r.readSaved()
	state := fmt.Sprint(failed.objects, failed.releaseStatus, string(saved))
	if r.seen[state] {
		return
	}
	r.seen[state] = true

	if r.hasSpeakers && failed.objects[heraldSpeakerKey] == "" {
		if !failed.isReady(metallbSpeakerKey) {
			r.t.Errorf("%s: no speakers are running", name)
		}
	}
	goals := []Goal{Takeover, Finish, Rollback}
	last := failed.objects[metallbControllerKey]
	if r.hasSpeakers {
		last = failed.objects[metallbSpeakerKey]
	}
	if last == "" || strings.Contains(last, annotationDeleting) {
		goals = []Goal{Finish}
		c := failed.clone()
		if err := r.run(c, Rollback, saved); err == nil || !maps.Equal(failed.objects, c.objects) {
			r.t.Errorf("%s: the rollback to a partly deleted MetalLB was not refused (error: %v)", name, err)
		}
	}
	for _, goal := range goals {
		c := failed.clone()
		if err := r.run(c, goal, saved); err != nil {
			r.t.Fatalf("%s, then goal %d: %v", name, goal, err)
		}
		got := c.desiredState()
		if goal == Rollback {
			delete(got, crdKey("bgpsessions.heraldlb.io")) // a rollback keeps the CRDs that only Herald has
		}
		if !maps.Equal(r.want[goal], got) {
			r.t.Fatalf("%s, then goal %d (-want +got):\n%s", name, goal, cmp.Diff(r.want[goal], got))
		}
	}
}

func TestMetalLBMigrationRecoversFromEveryFault(t *testing.T) {
	t.Parallel()
	for name, manifest := range map[string]string{
		"native":          nativeMetalLB,
		"frr-k8s":         frrMetalLB,
		"controller only": controllerOnlyMetalLB,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r := &recoveryTest{t: t, saved: filepath.Join(t.TempDir(), "saved.yaml"), seen: map[string]bool{}}
				original := newFakeCluster(t, manifest)
				r.hasSpeakers = original.objects[metallbSpeakerKey] != ""
				migrated := original.clone()
				migrated.must(r.run(migrated, Takeover, nil))
				saved := r.readSaved()
				finished := migrated.clone()
				finished.must(r.run(finished, Finish, saved))
				checkFinished(t, finished, r.hasSpeakers)
				r.want = map[Goal]map[objectKey]string{
					Rollback: original.desiredState(),
					Takeover: migrated.desiredState(),
					Finish:   finished.desiredState(),
				}

				forEachFault(original, func(c *fakeCluster) error { return r.run(c, Finish, nil) }, r.verify)
				forEachFault(migrated, func(c *fakeCluster) error { return r.run(c, Rollback, saved) }, r.verify)
			})
		})
	}
}

// checkFinished checks that only Herald and the user's objects are left.
func checkFinished(t *testing.T, c *fakeCluster, hasSpeakers bool) {
	t.Helper()
	var got []string
	for key := range c.objects {
		if key.Kind != "Pod" { // the fake has no garbage collector
			got = append(got, key.Kind+" "+key.Name)
		}
	}
	slices.Sort(got)
	want := []string{
		"ClusterRoleBinding herald-speaker",
		"CustomResourceDefinition bgppeers.metallb.io",
		"CustomResourceDefinition bgpsessions.heraldlb.io",
		"CustomResourceDefinition ipaddresspools.metallb.io",
		"DaemonSet herald-speaker",
		"Deployment herald-controller",
		"Secret router-password",
	}
	if !hasSpeakers {
		want = slices.DeleteFunc(want, func(o string) bool { return o == "DaemonSet herald-speaker" })
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("objects after the migration (-want +got):\n%s", diff)
	}
	if !hasSpeakers {
		return
	}
	if port := workloadOf(c.fields(heraldSpeakerKey)).Port; !c.isReady(heraldSpeakerKey) || port != defaultPort {
		t.Errorf("Herald's speakers: ready = %t, port = %d", c.isReady(heraldSpeakerKey), port)
	}
}
