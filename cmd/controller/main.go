// SPDX-License-Identifier: Apache-2.0

// Command controller allocates IPs from pools to Services of type
// LoadBalancer. Several replicas may run; one of them leads.
package main

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/cmd/internal/program"
	"github.com/heraldlb/herald/controller"
)

// version is set at build time.
var version = "dev"

const long = `The controller allocates IPs from IPAddressPools to Services of type LoadBalancer. It also
checks the configuration objects, and writes the result into their status. It writes on each Service which
node announces it, or why no node does.

Run two or more replicas. One replica is the leader, and another takes over when it stops.

/metrics and /debug/plan (the last snapshot and plan as JSON, without secrets) are on
--port, /healthz and /readyz on --health-probe-port.

If the description of a flag names an environment variable in brackets, the variable sets the default.`

func main() { os.Exit(program.Run(context.Background(), command())) }

func command() *cobra.Command {
	var o controller.Options
	cmd := program.Daemon(&cobra.Command{
		Use:     "controller",
		Short:   "Allocate IPs to Services of type LoadBalancer",
		Long:    long,
		Version: version,
	}, func(ctx context.Context, cfg *rest.Config, log *slog.Logger) error {
		return controller.Run(ctx, cfg, o, log)
	})
	f := cmd.Flags()
	f.BoolVar(&o.IgnoreExcludeLB, "ignore-exclude-lb", false,
		"set this if the speakers run with --ignore-exclude-lb; the condition heraldlb.io/Announced depends on it")
	f.StringVar(&o.MLSecretName, "ml-secret-name", os.Getenv("METALLB_ML_SECRET_NAME"),
		"Secret with the key for messages between speakers; the controller creates it (default: no Secret) "+
			"[METALLB_ML_SECRET_NAME]")
	f.StringVar(&o.SpeakerSecretsRole, "speaker-secrets-role", "",
		"Role that lets the speakers read the passwordSecrets of BGPPeers; the controller keeps its rules "+
			"(default: no Role)")
	f.DurationVar(&o.RememberAddresses, "remember-addresses", 10*time.Minute,
		"how long a deleted Service gets the same IPs when you create it again; 0 turns this off")
	f.BoolVar(&o.DeadNodes, "dead-nodes", false,
		"when a node dies, mark its Pods behind load balancer Services not ready at once, "+
			"so that new connections go to other Pods; this needs the right to patch pods/status")
	f.StringSliceVar(&o.DefaultPool, "default-pool", nil,
		`create the IPAddressPool "default" with these ranges, and an L2Advertisement for it`)
	f.BoolVar(&o.DHCPPool, "dhcp-pool", false,
		`create the IPAddressPool "dhcp", which leases its IPs by DHCP, and an L2Advertisement for it`)
	program.ServeFlags(cmd, &o.Options, &o.Ports)
	cmd.AddCommand(uninstall())
	return cmd
}

// uninstall returns the subcommand that the chart's post-delete hook runs.
func uninstall() *cobra.Command {
	var namespace, class string
	cmd := program.Daemon(&cobra.Command{
		Use:     "uninstall",
		Short:   "Remove Herald's conditions from all Services, and the leader's Lease, after uninstalling",
		Version: version,
	}, func(ctx context.Context, cfg *rest.Config, log *slog.Logger) error {
		return controller.Uninstall(ctx, cfg, namespace, class, log)
	})
	cmd.Flags().StringVar(&namespace, "namespace", "metallb-system",
		"namespace that Herald was in")
	cmd.Flags().StringVar(&class, "lb-class", "",
		"only Services with this spec.loadBalancerClass (default: only Services without one)")
	return cmd
}
