// SPDX-License-Identifier: Apache-2.0

// Package soak injects bursts of random, overlapping faults into a lab, and checks that Herald recovers from each burst
// and leaks nothing. It asserts the state that the cluster converges to, not the outage, so it can run on a busy host.
//
//	client1 ----------------+-- switch -- node1, node2, node3
//	client2 -- tor (BIRD) --+
package soak
