// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/boot"
	"github.com/heraldlb/herald/e2etest/internal/cgroup"
)

func isolateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "isolate COMMAND [ARGS...]",
		Short: "Run a command without a lab, in namespaces and a cgroup of its own: what it starts ends with it",
		Args:  cobra.MinimumNArgs(1),
		RunE:  func(cmd *cobra.Command, args []string) error { return isolate(cmd.Context(), args) },
	}
	cmd.Flags().SetInterspersed(false)
	return cmd
}

func isolate(ctx context.Context, args []string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("own program: %w", err)
	}
	group, err := cgroup.Make("herald-isolate")
	if err != nil {
		return err
	}
	cmd := boot.Command(self, "isolated", nil, group, args[0], args[1:]...)
	cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWNET
	// If this process is killed, the kernel tells the host to end. It means the thread, so the thread must stay.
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
