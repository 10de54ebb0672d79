// SPDX-License-Identifier: Apache-2.0

package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/cmd/internal/program"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/driver/netcheck"
)

const checkLong = `Goes the way of a client from this machine to a Service, or to all Services, and compares what it finds with
what Herald says: the route, the answers to ARP or NDP, and three connections to each TCP port. It sends no data.
ARP and NDP need root on Linux. Run it on a client: on a node, kube-proxy takes the connections at once.

Exit code:
  0  no step has failed
  1  the command could not read the cluster
  2  a step has failed`

const checkExample = `  heraldctl check shop/web
  heraldctl check -n shop
  heraldctl check --from cluster.yaml        on a client without a kubeconfig (see heraldctl dump)`

func checkCommand(s *source) *cobra.Command {
	output := ""
	cmd := &cobra.Command{
		Use:               "check [NAMESPACE/NAME]",
		Short:             "Test whether this machine reaches Services",
		Long:              checkLong,
		Example:           checkExample,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: s.complete(ctl.Services),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var key model.ServiceKey
			if len(args) == 1 {
				if key, err = s.serviceKey(args[0]); err != nil {
					return err
				}
			}
			v, err := s.look(cmd, output, key)
			if err != nil {
				return err
			}
			checks, err := v.Check(cmd.Context(), netcheck.Host{}, s.namespace, key)
			if err == nil {
				err = ctl.PrintChecks(cmd.OutOrStdout(), checks, output)
			}
			if err == nil && slices.ContainsFunc(checks, func(c ctl.Check) bool { return c.Failed }) {
				return program.Exit(exitProblems)
			}
			return err
		},
	}
	s.addFrom(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table, json or yaml")
	return cmd
}
