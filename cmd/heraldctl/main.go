// SPDX-License-Identifier: Apache-2.0

// Command heraldctl answers questions about Herald in a cluster: who has which
// address, and why a Service has none or gets no traffic. On request it has
// another node answer for an address.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/cmd/internal/program"
	"github.com/heraldlb/herald/internal/ctl"
)

// version is set at build time.
var version = "dev"

const long = `heraldctl shows which Service has which address, and why.

  heraldctl status                        what is wrong in the whole cluster
  heraldctl addresses                     all addresses, with their Services and nodes
  heraldctl explain service shop/web      the address of a Service, who announces it, and what is wrong
  heraldctl check shop/web                test the way from this machine to a Service
  heraldctl l2 owners                     the node that answers for each address
  heraldctl l2 move shop/web --to node2   move the addresses of a Service to another node
  heraldctl bgp sessions                  the BGP sessions and their errors
  heraldctl bgp explain shop/web          the routers that have the routes of a Service
  heraldctl ui                            all of this as a picture in your browser, live
  heraldctl dump cluster.yaml             save the state, so that somebody else can look at it
  heraldctl explain service shop/web --from cluster.yaml

  heraldctl migrate                       replace MetalLB with Herald, step by step
  heraldctl migrate from kube-vip         the same for kube-vip, cilium or servicelb
  heraldctl vip manifest --address IP     an address for the control plane, before there is a cluster

It uses the permissions of your kubeconfig or, inside a Pod, of the ServiceAccount. Only l2 move, l2 balance
and migrate change something in the cluster.`

func main() {
	cmd := command()
	asPlugin(cmd, os.Args)
	os.Exit(program.Run(context.Background(), cmd))
}

func command() *cobra.Command {
	s := &source{}
	cmd := &cobra.Command{
		Use:     "heraldctl",
		Short:   "Show which Service has which address, and why",
		Long:    long,
		Version: version,
	}
	cmd.SetOut(ctl.EscapeControls(os.Stdout))
	cmd.SetErr(ctl.EscapeControls(os.Stderr))
	explain := &cobra.Command{
		Use:               "explain",
		Short:             "Explain the state of a Service",
		ValidArgsFunction: s.complete(ctl.Services),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && strings.Contains(args[0], "/") {
				return explainService(cmd, s, args[0])
			}
			if len(args) > 0 {
				return fmt.Errorf("%q cannot be explained: heraldctl explain service NAMESPACE/NAME", args[0])
			}
			return cmd.Help()
		},
	}
	s.addFrom(explain)
	explain.AddCommand(explainServiceCommand(s))
	cmd.AddCommand(statusCommand(s), addressesCommand(s), explain, checkCommand(s), l2Command(s), bgpCommand(s), uiCommand(s), dumpCommand(s),
		migrateCommand(s), vipCommand(), program.Version(version))
	f := cmd.PersistentFlags()
	f.StringVar(&s.kubeconfig, "kubeconfig", "", "kubeconfig file (default: $KUBECONFIG, else ~/.kube/config, else the Pod's ServiceAccount)")
	f.StringVar(&s.context, "context", "", "context of the kubeconfig (default: the current context)")
	f.StringVarP(&s.namespace, "namespace", "n", "", "namespace of the Services")
	f.StringVar(&s.heraldNamespace, "herald-namespace", "", "Herald's own namespace (default: the namespace of the IPAddressPools, else metallb-system)")
	f.StringVar(&s.lbClass, "lb-class", "", "the --lb-class that Herald runs with (default: read from its Pods)")
	f.BoolVar(&s.ignoreExcludeLB, "ignore-exclude-lb", false, "whether Herald runs with --ignore-exclude-lb (default: read from its Pods)")
	offer(cmd, "namespace", s.complete(ctl.Namespaces))
	return cmd
}
