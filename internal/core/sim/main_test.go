// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"flag"
	"runtime/debug"
	"testing"
)

const (
	// defaultSeeds takes about 25 seconds of one core for the whole package, and includes one cluster of 100 nodes.
	defaultSeeds = 2500
	// fewSeeds is for -short, and for -race: a simulation has no goroutines that could race.
	fewSeeds = 100
)

var (
	seeds = flag.Uint64("seeds", 0, "how many random histories to go through; 0: 2,500, or 100 with -short or -race")
	trace = flag.Bool("tell", false, "print what happens; for one seed")
	first = flag.Uint64("first-seed", 1, "the first one's seed; 0: another one each time")
)

func TestMain(m *testing.M) {
	flag.Parse()
	switch {
	case *seeds != 0:
	case race || testing.Short():
		*seeds = fewSeeds
	default:
		*seeds = defaultSeeds
	}
	debug.SetGCPercent(400) // the heap is small, and most of it is garbage
	m.Run()
}
