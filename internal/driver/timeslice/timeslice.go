// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package timeslice tells the kernel when this program wants to run: soon after a packet comes, and not for each timer.
//
// Short time slices: a normal thread that wakes up waits until those before it have had their time slices. Since Linux 6.12 a thread may ask
// for shorter slices of its own. It gets its turn sooner, and the next one later, so that its share of the processor stays what it was (kernel
// documentation, "EEVDF Scheduler"; sched(7)). That takes no privilege. Older kernels ignore it.
//
// Late timers: the runtime of Go waits for its next timer in whole milliseconds, rounded down, and then once more for the rest. Another thread
// of it, which watches the others, sleeps for 20 µs at a time as long as one of them works. Most of what an idle speaker costs is to wake up.
// If the kernel may be late by a millisecond (PR_SET_TIMERSLACK), it wakes all of them up once.
package timeslice

import (
	"fmt"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// slice is the shortest that the kernel grants, in nanoseconds.
	slice = 100_000
	// slack is how late a timer may be, in nanoseconds.
	slack = 1_000_000
)

// Restart asks for both, and executes this program anew: a thread can ask for itself only, and passes both on to the threads that it makes, but
// the runtime has made some already when main begins. In the program that was executed anew, Restart returns nil and does nothing.
func Restart() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	have, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || have == slack {
		return os.NewSyscallError("prctl", err)
	}
	if err := shorten(); err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, slack, 0, 0, 0); err != nil {
		return os.NewSyscallError("prctl", err)
	}
	// The kernel leaves the timers of a thread alone that has a policy such as SCHED_FIFO. So would it after each restart.
	if have, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || have != slack {
		return os.NewSyscallError("prctl", err)
	}
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	return os.NewSyscallError("execve", syscall.Exec(program, os.Args, os.Environ()))
}

// shorten asks for short slices. It changes nothing if the user chose another policy, such as SCHED_FIFO.
func shorten() error {
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		return os.NewSyscallError("sched_getattr", err)
	}
	if attr.Policy != unix.SCHED_NORMAL && attr.Policy != unix.SCHED_BATCH {
		return nil
	}
	attr.Runtime = slice
	return os.NewSyscallError("sched_setattr", unix.SchedSetAttr(0, attr, 0))
}
