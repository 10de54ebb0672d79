// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/helm"
	"github.com/heraldlb/herald/internal/ctl/install"
	"github.com/heraldlb/herald/internal/ctl/migrate"
	"github.com/heraldlb/herald/internal/ctl/status"
)

const migrateLong = `Replaces MetalLB with Herald. Services keep their LoadBalancer IPs. In L2 mode, they stay
reachable. In BGP mode, expect a short outage while the sessions move to Herald.

The command runs preflight checks, prints its plan, and asks for confirmation. If it fails or is
interrupted, run it again to resume. --back rolls back to MetalLB. That also happens automatically if Herald
does not announce MetalLB's VIPs within 30 seconds of taking over. Once everything works, --finish deletes what
is left of MetalLB.

Requires helm on the PATH. Herald's chart is built in. Arguments after --, such as your values file, are
passed to Helm.`

// migration holds the flags of heraldctl migrate.
type migration struct {
	source  *source
	options migrate.Options
	back    bool
	dryRun  bool
	finish  bool
	yes     bool
}

func migrateCommand(s *source) *cobra.Command {
	m := &migration{source: s}
	cmd := &cobra.Command{
		Use:   "migrate [-- HELM-ARGUMENTS]",
		Short: "Replace MetalLB with Herald",
		Long:  migrateLong,
		Args:  cobra.ArbitraryArgs,
		Example: `  heraldctl migrate --dry-run -- -f values.yaml     describe the steps without running them
  heraldctl migrate -- -f values.yaml
  heraldctl migrate --back -- -f values.yaml
  heraldctl migrate --finish -- -f values.yaml`,
		RunE: m.fromMetalLB,
	}
	f := cmd.Flags()
	f.StringVar(&m.options.Chart, "chart", "",
		"directory, archive or OCI reference of Herald's chart (default: the built-in chart)")
	f.BoolVar(&m.options.Force, "force", false,
		"migrate even if preflight checks fail; with --finish after a migration, skip the final check; "+
			"with --back, do not wait for Herald's rollout")
	f.BoolVar(&m.options.RollbackOnFailure, "rollback-on-failure", true,
		"roll back if a VIP that MetalLB announced is still unannounced 30 seconds after the takeover")
	f.StringVar(&m.options.Saved, "saved", "metallb-definitions.yaml",
		"file for MetalLB's CustomResourceDefinitions, which --back needs; each cluster needs its own")
	f.BoolVar(&m.finish, "finish", false, "also delete what is left of MetalLB")
	f.BoolVar(&m.back, "back", false, "roll back to MetalLB")
	addDryRunFlag(f, &m.dryRun, "describe the steps without running them")
	f.BoolVarP(&m.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// fromMetalLB runs the remaining steps of the migration from MetalLB, or of its rollback.
func (m *migration) fromMetalLB(cmd *cobra.Command, helmArgs []string) error {
	o := m.options // the default Goal is Takeover, which stops MetalLB but leaves it installed
	o.HelmArgs = helmArgs
	switch {
	case len(helmArgs) > 0 && cmd.ArgsLenAtDash() != 0:
		return fmt.Errorf("%q: put -- before the arguments for helm", helmArgs[0])
	case m.back && m.finish:
		return errors.New("--back and --finish are mutually exclusive")
	case o.Saved == standardStream:
		return errors.New("--saved must name a file, because a rollback reads it again")
	case m.back:
		o.Goal = migrate.Rollback
	case m.finish:
		o.Goal = migrate.Finish
	}
	if err := checkHelmArgs(cmd.Flags(), helmArgs); err != nil {
		return err
	}
	if o.Chart == "" {
		dir, err := os.MkdirTemp("", "herald-chart-")
		if err != nil {
			return fmt.Errorf("extract the chart: %w", err)
		}
		defer os.RemoveAll(dir)
		if err := m.source.build.Extract(dir); err != nil {
			return err
		}
		o.Chart = dir
	}
	planner, err := m.metalLBPlanner(cmd, o)
	if err != nil {
		return err
	}
	steps, err := planner.Plan(cmd.Context(), cmd.OutOrStdout())
	if err != nil {
		return err
	}
	advice := adviceResume
	if o.Goal == migrate.Takeover {
		advice += ", or add --back to roll back"
	}
	if o.Goal == migrate.Finish {
		advice += ". If the final check failed, roll back with --back. " +
			"Rerunning with --force skips that check, and deletes MetalLB for good"
	}
	if o.Goal == migrate.Rollback && !o.Force {
		advice += ". If Herald's Pods do not become ready, add --force"
	}
	return m.run(cmd, planner, steps, advice)
}

const adviceResume = "Run the command again to resume"

const adviceFinish = `MetalLB is stopped, but still installed, so --back can roll back.
Once you have tested your Services, run this command again with --finish to delete MetalLB.`

// run describes the steps and, unless this is a dry run, performs them after confirmation. If a step fails, the error
// ends with the advice.
func (m *migration) run(cmd *cobra.Command, target *migrate.MetalLB, steps []migrate.Step, advice string) error {
	out := cmd.OutOrStdout()
	if len(steps) == 0 {
		fmt.Fprintln(out, "Nothing is left to do.")
		return nil
	}
	if m.dryRun {
		migrate.Describe(out, steps)
		return nil
	}
	if !m.yes {
		migrate.Describe(out, steps)
		fmt.Fprintf(out, "\nThis changes the cluster at %s.", target.Server)
		if !confirm(cmd) {
			return errors.New("nothing was changed")
		}
	}
	err := target.Run(cmd.Context(), out, steps)
	if target.RollbackOnFailure && errors.Is(err, migrate.ErrUnannounced) {
		return err // it describes the rollback
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, advice)
	}
	fmt.Fprintln(out, "\nAll steps succeeded.")
	if !m.back && !m.finish {
		fmt.Fprintln(out, adviceFinish)
	}
	return nil
}

func migrationTarget(cmd *cobra.Command, cfg *rest.Config) (migrate.Cluster, error) {
	api, err := install.NewClient(cfg)
	return migrate.Cluster{
		Server: cfg.Host,
		Client: api,
		Helm:   helm.NewRunner(cfg),
		Exec:   migrate.NewExecutor(cfg),
		Warn:   func(message string) { printWarning(cmd, message) },
	}, err
}

// metalLBPlanner connects to the cluster.
func (m *migration) metalLBPlanner(cmd *cobra.Command, o migrate.Options) (*migrate.MetalLB, error) {
	cfg, err := m.source.restConfig()
	if err != nil {
		return nil, err
	}
	if o.KubeVersion, err = kubernetesVersion(cfg); err != nil {
		return nil, err
	}
	target, err := migrationTarget(cmd, cfg)
	if err != nil {
		return nil, err
	}
	view, err := m.source.connect()
	if err != nil {
		return nil, err
	}
	target.AwaitHealthy = func(ctx context.Context, out io.Writer, namespace string, scope status.Scope) error {
		return status.AwaitHealthy(ctx, out, view, namespace, scope)
	}
	target.KubectlFlags = m.source.printedFlagsFor("kubectl").text
	target.View = func(ctx context.Context, found migrate.Found) (*ctl.View, error) {
		return readView(ctx, view, found)
	}
	planner := &migrate.MetalLB{Cluster: target, Options: o}
	if !m.dryRun {
		planner.CheckOnNodes = func(ctx context.Context, ns string, manifest []byte, held preflight.NodePorts) error {
			fmt.Fprintln(cmd.OutOrStdout(), "Pulling Herald's images in temporary Pods.")
			return install.CheckOnNodes(ctx, target.Client, ns, manifest, held)
		}
	}
	return planner, nil
}

// readView implements migrate.Cluster.View.
func readView(ctx context.Context, api client.Client, found migrate.Found) (*ctl.View, error) {
	state, err := cluster.Read(ctx, api, cluster.ReadOptions{
		Namespace:       found.Namespace,
		LBClass:         &found.LBClass,
		IgnoreExcludeLB: &found.IgnoreExcludeLB,
		Now:             time.Now(),
	})
	if err != nil {
		return nil, err
	}
	return ctl.NewView(state), nil
}
