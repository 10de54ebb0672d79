// SPDX-License-Identifier: Apache-2.0

// Command heraldctl installs Herald, explains why a Service has no IP or is unreachable, moves VIPs, drains nodes, and
// migrates from other load balancers.
package main

import (
	"context"
	"errors"
	"os"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/cmd/internal/program"
	"github.com/heraldlb/herald/internal/ctl"
)

// The linker sets these.
var (
	version  = "dev"
	registry = charts.DefaultRegistry //nolint:gochecknoglobals // make release pushes to any registry
)

// thisBuild returns the images that belong to this binary. A binary from go install has no version of its own, and uses
// that of its chart.
func thisBuild() charts.Build {
	if version == "dev" {
		return charts.Build{Registry: registry}
	}
	return charts.Build{Version: version, Registry: registry}
}

const long = `heraldctl installs, inspects and operates Herald.

  heraldctl install --addresses RANGE   install Herald with a pool of IPs
  heraldctl status                      find problems in the whole cluster
  heraldctl explain shop/web            find out why a Service is unreachable
  heraldctl ui                          show a live diagram in your browser

It uses your kubeconfig or, inside a Pod, the ServiceAccount. Only install, upgrade, uninstall, migrate,
drain, l2 move and l2 balance modify the cluster.`

func main() {
	ctrllog.SetLogger(logr.Discard()) // informers would log on the terminal
	cmd := command()
	adaptToPlugin(cmd, os.Args)
	os.Exit(program.Run(context.Background(), cmd))
}

// command returns the root command.
func command() *cobra.Command {
	s := &source{}
	cmd := &cobra.Command{
		Use:     "heraldctl",
		Short:   "Install, inspect and operate Herald",
		Long:    long,
		Version: version,
	}
	cmd.SetOut(ctl.EscapeControls(os.Stdout))
	cmd.SetErr(ctl.EscapeControls(os.Stderr))
	cmd.AddCommand(
		installCommand(s),
		upgradeCommand(s),
		uninstallCommand(s),
		statusCommand(s),
		addressesCommand(s),
		explainCommand(s),
		checkCommand(s),
		l2Command(s),
		bgpCommand(s),
		drainCommand(s),
		uiCommand(s),
		dumpCommand(s),
		migrateCommand(s),
		vipCommand(),
		program.Version(version),
	)
	s.addGlobalFlags(cmd)
	return cmd
}

// showHelp is the action of a command that only groups others.
func showHelp(cmd *cobra.Command, _ []string) error {
	return cmd.Help()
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
