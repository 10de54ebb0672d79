// SPDX-License-Identifier: Apache-2.0

//go:build race

package sim_test

// These are small: the simulation has no goroutines, so the race detector only makes it slow.
const defaultSeeds, defaultNodes, defaultAddresses = 20, 15, 10
