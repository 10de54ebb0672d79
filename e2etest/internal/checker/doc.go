// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package checker notices when two hosts answer for one address.
//
// A change of owner is normal: A answers, then B does. It is wrong when the older owner still answers after the newer
// one has begun (A..B..A): clients then send packets to a host that no longer expects them, or send half of them here
// and half there. The time for which that lasts is the overlap.
//
//	A  ######################                     ######         A again, a left-over: overlap from B's start to here
//	B                    ########################################
//	                     |-| overlap of a handover
//
// Find is pure: the received claims go in, overlaps come out. Watcher listens on the LAN bridge of a lab, and also
// probes every VIP that it has seen, many times a second, because an owner sends nothing unless it is asked.
package checker
