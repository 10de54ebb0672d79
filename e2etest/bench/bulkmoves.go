// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
)

func bulkMovesBenchmark() benchmark {
	return fleetBenchmark("bulk-moves", report.Scale{Mode: report.L2, Services: 2000}, (*fleet).bulkMoves)
}

// bulkMoves times heraldctl drain for a node that owns all VIPs, and then heraldctl l2 balance for half of them.
func (f *fleet) bulkMoves(ctx context.Context, _ report.Scale) error {
	if err := f.kubectl(ctx, "delete", "service", localService); err != nil { // its node could not be drained
		return err
	}
	first, second, unused := f.nodes[0].name, f.nodes[1].name, f.nodes[2].name
	for _, line := range []string{
		"drain " + unused, "drain " + second, "drain --undo " + second, // all VIPs are now on the first node
		"drain " + first, "drain --undo " + first, "l2 balance",
	} {
		if err := f.awaitNoWrites(ctx, 5*time.Second, fleetTimeout); err != nil {
			return err
		}
		argv := append([]string{filepath.Join(f.opts.Root, "bin", "heraldctl")}, strings.Fields(line)...)
		started := time.Now()
		out, err := f.Exec(ctx, "cp", argv...)
		if err != nil {
			return fmt.Errorf("heraldctl %s: %w", line, err)
		}
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		f.logf("heraldctl %s took %.0f s, and printed %d lines. The last ones:\n%s",
			line, time.Since(started).Seconds(), len(lines), strings.Join(lines[max(len(lines)-4, 0):], "\n"))
	}
	return nil
}
