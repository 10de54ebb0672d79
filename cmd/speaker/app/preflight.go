// SPDX-License-Identifier: Apache-2.0

//go:build linux

package app

import (
	"encoding/json"
	"net"
	"net/netip"
	"os"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/speaker"
)

// preflightCommand returns the subcommand that heraldctl install runs in temporary Pods. It is not an API.
func preflightCommand() *cobra.Command {
	var idle bool
	var listen []string
	cmd := &cobra.Command{
		Use:    "preflight [IP...]",
		Short:  "Inspect this node, probe the IPs, and write a report to the container's termination message",
		Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if idle {
				<-cmd.Context().Done()
				return nil
			}
			return runPreflight(cmd, args, listen)
		},
	}
	cmd.Flags().BoolVar(&idle, "idle", false, "only wait for SIGTERM, because the Pod of a DaemonSet must not exit")
	cmd.Flags().StringArrayVar(&listen, "listen", nil, "report whether this NETWORK/HOST:PORT is in use")
	return cmd
}

func runPreflight(cmd *cobra.Command, args, listen []string) error {
	var probes []netip.Addr
	for _, arg := range args {
		ip, err := netip.ParseAddr(arg)
		if err != nil {
			return err
		}
		probes = append(probes, ip)
	}
	apiServer := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	report, err := speaker.Preflight(cmd.Context(), "https://"+apiServer, probes)
	if err != nil {
		return err
	}
	if report.BusyPorts, err = speaker.BusyPorts(cmd.Context(), listen); err != nil {
		return err
	}
	encoded, err := json.Marshal(report)
	if err != nil {
		return err
	}
	return os.WriteFile(corev1.TerminationMessagePathDefault, encoded, 0o600)
}
