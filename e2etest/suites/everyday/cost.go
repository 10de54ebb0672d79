// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
)

// Kind is a kind of harm that can be seen from outside the load balancer.
type Kind string

// The kinds of harm. Connections are counted separately for L2 and BGP, because an event can be harmless in only one.
const (
	brokenL2  Kind = "broken-l2"   // established connections that were reset, or hung for 10 s
	brokenBGP Kind = "broken-bgp"  // the same, through the router
	failedL2  Kind = "failed-l2"   // new connections without a response in dialTimeout
	failedBGP Kind = "failed-bgp"  // the same, through the router
	outage    Kind = "outage-s"    // seconds in which new connections to an L2 VIP failed
	lostPaths Kind = "lost-paths"  // next hops that the router lost, even for a moment
	changedIP Kind = "changed-ips" // Services that lost or changed an IP
	lostPods  Kind = "lost-pods"   // healthy Pods that were deleted
	podSYNs   Kind = "pod-syns"    // SYNs that reached Pods while no client connected
	excessARP Kind = "excess-arp"  // ARP packets above arpLimit, in the busiest second of a switch port
	alarms    Kind = "alarms"      // working Services that were reported as not announced
)

// Cost is the harm that an event has done. A missing kind is zero.
type Cost map[Kind]int

// String lists the kinds that are not zero.
func (c Cost) String() string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(c)) {
		if c[kind] > 0 {
			parts = append(parts, fmt.Sprintf("%s=%d", kind, c[kind]))
		}
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, " ")
}

// Avoidable returns the part of a cost that exceeds what the event inherently costs.
func (e Event) Avoidable(cost Cost) Cost {
	avoidable := Cost{}
	for kind, n := range cost {
		if n > e.inherent[kind] {
			avoidable[kind] = n - e.inherent[kind]
		}
	}
	return avoidable
}

// isWorse reports whether a cost exceeds a baseline in any kind. An outage is rounded, so it must be more than a
// second longer.
func isWorse(cost, baseline Cost) bool {
	for kind, n := range cost {
		limit := baseline[kind]
		if kind == outage {
			limit++
		}
		if n > limit {
			return true
		}
	}
	return false
}

// Record is a directory with the latest cost of each event for one implementation.
type Record string

// HeraldRecord returns Herald's Record in the source tree at root.
func HeraldRecord(root string) Record {
	return Record(filepath.Join(root, "bin", "everyday", "herald"))
}

// MetalLBRecord returns MetalLB's Record in the source tree at root.
func MetalLBRecord(root string) Record {
	return Record(filepath.Join(root, "bin", "everyday", "metallb"))
}

func (r Record) path(e Event) string { return filepath.Join(string(r), e.Name+".json") }

func (r Record) forget(e Event) error {
	if err := os.Remove(r.path(e)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (r Record) save(e Event, cost Cost) error {
	data, err := json.Marshal(cost)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(r), 0o755); err != nil {
		return err
	}
	return os.WriteFile(r.path(e), data, 0o644)
}

func (r Record) load(e Event) (cost Cost, err error) {
	data, err := os.ReadFile(r.path(e))
	if err != nil {
		return nil, fmt.Errorf("read the cost of %s: %w", e.Name, err)
	}
	err = json.Unmarshal(data, &cost)
	return cost, err
}

// Compare writes a table of the recorded costs, and returns the number of events in which Herald is worse than MetalLB.
// An event that is missing from a record is an error.
func Compare(w io.Writer, events []Event, herald, metallb Record) (worse int, err error) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "EVENT\tMETALLB\tHERALD\tVERDICT")
	var errs []error
	for _, e := range events {
		ours, ourErr := herald.load(e)
		theirs, theirErr := metallb.load(e)
		if err := errors.Join(ourErr, theirErr); err != nil {
			errs = append(errs, err)
			continue
		}
		verdict := "ok"
		switch {
		case !isWorse(ours, theirs):
		case e.exception:
			verdict = "worse, accepted"
		default:
			verdict = "WORSE"
			worse++
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", e.Name, theirs, ours, verdict)
	}
	return worse, errors.Join(append(errs, table.Flush())...)
}
