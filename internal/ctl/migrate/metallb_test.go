// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/ctl/status"
)

func TestForcedRollbackRemovesCrashingHerald(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, frrMetalLB)
		c.must(migrateTo(c, Takeover, saved))
		c.heraldCrashes = true
		if err := migrateTo(c, Rollback, saved); !errors.Is(err, poll.ErrTimeout) {
			t.Fatalf("without Force: got error %v, want a timeout", err)
		}

		m := MetalLB{Cluster: c.cluster(), Options: Options{Goal: Rollback, Saved: saved, Force: true}}
		steps, err := m.Plan(t.Context(), io.Discard)
		c.must(err)
		c.must(m.Run(t.Context(), io.Discard, steps))
		if c.objects[heraldSpeakerKey] != "" {
			t.Error("Herald is still installed")
		}
		if !c.isReady(metallbSpeakerKey) || !hasReadyPod(c.daemonSet(metallbSpeakerKey)) {
			t.Error("MetalLB's speakers are not running")
		}
	})
}

func TestRollbackOverwritesManualEdits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, nativeMetalLB)
		c.must(migrateTo(c, Takeover, saved))
		c.editedByHand = true
		c.must(migrateTo(c, Rollback, saved))
	})
}

func TestResumeDoesNotDropValues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, nativeMetalLB)
		c.must(migrateTo(c, Takeover, saved))
		plan := func(helmArgs ...string) error {
			m := MetalLB{Cluster: c.cluster(), Options: Options{Goal: Finish, Saved: saved, HelmArgs: helmArgs}}
			_, err := m.Plan(t.Context(), io.Discard)
			return err
		}
		c.releaseValues = `{"nameOverride": "", "speaker": {"image": {"tag": "mine"}, "tolerations": [{}]}}`
		c.must(plan()) // a healthy Herald is not redeployed

		c.merge(heraldSpeakerKey, `{"status": {"numberReady": 0, "numberAvailable": 0}}`)
		const want = "would reset speaker.image.tag, speaker.tolerations."
		if err := plan(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
		c.must(plan("-f", "values.yaml"))

		c.releaseValues = `{"speaker": {"healthProbePort": 17482, "noBFD": true}}`
		c.must(plan()) // the migration has set these itself
	})
}

// migrateWith migrates with these Helm arguments, and returns the output.
func migrateWith(c *fakeCluster, saved string, helmArgs ...string) (string, error) {
	var out strings.Builder
	m := MetalLB{Cluster: c.cluster(), Options: Options{Saved: saved, HelmArgs: helmArgs}}
	steps, err := m.Plan(c.t.Context(), &out)
	if err == nil {
		err = m.Run(c.t.Context(), &out, steps)
	}
	return out.String(), err
}

func TestMetalLBKeepsRunningWhileANodeHasOnlyItsSpeaker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, nativeMetalLB+`
- {kind: Pod, metadata: {name: a, namespace: lb, labels: {component: speaker}}, spec: {nodeName: tainted}}
- {kind: Pod, metadata: {name: pending, namespace: lb, labels: {component: speaker}}}
- {kind: Pod, metadata: {name: unrelated, namespace: lb}, spec: {nodeName: other}}`)
		c.merge(metallbSpeakerKey, `{"spec": {"template": {"metadata": {"labels": {"component": "speaker"}}}}}`)
		const want = "only MetalLB has a speaker on tainted: set the speaker.tolerations"
		for _, run := range []string{"first", "resumed"} {
			if _, err := migrateWith(c, saved); !strings.Contains(fmt.Sprint(err), want) {
				t.Fatalf("%s run: got error %v, want %q", run, err, want)
			}
		}
		if workloadOf(c.fields(metallbSpeakerKey)).Stopped {
			t.Error("MetalLB's speakers were stopped")
		}
		_, err := migrateWith(c, saved, tolerateFlag)
		c.must(err)
	})
}

func TestRerunAppliesOnlyChangedValues(t *testing.T) {
	t.Parallel()
	for _, manifest := range []string{nativeMetalLB, controllerOnlyMetalLB} {
		synctest.Test(t, func(t *testing.T) {
			saved := filepath.Join(t.TempDir(), "saved.yaml")
			c := newFakeCluster(t, manifest)
			c.must(migrateTo(c, Takeover, saved))
			for _, want := range []int{1, 0} {
				out, err := migrateWith(c, saved, tolerateFlag)
				c.must(err)
				if got := strings.Count(out, "deploy Helm release"); got != want {
					t.Errorf("deployed %d times, want %d:\n%s", got, want, out)
				}
			}
		})
	}
}

func TestRerunDoesNotDropEarlierValues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, nativeMetalLB)
		_, err := migrateWith(c, saved, tolerateFlag)
		c.must(err)
		const want = "would reset speaker.tolerations."
		if _, err := migrateWith(c, saved, secureFlag); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
		_, err = migrateWith(c, saved, secureFlag, "--reset-values")
		c.must(err)
	})
}

func TestProblemsAreShownBeforeTheTakeoverOnlyIfTheyStopIt(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]bool{"BGP session": false, "speaker": true} {
		synctest.Test(t, func(t *testing.T) {
			c := newFakeCluster(t, nativeMetalLB)
			c.problems = []status.Finding{{Kind: kind}}
			out, _ := migrateWith(c, filepath.Join(t.TempDir(), "saved.yaml"))
			before, _, _ := strings.Cut(out, "stop DaemonSet")
			if strings.Contains(before, "Problem:") != want || !strings.Contains(out, "Problem:") {
				t.Errorf("%s: want it shown before the takeover: %t; output:\n%s", kind, want, out)
			}
		})
	}
}

