// SPDX-License-Identifier: Apache-2.0

//go:build !cgo

package program

import (
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Like the runtime's monitor, the thread that is checked exists before the call, and is not the caller's.
func TestRelaxTimers(t *testing.T) {
	t.Parallel()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	done := make(chan struct{})
	go func() {
		relaxTimers()
		close(done)
	}()
	<-done
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(slack) != timerSlack {
		t.Errorf("the slack is %v (%v), want %v", time.Duration(slack), err, timerSlack)
	}
}
