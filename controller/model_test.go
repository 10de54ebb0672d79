// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

var (
	ops  = flag.Int("ops", 100_000, "number of operations in TestModel")
	seed = flag.Uint64("seed", 0, "replay the TestModel history with this seed")

	firstSeed = flag.Uint64("first-seed", 1, "the seed of the first history in TestModel")
)

// opsPerHistory is the length of a history. Each history starts from an empty cluster.
const opsPerHistory = 500

// TestModel runs random histories against the allocator. Users edit, delete and recreate Services, pools, quotas,
// reservations and namespaces, and finalizers delay deletions. Meanwhile caches lag, replicas restart between planning
// and writing, requests fail or arrive late, responses are lost, and deposed leaders keep writing. The invariants are
// in model_invariants_test.go, model_revocation_test.go and model_quota_test.go.
func TestModel(t *testing.T) {
	t.Parallel()
	first := *firstSeed + seeds.First(t)
	n := (*ops + opsPerHistory - 1) / opsPerHistory
	if testing.Short() {
		n = 1 + n/50
	}
	if *seed != 0 {
		first = *seed
		n = 1
	}
	seen := coverage{}
	run := func(count int) {
		if s, failed := findFailure(mutations{}, first, count, seen); failed != nil {
			t.Fatalf("%v\nrepeat with: go test ./controller -run '^%s$' -seed %d\n%s",
				failed.err, t.Name(), s, failed.minimalTrace(mutations{}))
		}
		first += uint64(count)
	}
	run(n)
	if n*opsPerHistory >= 100_000 {
		// Some cases are rare. Run up to ten times as many histories until all are covered.
		more := 100
		for _, what := range requiredCoverage() {
			for ; seen[what] == 0 && more > 0; more-- {
				run(n / 10)
			}
			if seen[what] == 0 {
				t.Errorf("no history covered %q: %v", what, seen)
			}
		}
	}
	t.Log(seen)
}

// coverage counts how often each case occurred.
type coverage map[string]int

// requiredCoverage lists the cases that must occur, or their invariants would hold vacuously. AddressReleasing is
// omitted because it is transient.
func requiredCoverage() []string {
	out := []string{
		"former IP regained",
		"returned after an undo",
		"former IP preferred to a lower one",
		"retained IP reassigned",
		"given-up IP reassigned",
		"revoked after the grace period",
		"revoked at once, on request",
		"revoked at once, for another Service's port",
		"reserved and in use",
		"converged at the limit of a quota",
	}
	for _, i := range reason.All() {
		switch i.Code {
		case reason.AddressOccupied, reason.OtherLoadBalancer, reason.Contested, reason.PoolNotRestored,
			reason.LeasePending, reason.LeaseFailed, reason.LeaseNotRenewed:
			continue // the histories have no nodes, no other load balancer, no backups and no DHCP server
		}
		if i.Subject == reason.Allocated && i.Code != reason.AddressReleasing && i.Code != reason.ServiceDeleting {
			out = append(out, string(i.Code))
		}
	}
	for _, c := range []reason.Code{
		reason.ObjectValid,
		reason.UnknownReference,
		reason.AddressOutsidePool,
		reason.ReservedByOther,
		reason.UsedByOther,
		reason.ReservationShort,
		reason.ReservationQuota,
		reason.ReservationPending,
	} {
		out = append(out, string(c))
	}
	return out
}

// findFailure runs n histories, and returns the first failure and its seed.
func findFailure(m mutations, first uint64, n int, seen coverage) (uint64, *failure) {
	for i := range uint64(n) {
		ops := history(first+i, opsPerHistory)
		w := newWorld(m)
		if err := w.run(ops); err != nil {
			return first + i, &failure{ops, err}
		}
		for what, n := range w.covered {
			seen[what] += n
		}
	}
	return 0, nil
}

// failure is a history that violates an invariant.
type failure struct {
	ops []op
	err error
}

// minimalTrace shrinks the history, and returns its trace.
func (f *failure) minimalTrace(m mutations) string {
	short := shrink(f.ops, f.err, func(ops []op) error { return newWorld(m).run(ops) })
	w := newWorld(m)
	w.tracing = true
	err := w.run(short)
	return fmt.Sprintf("reduced to %d operations: %v\n%s", len(short), err, strings.Join(w.trace, "\n"))
}

// shrink removes operations for as long as the history fails in the same way.
func shrink(ops []op, failure error, try func([]op) error) []op {
	want := failureSignature(failure)
	for size := len(ops) / 2; size > 0; size /= 2 {
		for at := 0; at+size <= len(ops); {
			fewer := slices.Concat(ops[:at], ops[at+size:])
			if failureSignature(try(fewer)) == want {
				ops = fewer
			} else {
				at += size
			}
		}
	}
	return ops
}

// failureSignature strips names and numbers from an error, so that failures can be compared.
func failureSignature(err error) string {
	if err == nil {
		return ""
	}
	var out []string
	for word := range strings.FieldsSeq(err.Error()) {
		if !strings.ContainsAny(word, "0123456789/:[]") {
			out = append(out, word)
		}
	}
	return strings.Join(out[:min(6, len(out))], " ")
}
