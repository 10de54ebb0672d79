// SPDX-License-Identifier: Apache-2.0

// Package cli is the command tree of heraldctl. It parses flags, and calls the other packages under ctl.
package cli

import (
	"cmp"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/program"
)

const long = `heraldctl installs, inspects and operates Herald.

  heraldctl install --addresses RANGE   install Herald with a pool of IPs
  heraldctl status                      find problems in the whole cluster
  heraldctl explain shop/web            find out why a Service is unreachable
  heraldctl diff -f pools.yaml          predict how an edit would affect Services
  heraldctl ui                          show a live diagram in your browser

It uses your kubeconfig or, inside a Pod, the ServiceAccount. Only install, upgrade, uninstall, migrate,
drain, l2 move and l2 balance modify the cluster.`

// New returns the root command. build selects the images to install, and provides the version.
func New(build charts.Build) *cobra.Command {
	return rootCommand(newSource(build))
}

func rootCommand(s *source) *cobra.Command {
	version := cmp.Or(s.build.Version, "dev")
	cmd := &cobra.Command{
		Use:     "heraldctl",
		Short:   "Install, inspect and operate Herald",
		Long:    long,
		Version: version,
	}
	// Users of the cluster write much of what is printed, and must not send escape sequences to the terminal.
	cmd.SetOut(render.EscapeControls(os.Stdout))
	cmd.SetErr(render.EscapeControls(os.Stderr))
	cmd.AddCommand(
		installCommand(s),
		upgradeCommand(s),
		uninstallCommand(s),
		statusCommand(s),
		addressesCommand(s),
		explainCommand(s),
		diffCommand(s),
		checkCommand(s),
		l2Command(s),
		bgpCommand(s),
		drainCommand(s),
		uiCommand(s),
		dumpCommand(s),
		migrateCommand(s),
		vipCommand(s.build),
		optionsCommand(s),
		program.Version(version),
	)
	s.addGlobalFlags(cmd)
	return cmd
}

// groupCommand returns a command that only groups others. On its own, it shows its help.
func groupCommand(use, short string, subcommands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(subcommands...)
	return cmd
}

// oneArgument accepts exactly one argument. Otherwise it fails with the message.
func oneArgument(message string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) != 1 {
			return errors.New(message)
		}
		return nil
	}
}
