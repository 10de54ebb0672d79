// SPDX-License-Identifier: Apache-2.0

// Package compat applies the same random edits to Herald and to MetalLB, and compares the resulting Service IPs, BGP
// routes and ARP replies.
//
// The comparison has no exceptions. Instead, the generator avoids the cases that
// docs/migrate-from-metallb.md#differences-from-metallb lists, and its comments name the relevant section of that page.
package compat
