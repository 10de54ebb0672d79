// SPDX-License-Identifier: Apache-2.0

//go:build linux

package boot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/cgroup"
)

// Isolate runs a command in new namespaces and a new cgroup. Its descendants are killed when it or this process exits.
// The calling program must call Main when its first argument is Role.
func Isolate(ctx context.Context, args []string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("own program: %w", err)
	}
	group, err := cgroup.Make("herald-isolate")
	if err != nil {
		return err
	}
	cmd := Command(self, "isolated", nil, group, args[0], args[1:]...)
	cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWNET
	// The parent-death signal fires when the parent thread exits, so keep this thread alive.
	runtime.LockOSThread()
	cmd.SysProcAttr.Pdeathsig = unix.SIGTERM
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err = cmd.Start(); err == nil {
		stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(unix.SIGTERM) })
		defer stop()
		err = cmd.Wait()
	}
	// The host has removed its cgroup, unless it could not start.
	return errors.Join(err, cgroup.Remove(group))
}
