// SPDX-License-Identifier: Apache-2.0

//go:build !cgo

package program

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestRelaxTimers(t *testing.T) {
	t.Parallel()
	relaxTimers()
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(slack) != timerSlack {
		t.Errorf("the slack is %v (%v), want %v", time.Duration(slack), err, timerSlack)
	}
}
