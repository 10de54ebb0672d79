// SPDX-License-Identifier: Apache-2.0

//go:build !race

package sim_test

const defaultSeeds, defaultNodes, defaultAddresses = 1000, 30, 300
