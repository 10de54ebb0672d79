// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"log/slog"
	"regexp"
	"testing"
	"testing/synctest"
	"time"
)

// TestAuditFollowsSharedIP adds a second Service to an IP that the node already answers for, and deletes it again. The
// responder sees no change, so the plan must trigger the audit log.
func TestAuditFollowsSharedIP(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.logLevel = slog.LevelInfo
		w.advertise(true, false)
		w.startAll()
		log := w.alive["n1"].log
		expect := func(message string) {
			t.Helper()
			time.Sleep(time.Second)
			synctest.Wait()
			if !regexp.MustCompile(message + ".* service=default/s0 ").Match(log.Bytes()) {
				t.Errorf("the log has no %q for the second Service:\n%s", message, log)
			}
		}

		w.addService(0) // its IP is vip
		expect("announced IP")

		w.api.mu.Lock()
		w.api.drop("services/default/s0")
		w.api.mu.Unlock()
		expect("withdrew IP")
	})
}
