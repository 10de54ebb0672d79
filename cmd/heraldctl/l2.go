// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

const l2Long = `One node answers for each address that is announced with ARP or NDP. These commands show this node, and
can move an address to another node. New connections do not fail during a move. Most established
connections do (see docs/l2.md).`

func l2Command(s *source) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "l2",
		Short: "Show and change the node that answers for an address",
		Long:  l2Long,
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(ownersCommand(s), moveCommand(s), balanceCommand(s), drainCommand(s))
	return cmd
}

const ownersLong = `Shows the node that answers for each address, the nodes that could take over, and the number of addresses of
each node. If Services share addresses, one node answers for all of them. If no node answers, see
heraldctl explain service.`

func ownersCommand(s *source) *cobra.Command {
	var f ctl.OwnersFilter
	output := ""
	cmd := &cobra.Command{
		Use:   "owners",
		Short: "Show the node that answers for each address",
		Long:  ownersLong,
		Example: `  heraldctl l2 owners                  all addresses
  heraldctl l2 owners --node node1     the addresses of node1
  heraldctl l2 owners -n shop -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := s.look(cmd, output, model.ServiceKey{})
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
	s.addFrom(cmd)
	cmd.Flags().StringVar(&f.Node, "node", "", "show only the addresses of this node")
	offer(cmd, "node", s.complete(ctl.Nodes))
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table, wide, json or yaml")
	return cmd
}

const moveLong = `Moves the addresses of a Service to another node, and waits until that node answers. You need the permission
to patch the Service: the command sets the annotation heraldlb.io/l2-move-to, and removes it again.

The addresses can move again later, for example when the node fails. To prefer certain nodes permanently,
use preferredNodeSelectors of the L2Advertisement. The command refuses a node that has a lower preference
than the present one, because the addresses would move back.`

func moveCommand(s *source) *cobra.Command {
	to := ""
	cmd := &cobra.Command{
		Use:     "move NAMESPACE/NAME --to NODE",
		Short:   "Move the addresses of a Service to another node",
		Long:    moveLong,
		Example: "  heraldctl l2 move shop/web --to node2",

		ValidArgsFunction: s.complete(ctl.Services),
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("name one Service: heraldctl l2 move NAMESPACE/NAME --to NODE")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if to == "" {
				return fmt.Errorf("say which node: heraldctl l2 move %s --to NODE", args[0])
			}
			key, err := s.serviceKey(args[0])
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
			tell(cmd.ErrOrStderr(), c)
			m, done, err := ctl.NewView(c).Move(key, to)
			if err != nil {
				return err
			}
			if done {
				fmt.Fprintf(cmd.OutOrStdout(), "Node %s answers for Service %s already.\n", to, key)
				return nil
			}
			return carry(cmd, api, c.Namespace, m)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "node that should answer for the addresses")
	offer(cmd, "to", s.complete(ctl.Nodes))
	return cmd
}

// carry carries out a move and says so.
func carry(cmd *cobra.Command, api ctl.Patcher, namespace string, m ctl.Move) error {
	if err := ctl.ApplyMove(cmd.Context(), api, namespace, m, time.Now()); err != nil {
		return err
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "Service %s moved from node %s to node %s.\n", m.Service, m.From, m.To)
	return err
}

const balanceLong = `Moves addresses, one after the other, until all nodes answer for about the same number of addresses.
If a move fails, the command continues with the next one.`

func balanceCommand(s *source) *cobra.Command {
	dry := false
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Balance the number of addresses between nodes",
		Long:  balanceLong,
		Example: `  heraldctl l2 balance --dry-run
  heraldctl l2 balance`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			api, err := s.connect()
			if err != nil {
				return err
			}
			c, err := s.read(cmd, api, model.ServiceKey{})
			if err != nil {
				return err
			}
			tell(cmd.ErrOrStderr(), c)
			moves := ctl.NewView(c).Balance()
			if len(moves) == 0 {
				fmt.Fprintln(cmd.OutOrStdout(), "Nothing to move: the addresses are balanced.")
			}
			var failed []error
			for _, m := range moves {
				if dry {
					fmt.Fprintf(cmd.OutOrStdout(), "Service %s would move from node %s to node %s.\n", m.Service, m.From, m.To)
					continue
				}
				if err := carry(cmd, api, c.Namespace, m); err != nil {
					failed = append(failed, err)
					if cmd.Context().Err() != nil {
						break
					}
				}
			}
			return errors.Join(failed...)
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show the moves, but do not make them")
	return cmd
}

const drainLong = `Moves all addresses of a node to other nodes. With speaker.netAdmin, the node goes on serving the connections that it has.
With --wait, the command returns when these have ended, or when speaker.connectionDrainTimeout has: then you can switch the node off.

New addresses may go to the node again. The label node.kubernetes.io/exclude-from-external-load-balancers prevents that.
The command does not change what the node announces with BGP, and it does not move Pods.`

// drainPoll is the time between two looks at a node that still serves connections.
const drainPoll = 2 * time.Second

func drainCommand(s *source) *cobra.Command {
	wait := false
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Move all addresses away from a node, and wait for its connections", Long: drainLong,
		Example: "  heraldctl l2 drain node2 --wait", ValidArgsFunction: s.complete(ctl.Nodes),
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("name one node: heraldctl l2 drain NODE")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := s.connect()
			for said := ""; err == nil; {
				var d ctl.Drain
				if d, err = drain(cmd, s, api, args[0], wait); err == nil && d.Text != said {
					said = d.Text
					fmt.Fprintln(cmd.OutOrStdout(), said)
				}
				if err != nil || d.Done || !wait {
					break
				}
				select {
				case <-cmd.Context().Done():
					err = cmd.Context().Err()
				case <-time.After(drainPoll):
				}
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "return when the node serves no connection any more")
	return cmd
}

// drain looks at a node once, and carries out the moves.
func drain(cmd *cobra.Command, s *source, api ctl.Patcher, node string, wait bool) (ctl.Drain, error) {
	c, err := s.read(cmd, api, model.ServiceKey{})
	if err != nil {
		return ctl.Drain{}, err
	}
	d, err := ctl.NewView(c).Drain(node, wait)
	for i := 0; err == nil && i < len(d.Moves); i++ {
		err = carry(cmd, api, c.Namespace, d.Moves[i])
	}
	return d, err
}
