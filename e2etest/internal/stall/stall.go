// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package stall detects CPU stalls. In a virtual machine, the hypervisor may pause a CPU for a while, with all that
// waits for it, and nothing in the guest can prevent that.
package stall

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const every = 5 * time.Millisecond

// Harmful is how long a CPU must stall to make a node look dead.
const Harmful = 100 * time.Millisecond

// Watch starts a real-time thread on each CPU, which wakes up every 5 ms and measures how late it is. Other processes
// cannot delay it. Each harmful stall is reported to logf. The returned function ends the watch, and returns the
// longest stall. Watch needs root.
func Watch(ctx context.Context, logf func(format string, args ...any)) func() (time.Duration, error) {
	ctx, cancel := context.WithCancel(ctx)
	var (
		wg      sync.WaitGroup
		mu      sync.Mutex // guards the fields below
		longest time.Duration
		failed  error
	)
	var allowed unix.CPUSet
	failed = unix.SchedGetaffinity(0, &allowed)
	for cpu := range len(allowed) * 64 {
		if !allowed.IsSet(cpu) {
			continue
		}
		wg.Go(func() {
			runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
			if err := pinRealtime(cpu); err != nil {
				mu.Lock()
				failed = fmt.Errorf("watch CPU %d: %w", cpu, err)
				mu.Unlock()
				return
			}
			for before := time.Now(); ctx.Err() == nil; {
				pause := unix.NsecToTimespec(every.Nanoseconds())
				_ = unix.Nanosleep(&pause, nil) // too short a sleep does no harm
				now := time.Now()
				late := now.Sub(before) - every
				before = now
				mu.Lock()
				longest = max(longest, late)
				mu.Unlock()
				if late >= Harmful {
					logf("%s: CPU %d stalled for %v", time.Now().UTC().Format(time.TimeOnly), cpu,
						late.Round(time.Millisecond))
				}
			}
		})
	}
	return func() (time.Duration, error) {
		cancel()
		wg.Wait()
		return longest, failed
	}
}

// pinRealtime pins the calling thread to one CPU, with a priority above all normal threads.
func pinRealtime(cpu int) error {
	var set unix.CPUSet
	set.Set(cpu)
	if err := unix.SchedSetaffinity(0, &set); err != nil {
		return fmt.Errorf("sched_setaffinity: %w", err)
	}
	attr := unix.SchedAttr{
		Size:     unix.SizeofSchedAttr,
		Policy:   unix.SCHED_FIFO,
		Priority: 1,
		Flags:    unix.SCHED_FLAG_RESET_ON_FORK,
	}
	if err := unix.SchedSetAttr(0, &attr, 0); err != nil {
		return fmt.Errorf("sched_setattr: %w", err)
	}
	return nil
}
