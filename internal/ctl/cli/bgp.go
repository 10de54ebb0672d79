// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"iter"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/bgp"
	"github.com/heraldlb/herald/internal/ctl/render"
)

func bgpCommand(s *source) *cobra.Command {
	return groupCommand("bgp", "Show BGP sessions and routes",
		sessionsCommand(s), routesCommand(s), explainBGPCommand(s))
}

// addBGPFlags adds the flags that all bgp commands have.
func addBGPFlags(s *source, cmd *cobra.Command, f *bgp.Filter) {
	s.addFromFlag(cmd)
	cmd.Flags().StringVar(&f.Node, "node", "", "filter by node")
	cmd.Flags().StringVar(&f.Peer, "peer", "", "filter by BGPPeer")
	completeFlag(cmd, "node", s.complete(&corev1.NodeList{}))
	completeFlag(cmd, "peer", s.complete(&v1beta2.BGPPeerList{}))
}

const sessionsLong = `Lists BGP sessions with their state, prefixes (sent and expected), hold time, BFD state and error.
-o wide adds the last error of established sessions.`

func sessionsCommand(s *source) *cobra.Command {
	var f bgp.Filter
	var output render.Format
	cmd := &cobra.Command{
		Use:     "sessions",
		Short:   "List BGP sessions",
		Long:    sessionsLong,
		Example: `  heraldctl bgp sessions --peer tor1`,
		Args:    cobra.NoArgs,
		RunE: s.withView(func(cmd *cobra.Command, v *ctl.View, _ model.ServiceKey) error {
			list, err := bgp.Sessions(v, f)
			if err != nil {
				return err
			}
			switch {
			case len(list) > 0:
			case f.Node != "" || f.Peer != "":
				fmt.Fprintln(cmd.ErrOrStderr(), "No BGP session or valid BGPPeer matches.")
			default:
				fmt.Fprintln(cmd.ErrOrStderr(), "No BGP sessions: no valid BGPPeer selects a node with a speaker.")
			}
			return bgp.PrintSessions(cmd.OutOrStdout(), list, output)
		}),
	}
	addBGPFlags(s, cmd, &f)
	s.addAllNamespacesFlag(cmd)
	addTableFlags(cmd, &output)
	return cmd
}

const routesLong = `Lists advertised routes with their attributes and Services.
If SESSION is down, the route is not being advertised.`

func routesCommand(s *source) *cobra.Command {
	var f bgp.Filter
	var output render.Format
	cmd := &cobra.Command{
		Use:               "routes [NAMESPACE/NAME]",
		Short:             "List advertised routes",
		Long:              routesLong,
		Example:           `  heraldctl bgp routes shop/web --node node1`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: s.complete(&corev1.ServiceList{}),
		RunE: s.withView(func(cmd *cobra.Command, v *ctl.View, key model.ServiceKey) error {
			f.Service = key
			f.Namespace = s.namespaceFilter()
			routes, err := bgp.Routes(v, f)
			if err != nil {
				return err
			}
			if isEmpty(routes) {
				fmt.Fprintln(cmd.ErrOrStderr(),
					"No routes found. To see why, run heraldctl bgp explain NAMESPACE/NAME.")
			}
			return bgp.PrintRoutes(cmd.OutOrStdout(), routes, output)
		}),
	}
	addBGPFlags(s, cmd, &f)
	s.addAllNamespacesFlag(cmd)
	addTableFlags(cmd, &output)
	return cmd
}

func isEmpty[T any](items iter.Seq[T]) bool {
	for range items {
		return false
	}
	return true
}

const explainBGPLong = `Shows which routers were sent a Service's routes, why the others were not, and which
events would break its connections.`

func explainBGPCommand(s *source) *cobra.Command {
	var f bgp.Filter
	var output render.Format
	cmd := &cobra.Command{
		Use:               "explain NAMESPACE/NAME",
		Short:             "Diagnose a Service's BGP routes",
		Long:              explainBGPLong,
		Example:           `  heraldctl bgp explain shop/web`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: s.complete(&corev1.ServiceList{}),
		RunE: s.withView(func(cmd *cobra.Command, v *ctl.View, key model.ServiceKey) error {
			f.Service = key
			explanation, err := bgp.Explain(v, f)
			if err != nil {
				return err
			}
			return bgp.PrintExplanation(cmd.OutOrStdout(), explanation, output)
		}),
	}
	addBGPFlags(s, cmd, &f)
	addOutputFlag(cmd, &output)
	return cmd
}
