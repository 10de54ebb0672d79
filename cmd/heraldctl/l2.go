// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

const l2Long = `Each VIP that is announced with ARP or NDP has one owner: the node that answers for it. These
commands show the owners, and move VIPs to other nodes. New connections do not fail during a move.
Established connections survive it with the chart value speaker.netAdmin; without that, most of them
break (see docs/how-to/connection-handoff.md).`

func l2Command(s *source) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "l2",
		Short: "Show and change the node that answers for a VIP",
		Long:  l2Long,
		Args:  cobra.NoArgs,
		RunE:  showHelp,
	}
	cmd.AddCommand(ownersCommand(s), moveCommand(s), balanceCommand(s))
	return cmd
}

const ownersLong = `Shows the node that answers for each VIP, the nodes that could take over, and the number of VIPs
of each node. If Services share VIPs, one node answers for all of them. If no node answers, see
heraldctl explain service.`

func ownersCommand(s *source) *cobra.Command {
	var f ctl.OwnersFilter
	var output string
	cmd := &cobra.Command{
		Use:   "owners",
		Short: "Show the node that answers for each VIP",
		Long:  ownersLong,
		Example: `  heraldctl l2 owners                  all VIPs
  heraldctl l2 owners --node node1     the VIPs of node1
  heraldctl l2 owners -n shop -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := s.view(cmd, output, model.ServiceKey{})
			if err != nil {
				return err
			}
			f.Namespace = s.namespace
			list, err := v.L2().Owners(f)
			if err != nil {
				return err
			}
			return ctl.PrintOwners(cmd.OutOrStdout(), list, v.L2().Shares(), output)
		},
	}
	s.addFromFlag(cmd)
	cmd.Flags().StringVar(&f.Node, "node", "", "show only the VIPs of this node")
	completeFlag(cmd, "node", s.complete(ctl.Nodes))
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table, wide, json or yaml")
	return cmd
}

const moveLong = `Moves the VIPs of a Service to another node, and waits until that node answers. You need the
permission to patch the Service: the command sets the annotation heraldlb.io/l2-move-to, and removes it again.

The VIPs can move again later, for example when the node fails. To prefer certain nodes permanently,
use preferredNodeSelectors of the L2Advertisement. The command refuses a node that has a lower preference
than the current owner, because the VIPs would move back.`

func moveCommand(s *source) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:               "move NAMESPACE/NAME --to NODE",
		Short:             "Move the VIPs of a Service to another node",
		Long:              moveLong,
		Example:           "  heraldctl l2 move shop/web --to node2",
		Args:              oneArgument("name one Service: heraldctl l2 move NAMESPACE/NAME --to NODE"),
		ValidArgsFunction: s.complete(ctl.Services),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runMove(cmd, s, args[0], to)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "node that should answer for the VIPs")
	completeFlag(cmd, "to", s.complete(ctl.Nodes))
	return cmd
}

func runMove(cmd *cobra.Command, s *source, service, to string) error {
	if to == "" {
		return fmt.Errorf("say which node: heraldctl l2 move %s --to NODE", service)
	}
	key, err := s.serviceKey(service)
	if err != nil {
		return err
	}
	api, err := s.connect()
	if err != nil {
		return err
	}
	c, err := s.read(cmd, api, key)
	if err != nil {
		return err
	}
	printNotes(cmd, c)
	l2 := ctl.NewView(c).L2()
	m, done, err := l2.Move(key, to)
	if err != nil {
		return err
	}
	if done {
		fmt.Fprintf(cmd.OutOrStdout(), "Node %s answers for Service %s already.\n", to, key)
		return nil
	}
	printWarning(cmd, l2.MoveWarning(m))
	return applyMove(cmd, api, c.Namespace, m)
}

// applyMove applies a move, and prints a line when it has completed. The namespace is Herald's.
func applyMove(cmd *cobra.Command, api client.Client, namespace string, m ctl.Move) error {
	if err := ctl.ApplyMove(cmd.Context(), api, namespace, m, time.Now()); err != nil {
		return err
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "Service %s moved from node %s to node %s.\n", m.Service, m.From, m.To)
	return err
}

const balanceLong = `Moves VIPs, one after the other, until all nodes answer for about the same number of them.
If a move fails, the command continues with the next one.`

func balanceCommand(s *source) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Balance the number of VIPs between nodes",
		Long:  balanceLong,
		Example: `  heraldctl l2 balance --dry-run
  heraldctl l2 balance`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runBalance(cmd, s, dryRun)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the moves, but do not make them")
	return cmd
}

func runBalance(cmd *cobra.Command, s *source, dryRun bool) error {
	api, err := s.connect()
	if err != nil {
		return err
	}
	c, err := s.read(cmd, api, model.ServiceKey{})
	if err != nil {
		return err
	}
	printNotes(cmd, c)
	l2 := ctl.NewView(c).L2()
	moves := l2.Balance()
	printWarning(cmd, l2.MoveWarning(moves...))
	if len(moves) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "Nothing to move: the addresses are balanced.")
	}
	var errs []error
	for _, m := range moves {
		if dryRun {
			fmt.Fprintf(cmd.OutOrStdout(), "Service %s would move from node %s to node %s.\n", m.Service, m.From, m.To)
			continue
		}
		if err := applyMove(cmd, api, c.Namespace, m); err != nil {
			errs = append(errs, err)
			if cmd.Context().Err() != nil {
				break
			}
		}
	}
	return errors.Join(errs...)
}
