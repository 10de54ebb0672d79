// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"flag"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	seedCount = flag.Uint64("seeds", defaultSeeds, "how many short histories to run; the other kinds run a part of that")
	firstSeed = flag.Uint64("first-seed", 1, "the seed of the first history; 0 for a random one")
)

// maxFailedHistories is the number of failures after which runHistories gives up.
const maxFailedHistories = 20

// A historyFunc runs and judges the history of a seed.
type historyFunc func(seed uint64) *outcome

// runHistories runs a number of histories on all CPUs. None may fail, and their flaws must stay within the budgets.
func runHistories(t *testing.T, history historyFunc, count uint64, b budgets) {
	t.Helper()
	first := *firstSeed
	if first == 0 {
		first = rand.Uint64() >> 1
	}
	run := &historyRun{t: t, flawed: map[flaw][]uint64{}, worst: map[string]worstCase{}}
	var taken atomic.Uint64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := taken.Add(1); i <= count && run.failed.Load() < maxFailedHistories; i = taken.Add(1) {
				seed := first + i - 1
				run.add(seed, history(seed))
			}
		})
	}
	workers.Wait()
	t.Logf("%d histories from seed %d", run.finished, first)
	run.report(b)
}

// historyRun collects the outcomes of runHistories.
type historyRun struct {
	t      *testing.T
	failed atomic.Uint64

	mu       sync.Mutex // guards the fields below
	finished uint64
	flawed   map[flaw][]uint64    // the seeds that have shown each flaw
	worst    map[string]worstCase // by the name of a guarantee
}

// worstCase is the history that came closest to the bound of a guarantee.
type worstCase struct {
	seed     uint64
	measured time.Duration
	// of is the number of histories that have met the premise.
	of int
}

func (r *historyRun) add(seed uint64, o *outcome) {
	if o.failure != "" {
		r.failed.Add(1)
		const command = "go test ./internal/testing/sim -v -events -seeds 1"
		r.t.Errorf("%s\nrepeat with: %s -run '^%s$' -first-seed %d", o.failure, command, r.t.Name(), seed)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished++
	for f, example := range o.flaws {
		r.flawed[f] = append(r.flawed[f], seed)
		if *printEvents {
			r.t.Logf("seed %d: %s: %s", seed, f, example)
		}
	}
	for _, g := range guarantees() {
		measured, vip := o.measured(g)
		if !vip.IsValid() {
			continue
		}
		worst := r.worst[g.name]
		worst.of++
		if measured >= worst.measured {
			worst.seed = seed
			worst.measured = measured
		}
		r.worst[g.name] = worst
	}
}

// report logs how close the run came to each bound, and checks the budgets.
func (r *historyRun) report(b budgets) {
	for _, g := range guarantees() {
		if worst, met := r.worst[g.name]; met {
			r.t.Logf("%s: %v of %v, with seed %d among %d", g.name, worst.measured, g.bound, worst.seed, worst.of)
		}
	}
	for _, f := range slices.Sorted(maps.Keys(r.flawed)) {
		seeds := slices.Sorted(slices.Values(r.flawed[f]))
		allowed := b.allowed(f, r.finished)
		log := r.t.Logf
		if len(seeds) > allowed {
			log = r.t.Errorf
		}
		log("%s: in %d histories of %d allowed, such as %v", f, len(seeds), allowed, seeds[:min(len(seeds), 10)])
	}
}

// wantFlawless checks that the histories of some seeds neither fail nor show a flaw.
func wantFlawless(t *testing.T, history historyFunc, seeds ...uint64) {
	t.Helper()
	for _, seed := range seeds {
		if o := history(seed); o.failure != "" || len(o.flaws) > 0 {
			t.Errorf("seed %d: %s %v", seed, o.failure, o.flaws)
		}
	}
}
