// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package probe observes a load balancer from outside: outages, broken connections and API writes.
package probe
