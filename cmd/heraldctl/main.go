// SPDX-License-Identifier: Apache-2.0

// Command heraldctl inspects Herald in a cluster: which Service has which LoadBalancer IP, and why a Service has none
// or gets no traffic. It also moves VIPs between nodes, drains nodes, and migrates from other load balancers.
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

const long = `heraldctl shows which Service has which LoadBalancer IP, and why.

  heraldctl status                        what is wrong in the whole cluster
  heraldctl addresses                     all LoadBalancer IPs, with their Services and nodes
  heraldctl explain service shop/web      the IPs of a Service, who announces them, and what is wrong
  heraldctl check shop/web                test connectivity from this host to a Service
  heraldctl l2 owners                     the node that answers ARP and NDP for each VIP
  heraldctl l2 move shop/web --to node2   move the VIPs of a Service to another node
  heraldctl bgp sessions                  the BGP sessions and their errors
  heraldctl bgp explain shop/web          the routers that have the routes of a Service
  heraldctl drain node2 --wait            take a node out of service, and wait for its connections
  heraldctl ui                            all of this as a live diagram in your browser
  heraldctl dump cluster.yaml             save the state, so that somebody else can look at it
  heraldctl explain service shop/web --from cluster.yaml

  heraldctl migrate                       replace MetalLB with Herald, step by step
  heraldctl migrate from kube-vip         the same for kube-vip, cilium or servicelb
  heraldctl vip manifest --address IP     a VIP for the control plane, before there is a cluster

It uses the permissions of your kubeconfig or, inside a Pod, of the ServiceAccount. Only l2 move, l2 balance,
drain and migrate change something in the cluster.`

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
		Short:   "Show which Service has which LoadBalancer IP, and why",
		Long:    long,
		Version: version,
	}
	cmd.SetOut(ctl.EscapeControls(os.Stdout))
	cmd.SetErr(ctl.EscapeControls(os.Stderr))
	cmd.AddCommand(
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
