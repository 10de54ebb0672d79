// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

func bgpCommand(s *source) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bgp",
		Short: "Show BGP sessions and routes",
		Args:  cobra.NoArgs,
		RunE:  showHelp,
	}
	cmd.AddCommand(sessionsCommand(s), routesCommand(s), explainBGPCommand(s))
	return cmd
}

// addBGPFlags adds the flags that all bgp commands have.
func addBGPFlags(s *source, cmd *cobra.Command, f *ctl.BGPFilter, output *string) {
	s.addFromFlag(cmd)
	cmd.Flags().StringVar(&f.Node, "node", "", "show only this node")
	cmd.Flags().StringVar(&f.Peer, "peer", "", "show only this BGPPeer")
	cmd.Flags().StringVarP(output, "output", "o", "table", "table, wide, json or yaml")
	completeFlag(cmd, "node", s.complete(ctl.Nodes))
	completeFlag(cmd, "peer", s.complete(ctl.Peers))
}

const sessionsLong = `Shows the BGP sessions between nodes and routers: their state, since when, the prefixes
that the router has (of those that it should have), the state of BFD, and the error. -o wide also shows the
last error of sessions that are up.`

func sessionsCommand(s *source) *cobra.Command {
	var f ctl.BGPFilter
	var output string
	cmd := &cobra.Command{
		Use:   "sessions",
		Short: "Show the BGP sessions",
		Long:  sessionsLong,
		Example: `  heraldctl bgp sessions
  heraldctl bgp sessions --peer tor1 -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := s.view(cmd, output, model.ServiceKey{})
			if err != nil {
				return err
			}
			list, err := v.BGP().Sessions(f)
			if err != nil {
				return err
			}
			switch {
			case len(list) > 0:
			case f.Node != "" || f.Peer != "":
				fmt.Fprintln(cmd.ErrOrStderr(), "There is no such BGP session, and no valid BGPPeer for it.")
			default:
				fmt.Fprintln(cmd.ErrOrStderr(), "There is no BGP session, because no valid BGPPeer selects a node.")
			}
			return ctl.PrintSessions(cmd.OutOrStdout(), list, output)
		},
	}
	addBGPFlags(s, cmd, &f, &output)
	return cmd
}

const routesLong = `Shows the routes that nodes announce to routers, their attributes, and their Services.
If SESSION is down, the router does not have the route.`

func routesCommand(s *source) *cobra.Command {
	var f ctl.BGPFilter
	var output string
	cmd := &cobra.Command{
		Use:   "routes [NAMESPACE/NAME]",
		Short: "Show the routes that nodes announce",
		Long:  routesLong,
		Example: `  heraldctl bgp routes
  heraldctl bgp routes shop/web --node node1
  heraldctl bgp routes --peer tor1 -o yaml`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: s.complete(ctl.Services),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			f.Service, err = s.optionalServiceKey(args)
			if err != nil {
				return err
			}
			v, err := s.view(cmd, output, f.Service)
			if err != nil {
				return err
			}
			list, err := v.BGP().Routes(f)
			if err != nil {
				return err
			}
			if len(list) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(),
					"There is no such route. To see why, run heraldctl bgp explain NAMESPACE/NAME.")
			}
			return ctl.PrintRoutes(cmd.OutOrStdout(), list, output)
		},
	}
	addBGPFlags(s, cmd, &f, &output)
	return cmd
}

const explainBGPLong = `Shows for each node and router whether the router has the routes of a Service.
If not, it shows why, and what to do. It also says which events break the established connections of
the Service, and how to keep them.`

func explainBGPCommand(s *source) *cobra.Command {
	var f ctl.BGPFilter
	var output string
	cmd := &cobra.Command{
		Use:   "explain NAMESPACE/NAME",
		Short: "Show which routers have the routes of a Service, and why others do not",
		Long:  explainBGPLong,
		Example: `  heraldctl bgp explain shop/web
  heraldctl bgp explain shop/web --peer tor1 -o json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: s.complete(ctl.Services),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			f.Service, err = s.serviceKey(args[0])
			if err != nil {
				return err
			}
			v, err := s.view(cmd, output, f.Service)
			if err != nil {
				return err
			}
			explanation, err := v.BGP().Explain(f)
			if err != nil {
				return err
			}
			return ctl.PrintBGPExplanation(cmd.OutOrStdout(), explanation, output)
		},
	}
	addBGPFlags(s, cmd, &f, &output)
	return cmd
}
