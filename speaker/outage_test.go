// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"testing"
	"testing/synctest"
	"time"
)

// BGP learns that its plan is outdated after a long outage, and that it is current only with the routes of a new plan.
func TestOutdatedPlan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.advertise(false, true)
		w.startAll()
		routers := w.alive["n1"].routers
		expect := func(when string, wantOutdated bool, wantRoutes int) {
			t.Helper()
			synctest.Wait()
			if s := routers.State().Desired.Sessions[0]; s.Outdated != wantOutdated || s.Routes.Len() != wantRoutes {
				t.Errorf("%s: outdated %t with %d routes, want %t with %d",
					when, s.Outdated, s.Routes.Len(), wantOutdated, wantRoutes)
			}
		}
		time.Sleep(time.Minute)
		expect("without an outage", false, 1)

		w.api.cutOff()
		w.setSession("n1", false)
		time.Sleep(outdatedAfter / 2)
		expect("after a short outage", false, 1)
		time.Sleep(2 * time.Minute)
		w.setEndpoints()
		expect("after a long outage", true, 1)

		w.api.down.Store(false)
		time.Sleep(5 * time.Second)
		expect("after the return", false, 0)
	})
}
