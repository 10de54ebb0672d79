// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/check"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/driver/netcheck"
	"github.com/heraldlb/herald/internal/program"
)

const checkLong = `Tests the path from this host to one or all Services: the route, ARP or NDP (requires root on Linux),
and three connections to each TCP port. It sends no data. Run it on a client: on a node, kube-proxy
intercepts the connections.

Exit code:
  0  passed
  1  cannot read the cluster
  2  failed`

const checkExample = `  heraldctl check shop/web
  heraldctl check --from cluster.yaml`

func checkCommand(s *source) *cobra.Command {
	var output render.Format
	cmd := &cobra.Command{
		Use:               "check [NAMESPACE/NAME]",
		Short:             "Test connectivity from this host to Services",
		Long:              checkLong,
		Example:           checkExample,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: s.complete(&corev1.ServiceList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, err := s.optionalServiceKey(args)
			if err != nil {
				return err
			}
			return runCheck(cmd, s, key, output)
		},
	}
	s.addFromFlag(cmd)
	s.addAllNamespacesFlag(cmd)
	addOutputFlag(cmd, &output)
	return cmd
}

// runCheck tests the given Service, or all Services if key is zero, and prints the results.
func runCheck(cmd *cobra.Command, s *source, key model.ServiceKey, output render.Format) error {
	v, err := s.view(cmd, key)
	if err != nil {
		return err
	}
	checks, err := check.Run(cmd.Context(), v, netcheck.Host{}, s.namespaceFilter(), key)
	if err != nil {
		return err
	}
	if err := check.Print(cmd.OutOrStdout(), checks, output); err != nil {
		return err
	}
	if slices.ContainsFunc(checks, func(c check.Check) bool { return c.Failed }) {
		return program.Exit(exitProblems)
	}
	return nil
}
