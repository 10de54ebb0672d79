// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/helm"
	"github.com/heraldlb/herald/internal/ctl/install"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/driver/netcheck"
	"github.com/heraldlb/herald/internal/program"
)

const installLong = `Checks the cluster, installs the Helm chart that is built into heraldctl, and connects to a test
Service. Finally, it runs heraldctl status. Requires helm on the PATH.

Exit code:
  0  Herald is running
  1  a check or the installation failed
  2  Herald is running, but the test Service is unreachable, or the status has new problems`

const upgradeLong = `Upgrades Herald to the version of this heraldctl, or changes its values. Your earlier values are
kept. The nodes pull the new speaker image before any speaker restarts.

Finally, it runs heraldctl status, and exits with code 2 if there are problems, including earlier ones.`

const uninstallLong = `Uninstalls the Helm release, and removes Herald's conditions from Services and its leader Lease.
The CRDs, your pools, the IPs of Services and the last owner of each VIP are kept.

If Herald was already removed with Helm, kubectl or a GitOps tool, this only cleans up. In that
case, pass --lb-class if Herald had a loadBalancerClass.`

// deployment holds the flags of install, upgrade and uninstall.
type deployment struct {
	source     *source
	release    string
	timeout    time.Duration
	dryRun     bool
	yes        bool
	ignored    []string
	addresses  []string
	valueFiles []string
	set        []string
	setString  []string
}

func installCommand(s *source) *cobra.Command {
	d := &deployment{source: s}
	cmd := &cobra.Command{
		Use:   "install",
		Short: "Check the cluster and install Herald",
		Long:  installLong,
		Example: `  heraldctl install --addresses 192.168.2.130-192.168.2.140
  heraldctl install -f values.yaml --dry-run`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return d.deploy(cmd, false) },
	}
	d.addDeployFlags(cmd)
	return cmd
}

func upgradeCommand(s *source) *cobra.Command {
	d := &deployment{source: s}
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Upgrade Herald, or change its values",
		Long:  upgradeLong,
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return d.deploy(cmd, true) },
	}
	d.addDeployFlags(cmd)
	return cmd
}

func uninstallCommand(s *source) *cobra.Command {
	d := &deployment{source: s}
	cmd := &cobra.Command{
		Use:   "uninstall",
		Short: "Remove Herald, and keep its CRDs and your pools",
		Long:  uninstallLong,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			installer, err := d.installer(cmd)
			if err != nil {
				return err
			}
			return installer.Uninstall(cmd.Context(), s.lbClass, d.dryRun)
		},
	}
	d.addFlags(cmd)
	return cmd
}

func (d *deployment) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&d.release, "release", "herald", "name of the Helm release")
	f.DurationVar(&d.timeout, "timeout", install.DefaultTimeout, "how long a step may go without progress")
	addDryRunFlag(f, &d.dryRun, "print the equivalent Helm command, and change nothing")
	f.BoolVarP(&d.yes, "yes", "y", false, "skip the confirmation prompt")
}

func (d *deployment) addDeployFlags(cmd *cobra.Command) {
	d.addFlags(cmd)
	f := cmd.Flags()
	f.StringSliceVar(&d.addresses, "addresses", nil, "ranges or CIDRs of the default L2 pool")
	f.StringArrayVarP(&d.valueFiles, "values", "f", nil, "file with chart values")
	f.StringArrayVar(&d.set, "set", nil, "chart value, as KEY=VALUE")
	f.StringArrayVar(&d.setString, "set-string", nil, "like --set, but the value is always a string")
	f.StringSliceVar(&d.ignored, "ignore-checks", nil, "continue if these checks fail or warn, such as subnet,free-ips")
}

