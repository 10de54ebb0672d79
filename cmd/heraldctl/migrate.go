// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/ctl/migrate"
)

const migrateLong = `Replaces MetalLB with Herald. Services keep their addresses, and clients notice nothing or, with BGP, a gap of up to a second.

The command says what it has found and what it is going to do, and then runs kubectl and helm step by step. If it is interrupted,
run it again: it goes on where it was. --back goes back to MetalLB. When all is well, --finish deletes what is left of MetalLB.

Run it in a clone of Herald's repository. What follows -- goes to helm, for example the images and your values.`

func migrateCommand(s *source) *cobra.Command {
	var o migrate.Options
	back, dry, yes := false, false, false
	cmd := &cobra.Command{
		Use:   "migrate [-- HELM-ARGUMENTS]",
		Short: "Replace MetalLB with Herald",
		Long:  migrateLong,
		Args:  cobra.ArbitraryArgs,
		Example: `  heraldctl migrate --dry-run -- -f values.yaml     print the commands, and run none
  heraldctl migrate -- -f values.yaml
  heraldctl migrate --back -- -f values.yaml
  heraldctl migrate --finish -- -f values.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("context") {
				return errContext
			}
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return fmt.Errorf("%q: write -- in front of arguments for helm", args[0])
			}
			if back && o.Finish {
				return errors.New("--back or --finish, not both")
			}
			sh := shell{cmd, s.kubeconfig}
			found, err := migrate.Find(sh.ask)
			if err != nil {
				return err
			}
			if back && found.Deleting {
				return errors.New("cannot go back: MetalLB is partly deleted. Run the command with --finish to delete the rest")
			}
			o.HelmArgs = args
			_, err = os.Stat(o.Saved)
			o.HasSaved = err == nil
			if back && found.OwnDefinitions && !o.HasSaved {
				return fmt.Errorf("%s is missing: run the command where the migration began, or name the file with --saved", o.Saved)
			}
			steps := migrate.Remaining(migrate.Steps(found, o), back)
			fmt.Fprintf(cmd.OutOrStdout(), "%s\n", comment(found.String()))
			return sh.carryOut(steps, dry, yes)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Chart, "chart", "charts/herald", "directory of Herald's chart")
	f.StringVar(&o.Saved, "saved", "metallb-definitions.yaml", "file for MetalLB's definitions, which --back needs; each cluster needs its own")
	f.BoolVar(&o.Finish, "finish", false, "also delete what is left of MetalLB")
	f.BoolVar(&back, "back", false, "go back to MetalLB")
	cmd.PersistentFlags().BoolVar(&dry, "dry-run", false, "print the commands, and run none")
	cmd.PersistentFlags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	cmd.AddCommand(migrateFromCommand(s, &dry, &yes))
	return cmd
}

const migrateFromLong = `Takes over from kube-vip and its cloud provider, from Cilium's LB-IPAM and L2 announcements, or from ServiceLB of k3s.

The command says which Services keep their addresses, which do not, and why. Then it stops the other load balancer from giving out
addresses, and creates pools and advertisements, with kubectl. At the end it says how you switch the other one off.
If it is interrupted, run it again.

Install Herald first, without pools. --namespace is that of the other load balancer, and kube-system by default.`

func migrateFromCommand(s *source, dry, yes *bool) *cobra.Command {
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
			if cmd.Flags().Changed("context") {
				return errContext
			}
			sh := shell{cmd, s.kubeconfig}
			c, err := migrate.From(sh.ask, migrate.Other{
				Name: args[0], Namespace: cmp.Or(s.namespace, "kube-system"), HeraldNamespace: cmp.Or(s.heraldNamespace, "metallb-system"), Addresses: addresses,
			})
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), comment(c.Report))
			if !c.Installed && !*dry {
				return errors.New("nothing was changed: install Herald first, or name its namespace with --herald-namespace")
			}
			if err := sh.carryOut(c.Steps, *dry, *yes); err != nil || c.SwitchOff == "" {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", comment("Then switch "+args[0]+" off yourself. If Helm, GitOps or a manifest of k3s has installed it, "+
				"make these changes there.\n"+c.SwitchOff))
			return nil
		},
	}
	cmd.Flags().StringSliceVar(&addresses, "addresses", nil, "CIDRs or ranges for one more pool, for Services that cannot keep their addresses")
	return cmd
}

var errContext = errors.New("--context does not go with migrate: kubectl config use-context")

// shell runs commands of the migration.
type shell struct {
	*cobra.Command
	kubeconfig string
}

func (s shell) command(name string, args ...string) *exec.Cmd {
	c := exec.CommandContext(s.Context(), name, args...)
	if s.kubeconfig != "" {
		c.Env = append(os.Environ(), "KUBECONFIG="+s.kubeconfig)
	}
	c.Stderr = s.ErrOrStderr()
	return c
}

func (s shell) ask(args ...string) ([]byte, error) {
	out, err := s.command("kubectl", args...).Output()
	if err != nil {
		return nil, fmt.Errorf("kubectl %s: %w", strings.Join(args, " "), err)
	}
	return out, nil
}

// confirm asks the user. Ctrl-C means no.
func (s shell) confirm() bool {
	fmt.Fprint(s.OutOrStdout(), "\nGo on? (y/N) ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(s.InOrStdin()).ReadString('\n')
		answer <- line
	}()
	select {
	case line := <-answer:
		return strings.TrimSpace(line) == "y"
	case <-s.Context().Done():
		return false
	}
}

// carryOut runs the steps, or only prints them.
func (s shell) carryOut(steps []migrate.Step, dry, yes bool) error {
	out := s.OutOrStdout()
	if len(steps) == 0 {
		fmt.Fprintln(out, "# Nothing is left to do.")
		return nil
	}
	for i, step := range steps {
		fmt.Fprintf(out, "\n# %d. %s.\n", i+1, step.Title)
		if dry {
			fmt.Fprintln(out, strings.Join(step.Do, "\n"))
		}
	}
	if dry {
		return nil
	}
	if !yes && !s.confirm() {
		return errors.New("nothing was changed")
	}
	for i, step := range steps {
		fmt.Fprintf(out, "\n# %d. %s.\n", i+1, step.Title)
		for _, line := range step.Do {
			fmt.Fprintln(out, line)
			c := s.command("sh", "-c", line)
			c.Stdout = out
			if strings.HasPrefix(line, "helm ") {
				// It takes seconds. Interrupted, it would leave a release that nobody can upgrade.
				c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
				c.Cancel = func() error { return nil }
			}
			if err := c.Run(); err != nil {
				return fmt.Errorf("step %d has failed: %w. Run the command again to go on%s", i+1, err, s.wayBack())
			}
		}
	}
	return nil
}

func (s shell) wayBack() string {
	if s.Flags().Lookup("back") == nil {
		return ""
	}
	return ", or with --back to go back"
}

func comment(text string) string { return "# " + strings.ReplaceAll(text, "\n", "\n# ") }
