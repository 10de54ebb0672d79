// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package kube

import "syscall"

// limitSilence does nothing: only Linux has TCP_USER_TIMEOUT.
func limitSilence(_, _ string, _ syscall.RawConn) error { return nil }
