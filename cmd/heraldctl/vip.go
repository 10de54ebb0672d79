// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/heraldlb/herald/cmd/internal/program"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/driver/localapi"
)

const manifestLong = `Prints a manifest that runs "speaker vip" on a node of the control plane. Give the same flags on
all nodes.

Only nodes with the same key take part. If this host has no key yet, the command makes one, so run it as root.
Copy the key to the other nodes before you run the command there:

  tar -C /etc -c herald | ssh root@NODE tar -C /etc -x`

const manifestExample = `  heraldctl vip manifest --address 192.168.2.9 > /etc/kubernetes/manifests/herald-vip.yaml
  heraldctl vip manifest --address 192.168.2.9 --kind daemonset \
    > /var/lib/rancher/k3s/server/manifests/herald-vip.yaml
  heraldctl vip manifest --address 192.168.2.9,fd00:2::9 --kind systemd > /etc/systemd/system/herald-vip.service
  heraldctl vip manifest --address 10.0.0.9 --bgp-router 192.168.2.1 --bgp-my-asn 64512 --bgp-peer-asn 64600`

const vipStatusLong = `Shows which nodes serve the control-plane VIP, and how their API servers answer. Run it on a node
of the control plane. It needs no API server and no kubeconfig.

Exit code:
  0  a node with an API server serves the VIP, and no node has a problem
  1  "speaker vip" does not run on this host
  2  there are problems`

func vipCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "vip",
		Short: "Give the control plane a VIP, and show who serves it",
		Args:  cobra.NoArgs,
		RunE:  showHelp,
	}
	cmd.AddCommand(vipManifestCommand(), vipStatusCommand())
	return cmd
}

func vipManifestCommand() *cobra.Command {
	var m ctl.Manifest
	var noKey bool
	speakerFlags := program.VIPFlags(&m.Config)
	cmd := &cobra.Command{
		Use:     "manifest --address IP",
		Short:   "Print a static Pod, a DaemonSet or a systemd unit that serves the VIP",
		Long:    manifestLong,
		Example: manifestExample,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("%q is no flag: give the address as --address IP", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			speakerFlags.VisitAll(func(f *pflag.Flag) {
				if f.Changed {
					m.Args = append(m.Args, "--"+f.Name+"="+f.Value.String())
				}
			})
			text, err := m.Render()
			if err != nil {
				return err
			}
			if !noKey {
				fmt.Fprint(cmd.ErrOrStderr(), ensureKey(m.Config.KeyFile))
			}
			_, err = io.WriteString(cmd.OutOrStdout(), text)
			return err
		},
	}
	f := cmd.Flags()
	f.AddFlagSet(speakerFlags)
	f.StringVar(&m.Kind, "kind", "pod", "pod (kubeadm, Talos, Cluster API), daemonset (k3s, RKE2) or systemd (k0s)")
	f.StringVar(&m.Image, "image", thisBuild().Image("speaker"), "image of the speaker, for a pod or a daemonset")
	f.StringVar(&m.Binary, "binary", "/usr/local/bin/herald-speaker", "path of the speaker, for systemd")
	f.BoolVar(&noKey, "no-key", false, "make no key: this host is no node")
	return cmd
}

// ensureKey creates the key file unless it exists. It returns a message for the user, or "" if the file existed.
func ensureKey(path string) string {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(rand.Text()+"\n"), 0o600)
	}
	if err != nil {
		return fmt.Sprintf("Made no key (%v). Run this as root, "+
			"or put the same 16 or more random characters into %s on each node of the control plane.\n", err, path)
	}
	return fmt.Sprintf("Made a new key in %s. All nodes of the control plane need the same one:\n"+
		"copy it to the others, or replace it with theirs if they have one already.\n", path)
}

func vipStatusCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show who serves the VIP, without an API server",
		Long:  vipStatusLong,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runVIPStatus(cmd, output)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table, json or yaml")
	return cmd
}

func runVIPStatus(cmd *cobra.Command, output string) error {
	if err := ctl.CheckOutput(output); err != nil {
		return err
	}
	status, err := localapi.Query(cmd.Context(), nil)
	if err != nil {
		return fmt.Errorf("speaker vip does not answer on this host: %w. On a node of the control plane, look at "+
			`"crictl ps -a --name vip" or "systemctl status herald-vip". Elsewhere, use "heraldctl status"`, err)
	}
	if err := ctl.PrintVIP(cmd.OutOrStdout(), &status, output); err != nil {
		return err
	}
	if len(ctl.VIPProblems(&status)) > 0 {
		return program.Exit(exitProblems)
	}
	return nil
}
