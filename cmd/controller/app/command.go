// SPDX-License-Identifier: Apache-2.0

// Package app defines the controller's command line. It is not part of main, so that docgen can import it.
package app

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/controller"
	"github.com/heraldlb/herald/internal/program"
)

const long = `The controller allocates IPs to LoadBalancer Services, validates the configuration, and reports
status. Run two or more replicas; they elect a leader.

An environment variable in brackets sets the flag's default.`

// New returns the root command.
func New(version string) *cobra.Command {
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
		"ignore the node.kubernetes.io/exclude-from-external-load-balancers label; must match the speakers")
	f.BoolVar(&o.NoSpeakers, "no-speakers", false,
		"only assign IPs, and expect another program, such as the CNI, to announce them")
	f.StringVar(&o.MLSecretName, "ml-secret-name", os.Getenv("METALLB_ML_SECRET_NAME"),
		"name of the Secret to create with the speakers' memberlist key (default: none) [METALLB_ML_SECRET_NAME]")
	f.StringVar(&o.SpeakerSecretsRole, "speaker-secrets-role", "",
		"name of the Role that the controller updates so that speakers can read BGP passwords (default: none)")
	f.DurationVar(&o.RememberAddresses, "remember-addresses", 10*time.Minute,
		"how long the IPs that a Service gives up are remembered for it; 0 disables")
	f.BoolVar(&o.DeadNodes, "dead-nodes", false,
		"mark LoadBalancer Services' Pods on dead nodes as not ready; requires permission to patch pods/status")
	f.StringVar(&o.ChartObjects, "chart-objects", "",
		"configuration objects to manage: the ipAddressPools, bgpPeers and related chart values, as JSON")
	f.StringVar(&o.ChartValuesHash, "chart-values-hash", "",
		"apply chart values only while the herald-chart-values ConfigMap contains this hash (default: always)")
	program.ServeFlags(cmd, &o.Options, &o.Ports)
	return cmd
}
