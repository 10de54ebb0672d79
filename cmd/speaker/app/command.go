// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package app defines the speaker's command line. It is not part of main, so that docgen can import it.
package app

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/program"
	"github.com/heraldlb/herald/speaker"
)

const long = `The speaker runs on each node, answering ARP and NDP for LoadBalancer IPs and advertising them over BGP.
It requires host networking and NET_RAW.

An environment variable in brackets sets the flag's default.`

// New returns the root command.
func New(version string) *cobra.Command {
	o := speaker.Options{L2: l2.DefaultConfig()}
	cmd := program.Daemon(&cobra.Command{
		Use:     "speaker",
		Short:   "Announce LoadBalancer IPs from this node",
		Long:    long,
		Version: version,
	}, func(ctx context.Context, cfg *rest.Config, log *slog.Logger) error {
		return speaker.Run(ctx, cfg, o, log)
	})
	cmd.AddCommand(vipCommand(), preflightCommand())
	f := cmd.Flags()
	f.StringVar(&o.NodeName, "node-name", os.Getenv("METALLB_NODE_NAME"),
		"this node's name [METALLB_NODE_NAME]")
	f.StringVar(&o.PodName, "pod-name", os.Getenv("METALLB_POD_NAME"),
		"this Pod's name, for owner references [METALLB_POD_NAME]")
	f.BoolVar(&o.IgnoreExcludeLB, "ignore-exclude-lb", false,
		"ignore the node.kubernetes.io/exclude-from-external-load-balancers label")
	f.BoolVar(&o.DrainOnCordon, "drain-on-cordon", false,
		"move VIPs and BGP traffic away from cordoned nodes, as from other nodes that are leaving")
	program.ServeFlags(cmd, &o.Options, &o.Ports)
	f.StringVar(&o.SavedPlan, "saved-plan", "",
		"file in which to save state, so that the speaker can restart without the API server (default: none)")
	f.StringVar(&o.StateDir, "state-dir", "",
		"directory for the small files that must outlive a reboot (default: that of --saved-plan)")
	f.DurationVar(&o.SavedPlanMaxAge, "saved-plan-max-age", 24*time.Hour,
		"ignore the --saved-plan file if it is older than this; 0 disables the file")
	f.BoolVar(&o.HealthChecks, "health-checks", true,
		"move VIPs away from hung nodes, and report unanswered TCP connections; must match on all nodes")
	f.DurationVar(&o.AnnounceDelay, "announce-delay", 25*time.Millisecond,
		"minimum time to wait for kube-proxy before announcing a new VIP")
	addGossipFlags(f, &o)
	addL2Flags(f, &o)
	addDatapathFlags(f, &o)
	addBGPFlags(f, &o)
	return cmd
}

// addGossipFlags adds the flags of the protocol between speakers.
func addGossipFlags(f *pflag.FlagSet, o *speaker.Options) {
	f.StringVar(&o.GossipBindAddr, "ml-bindaddr", os.Getenv("METALLB_ML_BIND_ADDR"),
		"IP address on which to listen for other speakers [METALLB_ML_BIND_ADDR]")
	f.IntVar(&o.GossipBindPort, "ml-bindport", gossip.DefaultPort,
		"memberlist TCP and UDP port; must match on all nodes [METALLB_ML_BIND_PORT]")
	f.StringVar(&o.GossipLabels, "ml-labels", os.Getenv("METALLB_ML_LABELS"),
		"label selector that finds the other speaker Pods (default: run alone) [METALLB_ML_LABELS]")
	f.StringVar(&o.GossipSecretPath, "ml-secret-key-path", os.Getenv("METALLB_ML_SECRET_KEY_PATH"),
		"mount path of the memberlist Secret [METALLB_ML_SECRET_KEY_PATH]")
	f.DurationVar(&o.FailoverAfter, "failover-after", liveness.DefaultDeadInterval,
		"how long a node may be silent before its VIPs move, 250ms to 10s")
	if port := os.Getenv("METALLB_ML_BIND_PORT"); port != "" {
		cobra.CheckErr(f.Set("ml-bindport", port))
	}
}

