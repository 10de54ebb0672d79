// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/ctl/poll"
)

// rollOutSlowly waits for 30 speakers, of which one per minute is updated until stopAt of them are.
func rollOutSlowly(t *testing.T, stopAt int, holdup string) (output string, err error) {
	t.Helper()
	fake := newFakeCluster(t, "[{kind: DaemonSet, metadata: {name: herald-speaker, namespace: lb}}]")
	fake.heraldCrashes = true // the fake leaves the status to this test
	start := time.Now()
	advance := func() {
		const status = `{"status": {"desiredNumberScheduled": 30, "numberAvailable": 30, "updatedNumberScheduled": %d}}`
		fake.merge(heraldSpeakerKey, fmt.Sprintf(status, min(int(time.Since(start).Minutes()), stopAt)))
	}
	advance()

	var out strings.Builder
	c := fake.cluster()
	c.out = &out
	c.SpeakerHoldup = func(context.Context, string, string) string {
		advance()
		return holdup
	}
	err = release{namespace: "lb"}.awaitSpeakers().run(t.Context(), c)
	return out.String(), err
}

func TestSlowRolloutDoesNotTimeOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		if _, err := rollOutSlowly(t, 30, ""); err != nil {
			t.Error(err)
		}
	})
}

func TestStuckRolloutIsExplainedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		output, err := rollOutSlowly(t, 2, "cause\nfix")
		if !errors.Is(err, poll.ErrTimeout) || output != "     cause\n     fix\n" {
			t.Errorf("got output %q and error %v", output, err)
		}
	})
}

func TestStuckControllerIsExplainedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fake := newFakeCluster(t, "[{kind: Deployment, metadata: {name: herald-controller, namespace: lb}}]")
		fake.heraldCrashes = true
		var out strings.Builder
		c := fake.cluster()
		c.out = &out
		c.ControllerHoldup = func(context.Context, string, string) string { return "cause\nfix" }
		err := release{namespace: "lb"}.awaitController().run(t.Context(), c)
		if !errors.Is(err, poll.ErrTimeout) || out.String() != "     cause\n     fix\n" {
			t.Errorf("got output %q and error %v", &out, err)
		}
	})
}
