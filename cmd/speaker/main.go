// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command speaker runs on every node and makes the network send the traffic of
// external addresses to the node that owns them.
package main

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/cmd/internal/program"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/speaker"
)

// version is set at build time.
var version = "dev"

const long = `The speaker runs on each node. The speakers agree which node answers for an external address. This node
answers ARP and NDP requests for it. With BGP, each node announces routes to its routers.

The speaker needs the network namespace of the node and the capability NET_RAW. With --net-admin, it needs NET_ADMIN, too.

If the description of a flag names an environment variable in brackets, the variable sets the default.`

func main() {
	if os.Getenv("GOGC") == "" {
		// Mostly idle, and on every node: collecting four times as often costs little, and saves a third of the heap (docs/decisions/0005).
		debug.SetGCPercent(25)
	}
	os.Exit(program.Run(context.Background(), command()))
}

func command() *cobra.Command {
	o := speaker.Options{L2: l2.DefaultConfig()}
	cmd := program.Daemon(&cobra.Command{
		Use:     "speaker",
		Short:   "Announce external addresses of Services from this node",
		Long:    long,
		Version: version,
	}, func(ctx context.Context, cfg *rest.Config, log *slog.Logger) error {
		return speaker.Run(ctx, cfg, o, log)
	})
	cmd.AddCommand(vipCommand())
	f := cmd.Flags()
	f.StringVar(&o.NodeName, "node-name", os.Getenv("METALLB_NODE_NAME"), "name of the node of this speaker [METALLB_NODE_NAME]")
	f.StringVar(&o.PodName, "pod-name", os.Getenv("METALLB_POD_NAME"), "name of the Pod of this speaker; it or its DaemonSet owns the status objects [METALLB_POD_NAME]")
	f.BoolVar(&o.IgnoreExcludeLB, "ignore-exclude-lb", false, "also announce from nodes with the label node.kubernetes.io/exclude-from-external-load-balancers")
	program.ServeFlags(cmd, &o.Options, &o.Ports)
	f.StringVar(&o.GossipBindAddr, "ml-bindaddr", os.Getenv("METALLB_ML_BIND_ADDR"), "address for messages between speakers; the other speakers must reach it [METALLB_ML_BIND_ADDR]")
	f.IntVar(&o.GossipBindPort, "ml-bindport", gossip.DefaultPort, "TCP and UDP port for messages between speakers, the same on all nodes [METALLB_ML_BIND_PORT]")
	f.StringVar(&o.GossipLabels, "ml-labels", os.Getenv("METALLB_ML_LABELS"), "label selector of the speaker Pods (default: this speaker is alone) [METALLB_ML_LABELS]")
	f.StringVar(&o.GossipSecretPath, "ml-secret-key-path", os.Getenv("METALLB_ML_SECRET_KEY_PATH"), "directory of the mounted Secret with the key of these messages [METALLB_ML_SECRET_KEY_PATH]")
	f.DurationVar(&o.FailoverAfter, "failover-after", liveness.DefaultDeadInterval, "how long a node may be silent before its addresses move; at most 10s, the same on all nodes")
	f.DurationVar(&o.L2.Probe, "l2-probe", o.L2.Probe, "how long to ask whether another machine uses a new address; 0: do not ask")
	f.DurationVar(&o.L2.MaxProbeBackoff, "l2-probe-max-backoff", o.L2.MaxProbeBackoff, "longest time until the speaker asks again for an address that is in use")
	f.DurationVar(&o.L2.Refresh, "l2-refresh", o.L2.Refresh, "time between two announcements of an address; 0: no repetition")
	f.IntVar(&o.L2.Rate, "l2-announce-rate", o.L2.Rate, "how many announcements and probes the node may send in a second; it may save up for two seconds; 0: no limit")
	f.DurationVar(&o.L2ProxyTimeout, "l2-proxy-timeout", election.DefaultProxyTimeout, "how long addresses stay with a node that works while its speaker is away")
	f.DurationVar(&o.L2DrainLimit, "l2-drain-limit", election.DefaultEndpointDrain, "how long an address with externalTrafficPolicy Local stays with a node whose Pods terminate and still serve")
	f.DurationVar(&o.L2SpreadAfter, "l2-spread-after", election.DefaultSpreadDelay, "at a cold start, time from the start of the last speaker until the late nodes get their addresses")
	f.BoolVar(&o.NetAdmin, "net-admin", false, "set rules in the kernel: connections outlive a move, and gateways, egress and waking clients work")
	f.DurationVar(&o.ConnectionDrainTimeout, "connection-drain-timeout", election.DefaultDrainTimeout, "with --net-admin, how long a node still serves the connections of an address that has left it; 0: not at all")
	f.Func("cluster-network", "with --net-admin, a network of Pods that the podCIDRs of the Nodes do not name; may be repeated", func(text string) error {
		p, err := netip.ParsePrefix(text)
		o.ClusterNetworks = append(o.ClusterNetworks, p)
		return err
	})
	f.StringVar(&o.ExclusionsFile, "excludel2-config", "", "file with patterns of interfaces to ignore (default: interfaces of container networks)")
	f.DurationVar(&o.BGPAnnounceDelay, "bgp-announce-delay", 25*time.Millisecond, "how long a new route waits for kube-proxy; with externalTrafficPolicy Local it also waits for the health check node port")
	f.DurationVar(&o.BGPDrainWait, "bgp-drain-wait", 2*time.Second, "how long the speaker waits before it withdraws its routes when it stops, so that routers can prefer other nodes")
	f.Int32Var(&o.BGPStatusLimit, "bgp-status-limit", 2000, "write ServiceBGPStatus objects only while nodes times Services with BGP are at most so many; 0: never")
	f.BoolVar(&o.NoBFD, "no-bfd", false, "do not use BFD, for nodes on which another program does")
	f.StringVar(&o.SavedPlan, "saved-plan", "", "file for the last plan; after a restart, the speaker uses it until the API server answers (default: none)")
	f.DurationVar(&o.SavedPlanMaxAge, "saved-plan-max-age", 24*time.Hour, "how long the speaker uses a saved plan without the API server; 0: not at all")
	if port := os.Getenv("METALLB_ML_BIND_PORT"); port != "" {
		cobra.CheckErr(f.Set("ml-bindport", port))
	}
	return cmd
}
