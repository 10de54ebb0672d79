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
break (see docs/how-to/connection-draining.md).`

func l2Command(s *source) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "l2",
		Short: "Show and change the node that answers for a VIP",
		Long:  l2Long,
		Args:  cobra.NoArgs,
		RunE:  showHelp,
	}
	cmd.AddCommand(ownersCommand(s), moveCommand(s), balanceCommand(s), drainCommand(s))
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
			list, err := v.Owners(f)
			if err != nil {
				return err
			}
			return ctl.PrintOwners(cmd.OutOrStdout(), list, v.Shares(), output)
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
	m, done, err := ctl.NewView(c).Move(key, to)
	if err != nil {
		return err
	}
	if done {
		fmt.Fprintf(cmd.OutOrStdout(), "Node %s answers for Service %s already.\n", to, key)
		return nil
	}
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
	moves := ctl.NewView(c).Balance()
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

const drainLong = `Moves all VIPs of a node to other nodes. With speaker.netAdmin, the node goes on serving its
established connections. With --wait, the command returns when these have ended, or when
speaker.connectionDrainTimeout has expired: then you can switch the node off.

New VIPs may go to the node again, and it keeps its BGP routes and its Pods. To take it out of service, also give it
the label node.kubernetes.io/exclude-from-external-load-balancers: it then gets no VIP, and withdraws its BGP routes.`

// drainPollInterval is the time between two checks of a node that still serves connections.
const drainPollInterval = 2 * time.Second

func drainCommand(s *source) *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use:               "drain NODE",
		Short:             "Move all VIPs away from a node, and wait for its connections",
		Long:              drainLong,
		Example:           "  heraldctl l2 drain node2 --wait",
		Args:              oneArgument("name one node: heraldctl l2 drain NODE"),
		ValidArgsFunction: s.complete(ctl.Nodes),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runDrain(cmd, s, args[0], wait)
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "return when the node serves no connection any more")
	return cmd
}

// runDrain drains a node once or, with wait, until it is done. It prints the node's state whenever that changes.
func runDrain(cmd *cobra.Command, s *source, node string, wait bool) error {
	api, err := s.connect()
	if err != nil {
		return err
	}
	printed := ""
	for {
		d, err := drainOnce(cmd, s, api, node, wait)
		if err != nil {
			return err
		}
		if d.Text != printed {
			fmt.Fprintln(cmd.OutOrStdout(), d.Text)
			printed = d.Text
		}
		if d.Done || !wait {
			return nil
		}
		if !sleep(cmd.Context(), drainPollInterval, nil) {
			return cmd.Context().Err()
		}
	}
}

// drainOnce reads the cluster, and moves away the VIPs that the node owns now.
func drainOnce(cmd *cobra.Command, s *source, api client.Client, node string, wait bool) (ctl.Drain, error) {
	c, err := s.read(cmd, api, model.ServiceKey{})
	if err != nil {
		return ctl.Drain{}, err
	}
	d, err := ctl.NewView(c).Drain(node, wait)
	if err != nil {
		return ctl.Drain{}, err
	}
	for _, m := range d.Moves {
		if err := applyMove(cmd, api, c.Namespace, m); err != nil {
			return ctl.Drain{}, err
		}
	}
	return d, nil
}
