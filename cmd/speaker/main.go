// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command speaker runs on every node and announces LoadBalancer IPs with ARP, NDP and BGP.
package main

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/cmd/internal/program"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/speaker"
)

// version is set at build time.
var version = "dev"

const long = `The speaker runs on each node. The speakers elect an owner for each LoadBalancer IP, which
answers ARP and NDP requests for it. With BGP, each node announces routes to its routers.

The speaker needs the network namespace of the node and the capability NET_RAW.
With --net-admin, it needs NET_ADMIN, too.

If the description of a flag names an environment variable in brackets, the variable sets the default.`

func main() {
	if os.Getenv("GOGC") == "" {
		// The speaker is mostly idle and runs on every node: collecting garbage four times as often costs
		// little, and saves a third of the heap (docs/decisions/0026).
		debug.SetGCPercent(25)
	}
	os.Exit(program.Run(context.Background(), command()))
}

func command() *cobra.Command {
	o := speaker.Options{L2: l2.DefaultConfig()}
	cmd := program.Daemon(&cobra.Command{
		Use:     "speaker",
		Short:   "Announce the LoadBalancer IPs of Services from this node",
		Long:    long,
		Version: version,
	}, func(ctx context.Context, cfg *rest.Config, log *slog.Logger) error {
		return speaker.Run(ctx, cfg, o, log)
	})
	cmd.AddCommand(vipCommand(), preflightCommand())
	f := cmd.Flags()
	f.StringVar(&o.NodeName, "node-name", os.Getenv("METALLB_NODE_NAME"),
		"name of the node of this speaker [METALLB_NODE_NAME]")
	f.StringVar(&o.PodName, "pod-name", os.Getenv("METALLB_POD_NAME"),
		"name of the Pod of this speaker; it or its DaemonSet owns the status objects [METALLB_POD_NAME]")
	f.BoolVar(&o.IgnoreExcludeLB, "ignore-exclude-lb", false,
		"also announce from nodes with the label node.kubernetes.io/exclude-from-external-load-balancers")
	program.ServeFlags(cmd, &o.Options, &o.Ports)
	f.StringVar(&o.SavedPlan, "saved-plan", "",
		"file for the last plan; after a restart, the speaker uses it until the API server answers (default: none)")
	f.DurationVar(&o.SavedPlanMaxAge, "saved-plan-max-age", 24*time.Hour,
		"how long the speaker uses a saved plan without the API server; 0: not at all")
	f.BoolVar(&o.HealthChecks, "health-checks", true,
		"move VIPs away from a node that hangs; move a VIP or withdraw its route if TCP clients get no answer "+
			"and another node works; the same on all nodes")
	f.DurationVar(&o.AnnounceDelay, "announce-delay", 25*time.Millisecond,
		"minimum time that a node gives kube-proxy before it announces a new VIP, with L2 or BGP; "+
			"with externalTrafficPolicy Local it also waits for the health check node port")
	addGossipFlags(f, &o)
	addL2Flags(f, &o)
	addDatapathFlags(f, &o)
	addBGPFlags(f, &o)
	return cmd
}

// addGossipFlags adds the flags of the protocol between speakers.
func addGossipFlags(f *pflag.FlagSet, o *speaker.Options) {
	f.StringVar(&o.GossipBindAddr, "ml-bindaddr", os.Getenv("METALLB_ML_BIND_ADDR"),
		"address for messages between speakers; the other speakers must reach it [METALLB_ML_BIND_ADDR]")
	f.IntVar(&o.GossipBindPort, "ml-bindport", gossip.DefaultPort,
		"TCP and UDP port for messages between speakers, the same on all nodes [METALLB_ML_BIND_PORT]")
	f.StringVar(&o.GossipLabels, "ml-labels", os.Getenv("METALLB_ML_LABELS"),
		"label selector of the speaker Pods (default: this speaker is alone) [METALLB_ML_LABELS]")
	f.StringVar(&o.GossipSecretPath, "ml-secret-key-path", os.Getenv("METALLB_ML_SECRET_KEY_PATH"),
		"directory of the mounted Secret with the key of these messages [METALLB_ML_SECRET_KEY_PATH]")
	f.DurationVar(&o.FailoverAfter, "failover-after", liveness.DefaultDeadInterval,
		"dead interval: how long a node may miss heartbeats before its VIPs fail over; from 250ms to 10s, "+
			"the same on all nodes")
	if port := os.Getenv("METALLB_ML_BIND_PORT"); port != "" {
		cobra.CheckErr(f.Set("ml-bindport", port))
	}
}

