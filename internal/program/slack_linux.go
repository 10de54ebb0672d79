// SPDX-License-Identifier: Apache-2.0

package program

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is by how much the kernel may delay a timer. Go's own timers are no more precise than this.
const timerSlack = time.Millisecond

// relaxTimers sets the timer slack of all threads; see PR_SET_TIMERSLACK(2const). While any goroutine runs, the
// runtime's monitor thread sleeps for only 20 microseconds at a time. With the default slack, those wakeups are a fifth
// of the CPU time of a daemon that mostly waits.
func relaxTimers() {
	// It fails only in a build with cgo, which then uses a little more CPU time.
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
}
