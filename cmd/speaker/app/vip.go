// SPDX-License-Identifier: Apache-2.0

//go:build linux

package app

import (
	"context"
	"log/slog"

	"github.com/spf13/cobra"

	corevip "github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/program"
	"github.com/heraldlb/herald/speaker/vip"
)

const vipLong = `Serves the control-plane VIP without a cluster or credentials. Requires host networking, NET_RAW
and NET_ADMIN. Deploy it with "heraldctl vip manifest".`

// vipCommand returns the subcommand that serves the VIP of the Kubernetes API servers, rather than those of Services.
func vipCommand() *cobra.Command {
	var c corevip.Config
	cmd := &cobra.Command{Use: "vip", Short: "Serve the control-plane VIP", Long: vipLong}
	cmd.Flags().AddFlagSet(program.VIPFlags(&c))
	return program.Logging(cmd, func(ctx context.Context, log *slog.Logger) error { return vip.Run(ctx, c, log) })
}
