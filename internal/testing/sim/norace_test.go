// SPDX-License-Identifier: Apache-2.0

//go:build !race

package sim_test

// The defaults of the flags -seeds, -nodes and -vips.
const (
	defaultSeeds = 5000
	defaultNodes = 30
	defaultVIPs  = 300
)
