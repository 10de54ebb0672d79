// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"net/netip"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/l2"
	"github.com/heraldlb/herald/internal/ctl/render"
)

const l2Long = `Each L2 VIP has one owner: the node that answers ARP and NDP for it. Moving a VIP breaks most
established connections unless speaker.netAdmin is set (see docs/net-admin.md#connection-handoff).`

func l2Command(s *source) *cobra.Command {
	cmd := groupCommand("l2", "List and move L2 VIPs", ownersCommand(s), moveCommand(s), balanceCommand(s))
	cmd.Long = l2Long
	return cmd
}

const ownersLong = `Lists each VIP's owner, the nodes that could take over, and the number of VIPs per node.`

func ownersCommand(s *source) *cobra.Command {
	var f l2.OwnersFilter
	var output render.Format
	cmd := &cobra.Command{
		Use:     "owners",
		Short:   "List VIP owners",
		Long:    ownersLong,
		Example: `  heraldctl l2 owners --node node1`,
		Args:    cobra.NoArgs,
		RunE: s.withView(func(cmd *cobra.Command, v *ctl.View, _ model.ServiceKey) error {
			f.Namespace = s.namespaceFilter()
			list, err := l2.Owners(v, f)
			if err != nil {
				return err
			}
			return l2.PrintOwners(cmd.OutOrStdout(), list, l2.Shares(v), output)
		}),
	}
	s.addFromFlag(cmd)
	cmd.Flags().StringVar(&f.Node, "node", "", "filter by node")
	completeFlag(cmd, "node", s.complete(&corev1.NodeList{}))
	s.addAllNamespacesFlag(cmd)
	addTableFlags(cmd, &output)
	return cmd
}

const moveLong = `Moves a Service's VIPs and waits for the new owner to answer. Requires permission to patch
Services, to set the temporary heraldlb.io/l2-move-to annotation. If the Service has several IPs of one family,
--ip moves just one.

This does not pin the VIPs; use the L2Advertisement's preferredNodeSelectors for that. Moves to a less
preferred node are refused.`

const moveExample = `  heraldctl l2 move shop/web --to node2
  heraldctl l2 move shop/dns --ip 192.168.2.136 --to node3`

func moveCommand(s *source) *cobra.Command {
	var to string
	var ip netip.Addr
	cmd := &cobra.Command{
		Use:               "move NAMESPACE/NAME --to NODE",
		Short:             "Move a Service's VIPs to another node",
		Long:              moveLong,
		Example:           moveExample,
		Args:              oneArgument("specify one Service: heraldctl l2 move NAMESPACE/NAME --to NODE"),
		ValidArgsFunction: s.complete(&corev1.ServiceList{}),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if to == "" {
				return fmt.Errorf("--to is required: heraldctl l2 move %s --to NODE", args[0])
			}
			return nil
		},
		RunE: s.withView(func(cmd *cobra.Command, v *ctl.View, key model.ServiceKey) error {
			return runMove(cmd, s, v, key, ip, to)
		}),
	}
	cmd.Flags().StringVar(&to, "to", "", "destination node")
	cmd.Flags().TextVar(&ip, "ip", netip.Addr{}, "move only this `IP` (default: all of the Service's)")
	completeFlag(cmd, "to", s.complete(&corev1.NodeList{}))
	return cmd
}

func runMove(cmd *cobra.Command, s *source, v *ctl.View, key model.ServiceKey, ip netip.Addr, to string) error {
	api, err := s.connect()
	if err != nil {
		return err
	}
	moves, err := l2.Moves(v, key, ip, to)
	if err != nil {
		return err
	}
	if len(moves) == 0 {
		subject := l2.Move{Service: key, IP: ip}.Subject()
		fmt.Fprintf(cmd.OutOrStdout(), "Node %s already answers for %s.\n", to, subject)
		return nil
	}
	printWarning(cmd, l2.MoveWarning(v, moves...))
	return applyMoves(cmd, api, v.Cluster.Namespace, moves)
}

// applyMoves applies moves, and prints a line for each that completes. The namespace is Herald's.
func applyMoves(cmd *cobra.Command, api client.Client, namespace string, moves []l2.Move) error {
	return l2.ApplyMoves(cmd.Context(), api, namespace, moves, func(m l2.Move) {
		fmt.Fprintf(cmd.OutOrStdout(), "%s moved from node %s to node %s.\n", m.Subject(), m.From, m.To)
	})
}

const balanceLong = `Moves VIPs in batches until they are spread evenly, continuing if a move fails. If a Service
has several IPs of one family, it first spreads these across the nodes.`

func balanceCommand(s *source) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:     "balance",
		Short:   "Spread VIPs evenly across nodes",
		Long:    balanceLong,
		Example: `  heraldctl l2 balance --dry-run`,
		Args:    cobra.NoArgs,
		RunE: s.withView(func(cmd *cobra.Command, v *ctl.View, _ model.ServiceKey) error {
			return runBalance(cmd, s, v, dryRun)
		}),
	}
	addDryRunFlag(cmd.Flags(), &dryRun, "only print the moves")
	return cmd
}

func runBalance(cmd *cobra.Command, s *source, v *ctl.View, dryRun bool) error {
	api, err := s.connect()
	if err != nil {
		return err
	}
	moves := l2.Balance(v)
	printWarning(cmd, l2.MoveWarning(v, moves...))
	if len(moves) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "Nothing to move: the addresses are balanced.")
	}
	if !dryRun {
		return applyMoves(cmd, api, v.Cluster.Namespace, moves)
	}
	for _, m := range moves {
		fmt.Fprintf(cmd.OutOrStdout(), "%s would move from node %s to node %s.\n", m.Subject(), m.From, m.To)
	}
	return nil
}
