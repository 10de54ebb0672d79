// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

const drainLong = `Takes a node out of service: it hands its L2 VIPs over, withdraws its BGP routes, and gets
no new ones. The command returns when that is done. It changes nothing if no other node can announce
one of its Services. Pods are not evicted (see kubectl drain), and the control-plane VIP does not move.

With speaker.netAdmin, the node goes on serving its established TCP connections. With --wait, the command
returns when these have ended, or when speaker.connectionHandoffTimeout has expired: then you can switch the
node off. --wait changes nothing if connection draining does not work on the nodes involved.

The node stays drained until you run the command with --undo, also after Ctrl-C or a reboot. You need the
permission to patch the Node: the command sets the annotation heraldlb.io/drain.`

// withdrawalTimeout limits the wait until a drained node has given up its VIPs and routes.
const withdrawalTimeout = time.Minute

func drainCommand(s *source) *cobra.Command {
	var wait, undo bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Take a node out of service, and wait for its connections",
		Long:  drainLong,
		Example: `  heraldctl drain node2 --wait
  heraldctl drain node2 --undo`,
		Args:              oneArgument("name one node: heraldctl drain NODE"),
		ValidArgsFunction: s.complete(ctl.Nodes),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := s.connect()
			if err != nil {
				return err
			}
			if undo {
				return undoDrain(cmd, api, args[0])
			}
			return runDrain(cmd, s, api, args[0], wait)
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "return when the node serves no connection any more")
	cmd.Flags().BoolVar(&undo, "undo", false, "put the node back into service")
	cmd.MarkFlagsMutuallyExclusive("wait", "undo")
	return cmd
}

func undoDrain(cmd *cobra.Command, api client.Client, node string) error {
	if err := ctl.SetDrained(cmd.Context(), api, node, false); err != nil {
		return err
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "Node %s is no longer drained.\n", node)
	return err
}

func runDrain(cmd *cobra.Command, s *source, api client.Client, node string, wait bool) error {
	c, err := s.read(cmd, api, model.ServiceKey{})
	if err != nil {
		return err
	}
	printNotes(cmd, c)
	drain := ctl.NewView(c).Drain(node)
	if err := drain.Check(wait); err != nil {
		return err
	}
	printWarning(cmd, drain.Warning())
	if err := ctl.SetDrained(cmd.Context(), api, node, true); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Node %s stays drained until you run: heraldctl drain %[1]s --undo\n", node)
	return followDrain(cmd, s, api, node, wait)
}

// printWarning prints a warning, unless it is empty.
func printWarning(cmd *cobra.Command, warning string) {
	if warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "heraldctl: warning:", warning)
	}
}

// followDrain prints the state of a drained node whenever that changes, until the drain is done.
func followDrain(cmd *cobra.Command, s *source, api client.Client, node string, wait bool) error {
	deadline := time.Now().Add(withdrawalTimeout)
	withdrawn := false // it stays true while a speaker that has restarted does not know yet
	printed := ""
	for {
		c, err := s.read(cmd, api, model.ServiceKey{})
		if err != nil {
			return err
		}
		progress, err := ctl.NewView(c).Drain(node).Progress(wait)
		if err != nil {
			return err
		}
		if progress.Text != printed {
			fmt.Fprintln(cmd.OutOrStdout(), progress.Text)
			printed = progress.Text
		}
		if progress.Done {
			return nil
		}
		withdrawn = withdrawn || progress.Withdrawn
		if !withdrawn && time.Now().After(deadline) {
			return fmt.Errorf("node %q has not given up its VIPs and routes after %s: "+
				"see heraldctl status, and the log of its speaker", node, withdrawalTimeout)
		}
		if !sleep(cmd.Context(), pollInterval, nil) {
			return fmt.Errorf("stopped waiting: node %q stays drained", node)
		}
	}
}
