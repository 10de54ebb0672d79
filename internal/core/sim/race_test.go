// SPDX-License-Identifier: Apache-2.0

//go:build race

package sim_test

// race reports whether the tests run with the race detector.
const race = true
