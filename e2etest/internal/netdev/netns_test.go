// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netdev_test

import (
	"errors"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
)

// errUnshare is set if TestMain could not create a network namespace.
var errUnshare error

// TestMain runs the tests while the first thread, on which it begins, is in another namespace.
func TestMain(m *testing.M) {
	runtime.LockOSThread()
	errUnshare = unix.Unshare(unix.CLONE_NEWNET)
	os.Exit(m.Run())
}

// TestHere checks that Here works while the main thread is in another namespace.
func TestHere(t *testing.T) {
	t.Parallel()
	if errors.Is(errUnshare, unix.EPERM) {
		t.Skip("creating a network namespace requires CAP_SYS_ADMIN")
	}
	if errUnshare != nil {
		t.Fatal(errUnshare)
	}
	own, err := os.Readlink("/proc/thread-self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	if first, _ := os.Readlink(netdev.Here); first == own {
		t.Fatalf("the first thread is in %s, too", first)
	}
	err = netdev.Do(netdev.Here, func() error {
		if in, err := os.Readlink("/proc/thread-self/ns/net"); in != own || err != nil {
			t.Errorf("it works in %s, want %s; %v", in, own, err)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
