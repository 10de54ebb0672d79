// SPDX-License-Identifier: Apache-2.0

package api

import "syscall"

// endsWithParent makes the kernel kill a child process when the tests are killed.
func endsWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
