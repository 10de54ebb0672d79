// SPDX-License-Identifier: Apache-2.0

//go:build linux

package failover

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/ownership"
)

// idle is for how long TestIdle looks at a speaker that has nothing to do.
var idle = flag.Duration("idle", 3*time.Second, "how long TestIdle measures")

// cost is what a process has used up so far.
type cost struct {
	processor time.Duration
	wakeups   int // of all its threads
}

func costOf(t *testing.T, pid int) cost {
	t.Helper()
	var c cost
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	for _, field := range fields[11:13] { // user and system time
		var ticks int
		if _, err := fmt.Sscan(field, &ticks); err != nil {
			t.Fatal(err)
		}
		c.processor += time.Duration(ticks) * 10 * time.Millisecond
	}
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		status, err := os.ReadFile(thread)
		if err != nil {
			continue // ended meanwhile
		}
		for line := range strings.Lines(string(status)) {
			var n int
			if _, err := fmt.Sscanf(line, "voluntary_ctxt_switches: %d", &n); err == nil {
				c.wakeups += n
			}
		}
	}
	return c
}

// maxWakeups in a second of an idle speaker with 1,000 addresses and two others. It is measured at 180 to 230: the busier the machine, the less
// often two timers share a wake-up. A timer for each address, or one that is always due, makes it thousands.
const maxWakeups = 350

// TestIdle counts how often a speaker wakes up that has nothing to do but to
// answer for 1,000 addresses, which is what it costs. The processor time is told
// with -v; take it from a machine that is idle too, and an -idle of a minute.
func TestIdle(t *testing.T) { //nolint:paralleltest // it measures
	g := startOwners(t, 3, 1000)
	pid := g.procs[0].Process.Pid
	time.Sleep(7 * time.Second) // the last announcement of a take-over comes after five
	before, begin := costOf(t, pid), time.Now()
	time.Sleep(*idle)
	after, took := costOf(t, pid), time.Since(begin)
	perSecond := float64(after.wakeups-before.wakeups) / took.Seconds()
	t.Logf("%.0f wake-ups per second, %.2f %% of a core", perSecond, 100*(after.processor-before.processor).Seconds()/took.Seconds())
	if perSecond > maxWakeups {
		t.Errorf("it wakes up %.0f times a second, more than %d", perSecond, maxWakeups)
	}
}

func TestUntilBeat(t *testing.T) {
	t.Parallel()
	const most = ownership.TickInterval
	for _, tt := range []struct{ beat, want time.Duration }{
		{30 * time.Millisecond, 30 * time.Millisecond},
		{most, most},
		{most + 1, most}, // too late for the machine
		{-time.Millisecond, most - time.Millisecond}, // it is at work
		{0, most},
		{-time.Hour, most}, // it has stopped
	} {
		if got := untilBeat(tt.beat); got != tt.want {
			t.Errorf("with a beat in %v it waits for %v, want %v", tt.beat, got, tt.want)
		}
	}
}
