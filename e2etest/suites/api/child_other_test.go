// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package api

import "syscall"

// endsWithParent does nothing: only Linux can kill a child process when the tests are killed.
func endsWithParent() *syscall.SysProcAttr { return nil }
