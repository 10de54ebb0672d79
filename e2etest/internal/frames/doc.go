// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package frames encodes and decodes ARP (RFC 826) and Neighbor Discovery (RFC 4861) frames. It is deliberately
// independent of Herald's implementation, so that the two do not share bugs.
package frames
