// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package checker detects split brain: two hosts that answer ARP or NDP for the same address.
//
// A change of owner is normal: A answers, then B does. If A still answers after B has started (A..B..A), clients send
// some or all of their traffic to the wrong host. That interval is called an overlap.
//
//	A  ######################                     ######         A again, a left-over: overlap from B's start to here
//	B                    ########################################
//	                     |-| overlap of a switchover
//
// Find is pure: the received claims go in, overlaps come out. Watcher listens on the LAN bridge of a lab, and also
// probes every VIP that it has seen, many times a second, because an owner sends nothing unless it is asked.
package checker
