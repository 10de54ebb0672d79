// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package program

// relaxTimers does nothing, because the daemons run only on Linux.
func relaxTimers() {}