// addL2Flags adds the flags of ARP and NDP.
func addL2Flags(f *pflag.FlagSet, o *speaker.Options) {
	f.DurationVar(&o.L2.Probe, "l2-probe", o.L2.Probe,
		"how long to probe a new VIP for conflicts; 0 disables")
	f.DurationVar(&o.L2.MaxProbeBackoff, "l2-probe-max-backoff", o.L2.MaxProbeBackoff,
		"maximum interval between probes of a conflicting VIP")
	f.DurationVar(&o.L2.Refresh, "l2-refresh", o.L2.Refresh,
		"interval at which to repeat gratuitous ARP and NDP announcements for each VIP; 0 disables")
	f.IntVar(&o.L2.Limit, "l2-rate-limit", o.L2.Limit,
		"maximum number of ARP packets sent per second, including replies; also limits NDP; 0 means no limit")
	f.BoolVar(&o.L2AnswerPing, "l2-answer-ping", false,
		"answer ping requests for all L2 VIPs, not only for those leased by DHCP")
	f.DurationVar(&o.L2ProxyTimeout, "l2-proxy-timeout", election.DefaultProxyTimeout,
		"how long a healthy node keeps its VIPs while its speaker is down")
	f.StringVar(&o.ExclusionsFile, "excludel2-config", "",
		"file with regular expressions for interfaces to exclude from L2 mode (default: container interfaces)")
}

// addDatapathFlags adds the flags of the features that need NET_ADMIN.
func addDatapathFlags(f *pflag.FlagSet, o *speaker.Options) {
	f.BoolVar(&o.NetAdmin, "net-admin", false,
		"enable connection handoff, policy routing and egress IPs; requires NET_ADMIN")
	f.DurationVar(&o.ConnectionHandoffTimeout, "connection-handoff-timeout", election.DefaultConnectionHandoffTimeout,
		"how long to keep serving connections after a VIP moves; 0 disables handoff")
	f.Uint32Var(&o.ConnectionHandoffRate, "connection-handoff-rate", speaker.DefaultConnectionHandoffRate,
		"maximum number of packets per second that connection handoff forwards to other nodes")
	f.BoolVar(&o.BGPLoopGuard, "bgp-loop-guard", true,
		"with --net-admin, drop packets for unused ports of a BGP VIP, which would otherwise loop")
	const clusterNetworkHelp = "Pod CIDR for --net-admin, in addition to the Nodes' podCIDRs; can be repeated"
	f.Func("cluster-network", clusterNetworkHelp, func(text string) error {
		p, err := netip.ParsePrefix(text)
		o.ClusterNetworks = append(o.ClusterNetworks, p)
		return err
	})
}

// addBGPFlags adds the flags of BGP and BFD.
func addBGPFlags(f *pflag.FlagSet, o *speaker.Options) {
	f.DurationVar(&o.BGPShutdownDelay, "bgp-shutdown-delay", 2*time.Second,
		"how long to advertise routes with the GRACEFUL_SHUTDOWN community before withdrawing them")
	f.DurationVar(&o.BGPReadyTimeout, "bgp-ready-timeout", bgp.DefaultReadyTimeout,
		"how long a starting speaker waits for its BGP sessions before it reports that it is ready; 0 disables")
	f.DurationVar(&o.BGPConflictHoldDown, "bgp-conflict-hold-down", bgp.DefaultHoldDown,
		"how long to wait before peering after another BGP daemon on this node has held the session; 0 disables")
	f.Int32Var(&o.BGPStatusLimit, "bgp-status-limit", 2000,
		"stop writing ServiceBGPStatus objects when nodes times BGP Services exceeds this number; 0 writes none")
	f.BoolVar(&o.NoBFD, "no-bfd", false,
		"disable BFD, so that another program on the node can use its UDP ports")
}
