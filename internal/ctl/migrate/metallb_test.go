// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

func TestForcedRollbackRemovesCrashingHerald(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, frrMetalLB)
		c.must(migrateTo(c, Takeover, saved))
		c.heraldCrashes = true
		if err := migrateTo(c, Rollback, saved); !errors.Is(err, errTimeout) {
			t.Fatalf("without Force: got error %v, want a timeout", err)
		}

		m := MetalLB{Cluster: c.cluster(), Options: Options{Goal: Rollback, Saved: saved, Force: true}}
		steps, err := m.Plan(t.Context(), io.Discard)
		c.must(err)
		c.must(m.Run(t.Context(), io.Discard, steps))
		if c.objects[heraldSpeakerKey] != "" {
			t.Error("Herald is still installed")
		}
		if speaker := workloadOf(c.fields(metallbSpeakerKey)); speaker.Stopped || !speaker.Ready {
			t.Error("MetalLB's speakers are not running")
		}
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

func TestMetalLBKeepsRunningIfHeraldSelectsNoNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, nativeMetalLB)
		c.noHeraldNodes = true
		const want = "speaker.nodeSelector"
		if err := migrateTo(c, Finish, saved); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got error %v, want %q", err, want)
		}
		if workloadOf(c.fields(metallbSpeakerKey)).Stopped {
			t.Error("MetalLB's speakers were stopped")
		}

		c.noHeraldNodes = false
		c.must(migrateTo(c, Takeover, saved))
		c.noHeraldNodes = true
		c.must(migrateTo(c, Rollback, saved))
	})
}

func TestResumeRejectsConflictingValues(t *testing.T) {
	t.Parallel()
	// The fake chart never sets a class.
	c := newFakeCluster(t, strings.Replace(nativeMetalLB, "env:", "args: [--lb-class=mine], env:", 1))
	c.must(c.changeRelease("pending-upgrade", "deployed", c.store, []string{sideBySideFlag}))
	m := MetalLB{Cluster: c.cluster(), Options: Options{HelmArgs: []string{"--set=loadBalancerClass="}}}
	const want = `MetalLB uses "mine"`
	if _, err := m.Plan(t.Context(), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want %q", err, want)
	}

	m.Force = true
	_, err := m.Plan(t.Context(), io.Discard)
	c.must(err)
}

func TestResumeChecksImagesAndNodes(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, nativeMetalLB)
	c.must(c.changeRelease("pending-upgrade", "deployed", c.store, []string{sideBySideFlag}))
	m := MetalLB{
		Cluster:     c.cluster(),
		Options:     Options{HelmArgs: []string{"--set=speaker.nodeSelector.typo=yes"}},
		CheckImages: func(context.Context, string, []byte) error { return errInjected },
	}
	if _, err := m.Plan(t.Context(), io.Discard); !errors.Is(err, errInjected) {
		t.Errorf("got error %v, want %v", err, errInjected)
	}
}
