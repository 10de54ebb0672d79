// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/install"
	"github.com/heraldlb/herald/internal/ctl/migrate"
)

var errContextFlag = errors.New("migrate does not support --context: run kubectl config use-context instead")

const migrateLong = `Replaces MetalLB with Herald. Services keep their LoadBalancer IPs. In L2 mode, they stay
reachable. In BGP mode, expect a short outage while the sessions move to Herald.

The command runs preflight checks, prints its plan, and then runs kubectl and helm step by step. If it is
interrupted, run it again to resume. --back rolls back to MetalLB. Once everything works, --finish deletes what
is left of MetalLB.

Herald's chart is built in. Arguments after -- are passed to helm, for example your values file.`

// migration holds the flags of heraldctl migrate and of its subcommand.
type migration struct {
	source  *source
	options migrate.Options
	back    bool
	dryRun  bool
	force   bool
	yes     bool
}

func migrateCommand(s *source) *cobra.Command {
	m := &migration{source: s}
	cmd := &cobra.Command{
		Use:   "migrate [-- HELM-ARGUMENTS]",
		Short: "Replace MetalLB with Herald",
		Long:  migrateLong,
		Args:  cobra.ArbitraryArgs,
		Example: `  heraldctl migrate --dry-run -- -f values.yaml     print the commands without running them
  heraldctl migrate -- -f values.yaml
  heraldctl migrate --back -- -f values.yaml
  heraldctl migrate --finish -- -f values.yaml`,
		RunE: m.fromMetalLB,
	}
	f := cmd.Flags()
	f.StringVar(&m.options.Chart, "chart", "",
		"directory, archive or OCI reference of Herald's chart (default: the built-in chart)")
	f.BoolVar(&m.force, "force", false, "migrate even if preflight checks fail")
	f.StringVar(&m.options.Saved, "saved", "metallb-definitions.yaml",
		"file for MetalLB's CustomResourceDefinitions, which --back needs; each cluster needs its own")
	f.BoolVar(&m.options.Finish, "finish", false, "also delete what is left of MetalLB")
	f.BoolVar(&m.back, "back", false, "roll back to MetalLB")
	cmd.PersistentFlags().BoolVar(&m.dryRun, "dry-run", false, "print the commands without running them")
	cmd.PersistentFlags().BoolVarP(&m.yes, "yes", "y", false, "do not ask for confirmation")
	cmd.AddCommand(migrateFromCommand(m))
	return cmd
}

// fromMetalLB runs the remaining steps of the migration from MetalLB, or of its rollback.
func (m *migration) fromMetalLB(cmd *cobra.Command, helmArgs []string) error {
	switch {
	case cmd.Flags().Changed("context"):
		return errContextFlag
	case len(helmArgs) > 0 && cmd.ArgsLenAtDash() != 0:
		return fmt.Errorf("%q: put -- before the arguments for helm", helmArgs[0])
	case m.back && m.options.Finish:
		return errors.New("--back and --finish are mutually exclusive")
	}
	sh := shell{Command: cmd, kubeconfig: *m.source.configFlags.KubeConfig}
	if err := migrate.CheckTools(sh.output); err != nil {
		return err
	}
	found, err := migrate.Find(sh.kubectl)
	if err != nil {
		return err
	}
	if m.back && found.Deleting {
		return errors.New("cannot roll back: MetalLB is partly deleted. Use --finish to delete the rest")
	}
	o := m.options
	o.HelmArgs = helmArgs
	_, err = os.Stat(o.Saved)
	o.HasSaved = err == nil
	if m.back && found.OwnDefinitions && !o.HasSaved {
		return fmt.Errorf("%s is missing: run the command where the migration began, or name the file with --saved",
			o.Saved)
	}
	o.KubeVersion, err = migrate.KubeVersion(sh.kubectl)
	if err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), shellComment(found.String()))
	if o.Chart == "" {
		return m.runWithBuiltInChart(sh, found, o)
	}
	return m.run(sh, found, o)
}

// runWithBuiltInChart extracts the chart into a temporary directory. A successful dry run keeps the directory, because
// the commands that it prints refer to it.
func (m *migration) runWithBuiltInChart(sh shell, found migrate.Found, o migrate.Options) error {
	dir, err := os.MkdirTemp("", "herald-chart-")
	if err != nil {
		return fmt.Errorf("extract the chart: %w", err)
	}
	o.Chart = dir
	err = m.source.build.Extract(dir)
	if err == nil {
		err = m.run(sh, found, o)
	}
	if err != nil || !m.dryRun {
		return errors.Join(err, os.RemoveAll(dir))
	}
	fmt.Fprintf(sh.OutOrStdout(), "\n# The chart was extracted to %s. Delete it when you are done.\n", dir)
	return nil
}

// run runs the remaining steps. The preflight checks come first, until Herald is installed. They never block a
// rollback.
func (m *migration) run(sh shell, found migrate.Found, o migrate.Options) error {
	if !m.back && found.Herald.Name == "" {
		fmt.Fprintln(sh.OutOrStdout(), "# Running preflight checks.")
		err := m.preflight(sh, found, o)
		if err != nil && !m.force {
			return fmt.Errorf("preflight checks failed, and nothing was changed:\n%w", err)
		}
		if err != nil {
			fmt.Fprintf(sh.ErrOrStderr(), "heraldctl: warning: ignoring failed preflight checks:\n%v\n", err)
		}
	}
	if m.back {
		warnings, err := migrate.RollbackWarnings(found, sh.kubectl)
		if err != nil {
			warnings = []string{"cannot check whether the Services would keep their IPs: " + err.Error()}
		}
		for _, warning := range warnings {
			printWarning(sh.Command, warning)
		}
	}
	return sh.runSteps(migrate.Remaining(migrate.Steps(found, o), m.back), m.dryRun, m.yes)
}

// preflight returns the problems that would make the migration fail, or break a Service.
func (m *migration) preflight(sh shell, found migrate.Found, o migrate.Options) error {
	api, err := m.source.connect()
	if err != nil {
		return err
	}
	state, err := cluster.Read(sh.Context(), api, cluster.ReadOptions{
		Namespace:       found.Namespace,
		LBClass:         &found.LBClass,
		IgnoreExcludeLB: &found.IgnoreExcludeLB,
		Now:             time.Now(),
	})
	if err != nil {
		return err
	}
	checks := migrate.Preflight{Found: found, Options: o, Shell: sh.output, Kubectl: sh.kubectl}
	manifest, err := checks.Render()
	if err != nil {
		return err
	}
	view := ctl.NewView(state)
	for _, warning := range view.TakeoverWarnings() {
		printWarning(sh.Command, warning)
	}
	problems := errors.Join(view.CheckTakeover(), checks.Check(manifest))
	if m.dryRun || (problems != nil && !m.force) {
		return problems
	}
	return errors.Join(problems, m.checkImages(sh, found.Namespace, manifest))
}

// checkImages is the only check that creates objects, and the only slow one.
func (m *migration) checkImages(sh shell, namespace string, manifest []byte) error {
	cfg, err := m.source.restConfig()
	if err != nil {
		return err
	}
	api, err := install.NewClient(cfg)
	if err != nil {
		return err
	}
	fmt.Fprintln(sh.OutOrStdout(), "# Pulling Herald's images in temporary Pods.")
	return install.CheckImages(sh.Context(), api, namespace, manifest)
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
	sh := shell{Command: cmd, kubeconfig: *m.source.configFlags.KubeConfig}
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
