// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/e2etest/internal/boot"
)

func isolateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "isolate COMMAND [ARGS...]",
		Short: "Run a command without a lab, in namespaces and a cgroup of its own: what it starts ends with it",
		Args:  cobra.MinimumNArgs(1),
		RunE:  func(cmd *cobra.Command, args []string) error { return boot.Isolate(cmd.Context(), args) },
	}
	cmd.Flags().SetInterspersed(false)
	return cmd
}
