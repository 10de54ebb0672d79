// SPDX-License-Identifier: Apache-2.0

//go:build linux

package timeslice

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/netnstest"
)

func TestMain(m *testing.M) {
	if err := Restart(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// TestThreads: threads of the runtime, and threads that are made later, have short slices and late timers.
//
//nolint:paralleltest // it is about all threads of the process
func TestThreads(t *testing.T) {
	const others = 20
	var all, looked sync.WaitGroup
	all.Add(others)
	for range others {
		looked.Go(func() {
			runtime.LockOSThread() // never unlocked: a thread each
			all.Done()
			all.Wait() // so that none of them is used twice
			if got, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); got != slack {
				t.Errorf("timers may be %d ns late, want %d; %v", got, slack, err)
			}
		})
	}
	looked.Wait()
	threads, err := filepath.Glob("/proc/self/task/*")
	if err != nil || len(threads) == 0 {
		t.Fatalf("threads %v, %v", threads, err)
	}
	for _, thread := range threads {
		tid, err := strconv.Atoi(filepath.Base(thread))
		if err != nil {
			t.Fatal(err)
		}
		switch attr, err := unix.SchedGetAttr(tid, 0); {
		case err != nil: // it ended meanwhile
		case attr.Runtime == 0:
			netnstest.Skip(t, "this kernel knows no time slices of a thread of its own (Linux 6.12)")
		case attr.Runtime != slice:
			t.Errorf("thread %d has slices of %d ns, want %d", tid, attr.Runtime, slice)
		}
	}
}
