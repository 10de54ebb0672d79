// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/drain"
	"github.com/heraldlb/herald/internal/sleep"
)

const drainLong = `Moves a node's L2 VIPs away and withdraws its BGP routes, unless that would leave a Service
unannounced. It does not evict Pods or move the control-plane VIP.

--wait also waits until the node's TCP connections close or speaker.connectionHandoffTimeout expires.
It refuses to drain unless connection handoff (speaker.netAdmin) works.

The node stays drained until --undo, even after Ctrl-C or a reboot. Requires permission to patch Nodes,
to set the heraldlb.io/drain annotation.`

func drainCommand(s *source) *cobra.Command {
	var wait, undo, dryRun bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Take a node out of service",
		Long:  drainLong,
		Example: `  heraldctl drain node2 --wait
  heraldctl drain node2 --undo`,
		Args:              oneArgument("specify one node: heraldctl drain NODE"),
		ValidArgsFunction: s.complete(&corev1.NodeList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := s.connect()
			if err != nil {
				return err
			}
			node := trimKind(args[0], "no", "node", "nodes")
			if undo {
				return undoDrain(cmd, api, node)
			}
			if err := checkDrain(cmd, s, node, wait); err != nil {
				return err
			}
			if dryRun {
				fmt.Fprintf(cmd.OutOrStdout(), "Node %s can be drained. Nothing was changed (dry run).\n", node)
				return nil
			}
			return runDrain(cmd, s, api, node, wait)
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait for established connections to close")
	cmd.Flags().BoolVar(&undo, "undo", false, "return the node to service")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only check whether the node can be drained")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "undo")
	cmd.MarkFlagsMutuallyExclusive("wait", "undo")
	return cmd
}

func undoDrain(cmd *cobra.Command, api client.Client, node string) error {
	if err := drain.SetDrained(cmd.Context(), api, node, false); err != nil {
		return err
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "Node %s is no longer drained.\n", node)
	return err
}

// checkDrain returns an error if the node must not be drained, and prints the warnings otherwise.
func checkDrain(cmd *cobra.Command, s *source, node string, wait bool) error {
	v, err := s.view(cmd, model.ServiceKey{})
	if err != nil {
		return err
	}
	d := drain.New(v, node)
	if err := d.Check(wait); err != nil {
		return err
	}
	for _, warning := range d.Warnings() {
		printWarning(cmd, warning)
	}
	return nil
}

// printWarning prints a warning, unless it is empty.
func printWarning(cmd *cobra.Command, warning string) {
	if warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "heraldctl: warning:", warning)
	}
}

// runDrain takes a node out of service, and prints its state whenever that changes, until the drain is done.
func runDrain(cmd *cobra.Command, s *source, api client.Client, node string, wait bool) error {
	if err := drain.SetDrained(cmd.Context(), api, node, true); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Node %s stays drained until you run: heraldctl drain %[1]s --undo\n", node)
	var watchdog drain.Watchdog
	printed := ""
	for {
		c, err := cluster.Read(cmd.Context(), api, s.readOptions(cmd, model.ServiceKey{}))
		if err != nil {
			return err
		}
		progress, err := drain.New(ctl.NewView(c), node).Progress(wait)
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
		if watchdog.Stalled(progress, time.Now()) {
			return fmt.Errorf("node %q has not released its VIPs and routes, and has made no progress for %s: "+
				"check heraldctl status and the speaker's log", node, drain.StallTimeout)
		}
		if !sleep.For(cmd.Context(), pollInterval) {
			return fmt.Errorf("stopped waiting: node %q stays drained", node)
		}
	}
}