// deploy installs or upgrades Herald.
func (d *deployment) deploy(cmd *cobra.Command, upgrade bool) error {
	if err := install.ValidateIgnored(d.ignored); err != nil {
		return fmt.Errorf("--ignore-checks: %w", err)
	}
	if err := install.ValidateAddresses(d.addresses); err != nil {
		return fmt.Errorf("--addresses: %w", err)
	}
	installer, err := d.installer(cmd)
	if err != nil {
		return err
	}
	if installer.Helm.Chart, err = os.MkdirTemp("", "herald-chart-"); err != nil {
		return err
	}
	defer os.RemoveAll(installer.Helm.Chart)
	if err := installer.Build.Extract(installer.Helm.Chart); err != nil {
		return err
	}
	if d.dryRun {
		installer.Out = cmd.ErrOrStderr() // standard output is the script
	}
	plan, err := installer.Plan(cmd.Context(), upgrade)
	if err != nil {
		return err
	}
	if d.dryRun {
		return installer.WriteScript(cmd.OutOrStdout(), plan)
	}
	if err := installer.Apply(cmd.Context(), plan); err != nil {
		return err
	}
	if !upgrade {
		if err := d.verify(cmd, installer, plan); err != nil {
			return err
		}
	}
	err = installer.CheckStatus(cmd.Context(), plan)
	if errors.Is(err, status.ErrUnhealthy) {
		return program.Exit(exitProblems)
	}
	return err
}

// verify tests a new installation. The diagnosis of a failure is the output of explain and check.
func (d *deployment) verify(cmd *cobra.Command, installer *install.Installer, plan *install.Plan) error {
	d.source.namespace = installer.Namespace
	d.source.heraldNamespace = installer.Namespace
	err := installer.Verify(cmd.Context(), plan, netcheck.Host{}, func(key model.ServiceKey) {
		fmt.Fprintln(installer.Out)
		_ = explainService(cmd, d.source, key.String()) // best effort
		fmt.Fprintln(installer.Out)
		_ = runCheck(cmd, d.source, key, render.Format{})
	})
	if errors.Is(err, install.ErrUnreachable) {
		fmt.Fprintln(installer.Out, "\nHerald is installed, but the test Service is unreachable (see above).")
		fmt.Fprintln(installer.Out, "It has been deleted. To test again, create a Service and run: heraldctl check")
		return program.Exit(exitProblems)
	}
	return err
}

// installer connects to the cluster.
func (d *deployment) installer(cmd *cobra.Command) (*install.Installer, error) {
	cfg, err := d.source.restConfig()
	if err != nil {
		return nil, err
	}
	version, err := kubernetesVersion(cfg)
	if err != nil {
		return nil, err
	}
	api, err := install.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	view, err := d.source.connect()
	if err != nil {
		return nil, err
	}
	namespace := cmp.Or(d.source.heraldNamespace, d.source.namespace, "metallb-system")
	helmFlags := d.source.printedFlagsFor("helm")
	if d.dryRun {
		for _, warning := range helmFlags.warnings {
			printWarning(cmd, warning)
		}
	}
	release := install.Helm{
		Client:       helm.Client{Runner: helm.NewRunner(cfg), Release: d.release, Namespace: namespace},
		HelmFlags:    helmFlags.text,
		KubectlFlags: d.source.printedFlagsFor("kubectl").text,
		Values:       d.valueFlags(cmd),
		Stdin:        cmd.InOrStdin(),
	}
	return &install.Installer{
		Cluster:           install.Cluster{Client: api, Namespace: namespace, Timeout: d.timeout},
		ViewClient:        view,
		Helm:              release,
		Build:             d.source.build,
		KubernetesVersion: version,
		Out:               cmd.OutOrStdout(),
		Confirm:           func() bool { return d.yes || confirm(cmd) },
		IgnoredChecks:     d.ignored,
	}, nil
}

func kubernetesVersion(cfg *rest.Config) (string, error) {
	server, err := discovery.NewDiscoveryClientForConfig(cfg)
	if err != nil {
		return "", err
	}
	version, err := server.ServerVersion()
	if err != nil {
		return "", fmt.Errorf("connect to the cluster: %w", err)
	}
	return version.GitVersion, nil
}

// valueFlags translates heraldctl's flags to Helm's.
func (d *deployment) valueFlags(cmd *cobra.Command) (flags []string) {
	add := func(flag string, values ...string) {
		for _, value := range values {
			flags = append(flags, flag+"="+value)
		}
	}
	add("--values", d.valueFiles...)
	add("--set", d.set...)
	add("--set-string", d.setString...)
	if len(d.addresses) > 0 {
		add("--set-string", "addresses={"+strings.Join(d.addresses, ",")+"}")
	}
	if cmd.Flags().Changed("lb-class") {
		add("--set-string", "loadBalancerClass="+d.source.lbClass)
	}
	if cmd.Flags().Changed("ignore-exclude-lb") {
		add("--set", "speaker.ignoreExcludeLB="+strconv.FormatBool(d.source.ignoreExcludeLB))
	}
	return flags
}
