// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/ctl/migrate"
)

var errContextFlag = errors.New("--context does not go with migrate: kubectl config use-context")

const migrateLong = `Replaces MetalLB with Herald. Services keep their LoadBalancer IPs. With L2, clients notice
nothing; with BGP, a gap of up to a second.

The command prints what it has found and what it is going to do, and then runs kubectl and helm step by step.
If it is interrupted, run it again: it resumes. --back rolls back to MetalLB. When all is well, --finish deletes
what is left of MetalLB.

Run it in a clone of Herald's repository. What follows -- goes to helm, for example the images and your values.`

// migration holds the flags of heraldctl migrate and of its subcommand.
type migration struct {
	source  *source
	options migrate.Options
	back    bool
	dryRun  bool
	yes     bool
}

func migrateCommand(s *source) *cobra.Command {
	m := &migration{source: s}
	cmd := &cobra.Command{
		Use:   "migrate [-- HELM-ARGUMENTS]",
		Short: "Replace MetalLB with Herald",
		Long:  migrateLong,
		Args:  cobra.ArbitraryArgs,
		Example: `  heraldctl migrate --dry-run -- -f values.yaml     print the commands, and run none
  heraldctl migrate -- -f values.yaml
  heraldctl migrate --back -- -f values.yaml
  heraldctl migrate --finish -- -f values.yaml`,
		RunE: m.fromMetalLB,
	}
	f := cmd.Flags()
	f.StringVar(&m.options.Chart, "chart", "charts/herald", "directory of Herald's chart")
	f.StringVar(&m.options.Saved, "saved", "metallb-definitions.yaml",
		"file for MetalLB's CustomResourceDefinitions, which --back needs; each cluster needs its own")
	f.BoolVar(&m.options.Finish, "finish", false, "also delete what is left of MetalLB")
	f.BoolVar(&m.back, "back", false, "roll back to MetalLB")
	cmd.PersistentFlags().BoolVar(&m.dryRun, "dry-run", false, "print the commands, and run none")
	cmd.PersistentFlags().BoolVarP(&m.yes, "yes", "y", false, "do not ask")
	cmd.AddCommand(migrateFromCommand(m))
	return cmd
}

// fromMetalLB runs the remaining steps of the migration from MetalLB, or of its rollback.
func (m *migration) fromMetalLB(cmd *cobra.Command, helmArgs []string) error {
	switch {
	case cmd.Flags().Changed("context"):
		return errContextFlag
	case len(helmArgs) > 0 && cmd.ArgsLenAtDash() != 0:
		return fmt.Errorf("%q: write -- in front of arguments for helm", helmArgs[0])
	case m.back && m.options.Finish:
		return errors.New("--back or --finish, not both")
	}
	sh := shell{Command: cmd, kubeconfig: m.source.kubeconfig}
	found, err := migrate.Find(sh.kubectl)
	if err != nil {
		return err
	}
	if m.back && found.Deleting {
		return errors.New("cannot go back: MetalLB is partly deleted. Run the command with --finish to delete the rest")
	}
	o := m.options
	o.HelmArgs = helmArgs
	_, err = os.Stat(o.Saved)
	o.HasSaved = err == nil
	if m.back && found.OwnDefinitions && !o.HasSaved {
		return fmt.Errorf("%s is missing: run the command where the migration began, or name the file with --saved",
			o.Saved)
	}
	steps := migrate.Remaining(migrate.Steps(found, o), m.back)
	fmt.Fprintln(cmd.OutOrStdout(), shellComment(found.String()))
	return sh.runSteps(steps, m.dryRun, m.yes)
}

const migrateFromLong = `Takes over from kube-vip and its cloud provider, from Cilium's LB-IPAM and L2 announcements,
or from ServiceLB of k3s.

The command prints which Services keep their LoadBalancer IPs, which do not, and why. Then it stops the other
load balancer from allocating IPs, and creates pools and advertisements, with kubectl. At the end it says how you
switch the other one off. If it is interrupted, run it again.

Install Herald first, without pools. The other load balancer is looked for in --namespace, which is kube-system
by default, and in the namespaces of its ClusterRoleBindings.`

func migrateFromCommand(m *migration) *cobra.Command {
	var addresses []string
	cmd := &cobra.Command{
		Use:   "from kube-vip|cilium|servicelb",
		Short: "Replace kube-vip, Cilium's load balancer or ServiceLB with Herald",
		Long:  migrateFromLong,
		Example: `  heraldctl migrate from kube-vip --dry-run
  heraldctl migrate from servicelb --addresses 192.168.2.130-192.168.2.140`,
		Args:      cobra.ExactArgs(1),
		ValidArgs: []string{"kube-vip", "cilium", "servicelb"},
		RunE: func(cmd *cobra.Command, args []string) error {
			return m.fromOther(cmd, args[0], addresses)
		},
	}
	cmd.Flags().StringSliceVar(&addresses, "addresses", nil,
		"CIDRs or ranges for one more pool, for Services that cannot keep their IPs")
	return cmd
}

// fromOther converts the configuration of the named load balancer, and prints how to switch that off.
func (m *migration) fromOther(cmd *cobra.Command, name string, addresses []string) error {
	if cmd.Flags().Changed("context") {
		return errContextFlag
	}
	sh := shell{Command: cmd, kubeconfig: m.source.kubeconfig}
	c, err := migrate.From(sh.kubectl, migrate.Other{
		Name:            name,
		Namespace:       cmp.Or(m.source.namespace, "kube-system"),
		HeraldNamespace: cmp.Or(m.source.heraldNamespace, "metallb-system"),
		Addresses:       addresses,
	})
	if err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), shellComment(c.Report))
	if !c.Installed && !m.dryRun {
		return errors.New("nothing was changed: install Herald first, or name its namespace with --herald-namespace")
	}
	if err := sh.runSteps(c.Steps, m.dryRun, m.yes); err != nil {
		return err
	}
	if c.SwitchOff != "" {
		intro := "Give Herald a few seconds to announce the VIPs. Then switch " + name + " off, in this order. " +
			"If Helm, GitOps or a manifest of k3s has installed it, make these changes there.\n"
		fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", shellComment(intro+c.SwitchOff))
	}
	return nil
}
