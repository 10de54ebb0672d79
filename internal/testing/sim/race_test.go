// SPDX-License-Identifier: Apache-2.0

//go:build race

package sim_test

// The defaults of the flags -seeds, -nodes and -vips are small here: the simulation has no goroutines, so the race
// detector only makes it slow.
const (
	defaultSeeds = 20
	defaultNodes = 15
	defaultVIPs  = 10
)