func TestResumeRejectsConflictingValues(t *testing.T) {
	t.Parallel()
	// The fake chart never sets a class.
	c := newFakeCluster(t, strings.Replace(nativeMetalLB, "env:", "args: [--lb-class=mine], env:", 1))
	c.must(c.changeRelease("pending-upgrade", "deployed", c.store, []string{sideBySideFlag}))
	m := MetalLB{Cluster: c.cluster(), Options: Options{HelmArgs: []string{"--set=loadBalancerClass="}}}
	const want = `MetalLB uses "mine"`
	for _, c.releaseStatus = range []string{"deployed", "pending-upgrade"} {
		if _, err := m.Plan(t.Context(), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", c.releaseStatus, err, want)
		}
	}

	m.Force = true
	_, err := m.Plan(t.Context(), io.Discard)
	c.must(err)
	if !strings.Contains(strings.Join(c.warnings, "\n"), want) {
		t.Errorf("with Force: got warnings %q, want %q", c.warnings, want)
	}
}

func TestResumeChecksImagesAndNodes(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, nativeMetalLB)
	c.must(c.changeRelease("pending-upgrade", "deployed", c.store, []string{sideBySideFlag}))
	m := MetalLB{
		Cluster:      c.cluster(),
		Options:      Options{HelmArgs: []string{"--set=speaker.nodeSelector.typo=yes"}},
		CheckOnNodes: func(context.Context, string, []byte, preflight.NodePorts) error { return errInjected },
	}
	if _, err := m.Plan(t.Context(), io.Discard); !errors.Is(err, errInjected) {
		t.Errorf("got error %v, want %v", err, errInjected)
	}
}

func TestProblemsStopTheMigration(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		kind         string
		goal         Goal
		want         string
		stopsMetalLB bool
	}{
		{"speaker", Takeover, "step 5 failed", false},
		{"Service", Takeover, "step 7 failed", true},
		{"BGP session", Takeover, "<nil>", true},
		{"BGP session", Finish, "step 7 failed", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			saved := filepath.Join(t.TempDir(), "saved.yaml")
			c := newFakeCluster(t, nativeMetalLB)
			c.problems = []status.Finding{{Kind: tt.kind}}
			for _, run := range []string{"first", "resumed"} {
				if err := migrateTo(c, tt.goal, saved); !strings.HasPrefix(fmt.Sprint(err), tt.want) {
					t.Fatalf("%+v, %s run: got error %v", tt, run, err)
				}
			}
			if stopped := workloadOf(c.fields(metallbSpeakerKey)).Stopped; stopped != tt.stopsMetalLB {
				t.Errorf("%+v: MetalLB's speakers stopped = %t", tt, stopped)
			}
			c.must(migrateTo(c, Rollback, saved))
		})
	}
}

func TestForceSkipsTheFinalCheckOnlyAfterTheTakeover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, nativeMetalLB)
		c.problems = []status.Finding{{Kind: "BGP session"}}
		m := MetalLB{
			Cluster: c.cluster(),
			Options: Options{Goal: Finish, Force: true, Saved: filepath.Join(t.TempDir(), "saved.yaml")},
		}
		for _, want := range []error{status.ErrUnhealthy, nil} {
			steps, err := m.Plan(t.Context(), io.Discard)
			c.must(err)
			if err := m.Run(t.Context(), io.Discard, steps); !errors.Is(err, want) {
				t.Fatalf("got error %v, want %v", err, want)
			}
		}
		checkFinished(t, c, true)
	})
}

func TestPreflightRefusesCustomFRRConfiguration(t *testing.T) {
	t.Parallel()
	peering := func(name, vrf, address string) string {
		return fmt.Sprintf(`
- {kind: FRRConfiguration, metadata: {name: %s, namespace: lb},
   spec: {nodeSelector: {matchLabels: {kubernetes.io/hostname: node1}}, bgp: {routers: [{vrf: %q, neighbors: [{address: %s}]}]}}}`, name, vrf, address)
	}
	const extras = "\n- {kind: ConfigMap, metadata: {name: bgpextras, namespace: lb}, data: {extras: %q}}"
	for object, want := range map[string]string{
		peering("learn", "", "192.0.2.1"):           "nothing was changed:\nFRRConfiguration learn shares",
		peering("metallb-receive", "", "192.0.2.1"): "nothing was changed:\nFRRConfiguration metallb-receive shares",
		peering("learn", "", "192.0.2.2"):           "<nil>",
		peering("learn", "red", "192.0.2.1"):        "<nil>",
		fmt.Sprintf(extras, "router bgp 1"):         "nothing was changed:\nConfigMap bgpextras",
		fmt.Sprintf(extras, ""):                     "<nil>",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newFakeCluster(t, frrMetalLB+peering("metallb-node1", "", "192.0.2.1")+object)
			err := migrateTo(c, Takeover, filepath.Join(t.TempDir(), "saved.yaml"))
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got error %v, want %q", object, err, want)
			}
		})
	}
}
