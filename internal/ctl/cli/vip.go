// SPDX-License-Identifier: Apache-2.0

package cli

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

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/ctl/vip"
	"github.com/heraldlb/herald/internal/driver/localapi"
	"github.com/heraldlb/herald/internal/program"
)

const manifestLong = `Prints a manifest that runs "speaker vip". All control-plane nodes need the same flags and key.
Run it as root to generate the key, and copy the key to the other nodes before running it there:

  tar -C /etc -c herald | ssh root@NODE tar -C /etc -x`

const manifestExample = `  heraldctl vip manifest --address 192.168.2.9 > /etc/kubernetes/manifests/herald-vip.yaml
  heraldctl vip manifest --address 192.168.2.9 --kind daemonset \
    > /var/lib/rancher/k3s/server/manifests/herald-vip.yaml
  heraldctl vip manifest --address 192.168.2.9,fd00:2::9 --kind systemd > /etc/systemd/system/herald-vip.service
  heraldctl vip manifest --address 10.0.0.9 --bgp-router 192.168.2.1 --bgp-my-asn 64512 --bgp-peer-asn 64600`

const vipStatusLong = `Shows the control-plane VIP's owner and each API server's health. Run it on a control-plane node;
it needs no API server or kubeconfig.

Exit code:
  0  healthy
  1  "speaker vip" is not running here
  2  problems found`

func vipCommand(build charts.Build) *cobra.Command {
	return groupCommand("vip", "Set up and inspect the control-plane VIP",
		vipManifestCommand(build), vipStatusCommand())
}

func vipManifestCommand(build charts.Build) *cobra.Command {
	var m vip.Manifest
	var noKey bool
	speakerFlags := program.VIPFlags(&m.Config)
	cmd := &cobra.Command{
		Use:     "manifest --address IP",
		Short:   "Print a static Pod, a DaemonSet or a systemd unit that serves the VIP",
		Long:    manifestLong,
		Example: manifestExample,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("unexpected argument %q: use --address IP", args[0])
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
	f.StringVar(&m.Image, "image", build.Image("speaker"), "speaker image, for pod and daemonset")
	f.StringVar(&m.Binary, "binary", "/usr/local/bin/herald-speaker", "speaker path, for systemd")
	f.BoolVar(&noKey, "no-key", false, "do not generate a key")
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
		return fmt.Sprintf("Cannot generate a key (%v). Run this as root, "+
			"or put the same 16 or more random characters into %s on each control-plane node.\n", err, path)
	}
	return fmt.Sprintf("Generated a new key in %s. All control-plane nodes need the same key:\ncopy it to the "+
		"others, or replace it with theirs if they already have one.\n", path)
}

func vipStatusCommand() *cobra.Command {
	var output render.Format
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the VIP's owner, without an API server",
		Long:  vipStatusLong,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runVIPStatus(cmd, output)
		},
	}
	addOutputFlag(cmd, &output)
	return cmd
}

func runVIPStatus(cmd *cobra.Command, output render.Format) error {
	status, err := localapi.Query(cmd.Context(), nil)
	if err != nil {
		return fmt.Errorf("speaker vip is not responding on this host: %w. On a control-plane node, check "+
			`"crictl ps -a --name vip" or "systemctl status herald-vip". Elsewhere, use "heraldctl status"`, err)
	}
	if err := vip.PrintStatus(cmd.OutOrStdout(), &status, output); err != nil {
		return err
	}
	if len(vip.Problems(&status)) > 0 {
		return program.Exit(exitProblems)
	}
	return nil
}
