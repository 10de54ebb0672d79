// SPDX-License-Identifier: Apache-2.0

//go:build race

package sim_test

// defaultSeeds is small: the simulation has no goroutines, so the race detector only makes it slow.
const defaultSeeds = 20
