// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package stall measures whether the machine's processors run. On a virtual machine one of them may stand still for a while, with all
// that waits for it, and nothing in this machine is to blame or can help.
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

// Harmful is how long a processor must stand still to make a node look dead.
const Harmful = 100 * time.Millisecond

// Watch starts a thread for each processor that goes before all others, wakes up every 5 ms, and looks how late it is. Other processes
// do not delay it. Each harmful stall is told to say. The function returned ends the watch, and returns the longest stall. It needs root.
func Watch(ctx context.Context, say func(format string, args ...any)) func() (time.Duration, error) {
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
			if err := goBeforeOthers(cpu); err != nil {
				mu.Lock()
				failed = fmt.Errorf("watch processor %d: %w", cpu, err)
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
					say("%s: processor %d stood still for %v", time.Now().UTC().Format(time.TimeOnly), cpu, late.Round(time.Millisecond))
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

// goBeforeOthers gives the calling thread to one processor, and a priority above all normal ones.
func goBeforeOthers(cpu int) error {
	var set unix.CPUSet
	set.Set(cpu)
	if err := unix.SchedSetaffinity(0, &set); err != nil {
		return fmt.Errorf("sched_setaffinity: %w", err)
	}
	attr := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}
	if err := unix.SchedSetAttr(0, &attr, 0); err != nil {
		return fmt.Errorf("sched_setattr: %w", err)
	}
	return nil
}