// addL2Flags adds the flags of ARP and NDP.
func addL2Flags(f *pflag.FlagSet, o *speaker.Options) {
	f.DurationVar(&o.L2.Probe, "l2-probe", o.L2.Probe,
		"duration of address conflict detection before a new VIP is announced; 0: off")
	f.DurationVar(&o.L2.MaxProbeBackoff, "l2-probe-max-backoff", o.L2.MaxProbeBackoff,
		"maximum backoff between probes for a VIP that another host uses")
	f.DurationVar(&o.L2.Refresh, "l2-refresh", o.L2.Refresh,
		"interval of periodic gratuitous ARP and unsolicited neighbour advertisements; 0: off")
	f.IntVar(&o.L2.Limit, "l2-rate-limit", o.L2.Limit,
		"maximum number of ARP packets, including replies, that the speaker sends in any second; "+
			"also paces NDP announcements; 0: off")
	f.BoolVar(&o.L2AnswerPing, "l2-answer-ping", false,
		"answer ping (ICMP echo) for all VIPs in L2 mode, not only for those from DHCP")
	f.DurationVar(&o.L2ProxyTimeout, "l2-proxy-timeout", election.DefaultProxyTimeout,
		"how long a healthy node keeps its VIPs while its speaker is down; a backup does proxy ARP/NDP for it")
	f.DurationVar(&o.L2TerminatingTimeout, "l2-terminating-timeout", election.DefaultEndpointDrain,
		"how long a VIP with externalTrafficPolicy Local stays on a node "+
			"whose Pods are terminating but still serving")
	f.StringVar(&o.ExclusionsFile, "excludel2-config", "",
		"file with patterns of interfaces to ignore (default: interfaces of container networks)")
}

// addDatapathFlags adds the flags of the features that need NET_ADMIN.
func addDatapathFlags(f *pflag.FlagSet, o *speaker.Options) {
	f.BoolVar(&o.NetAdmin, "net-admin", false,
		"program nftables and routing rules for connection draining, policy routing, egress IPs "+
			"and the reset of stale connections")
	f.DurationVar(&o.ConnectionHandoffTimeout, "connection-handoff-timeout", election.DefaultDrainTimeout,
		"with --net-admin, how long a node keeps serving established connections "+
			"to a VIP that it no longer announces; 0: no connection draining")
	f.Uint32Var(&o.ConnectionHandoffRate, "connection-handoff-rate", speaker.DefaultDrainRate,
		"with --net-admin, the most packets per second that a node forwards to others for connection draining")
	f.Uint16Var(&o.ConnectionHandoffPort, "connection-handoff-port", speaker.DefaultDrainPort,
		"with --net-admin, the UDP port of the VXLAN tunnel for connection draining between subnets")
	const clusterNetworkHelp = "with --net-admin, a Pod CIDR that is not among the podCIDRs of the Nodes; " +
		"may be repeated"
	f.Func("cluster-network", clusterNetworkHelp, func(text string) error {
		p, err := netip.ParsePrefix(text)
		o.ClusterNetworks = append(o.ClusterNetworks, p)
		return err
	})
}

// addBGPFlags adds the flags of BGP and BFD.
func addBGPFlags(f *pflag.FlagSet, o *speaker.Options) {
	f.DurationVar(&o.BGPShutdownDelay, "bgp-shutdown-delay", 2*time.Second,
		"how long the speaker waits before it withdraws its routes when it stops, "+
			"so that routers can prefer other nodes")
	f.DurationVar(&o.BGPConflictHoldDown, "bgp-conflict-hold-down", bgp.DefaultHoldDown,
		"how long a session is left to another program on the node, such as the CNI, "+
			"after its last connection or attempt to connect; 0: take the session as soon as it is free, and keep it")
	f.Int32Var(&o.BGPStatusLimit, "bgp-status-limit", 2000,
		"write ServiceBGPStatus objects only while the number of nodes times BGP Services is at most this; 0: never")
	f.BoolVar(&o.NoBFD, "no-bfd", false,
		"do not use BFD, for nodes on which another process binds its ports")
}
