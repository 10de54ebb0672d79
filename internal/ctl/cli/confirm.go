// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/ctl/migrate"
)

// shell runs the external commands of a migration, with the context and the streams of a cobra command.
type shell struct {
	*cobra.Command
	kubeconfig string // passed on as $KUBECONFIG, unless it is empty
}

func (s shell) command(name string, args ...string) *exec.Cmd {
	c := exec.CommandContext(s.Context(), name, args...)
	if s.kubeconfig != "" {
		c.Env = append(os.Environ(), "KUBECONFIG="+s.kubeconfig)
	}
	c.Stderr = s.ErrOrStderr()
	return c
}

// kubectl is a migrate.Kubectl.
func (s shell) kubectl(args ...string) ([]byte, error) {
	out, err := s.command("kubectl", args...).Output()
	if err != nil {
		return nil, fmt.Errorf("kubectl %s: %w", strings.Join(args, " "), err)
	}
	return out, nil
}

// output is a migrate.Shell.
func (s shell) output(line string, stdin []byte) ([]byte, error) {
	var stderr strings.Builder
	c := s.command("sh", "-c", line)
	c.Stdin = bytes.NewReader(stdin)
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil && stderr.Len() > 0 {
		return nil, errors.New(strings.TrimSpace(stderr.String()))
	}
	return out, err
}

// confirm asks the user whether to continue. Ctrl-C means no.
func (s shell) confirm() bool {
	fmt.Fprint(s.OutOrStdout(), "\nContinue? (y/N) ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(s.InOrStdin()).ReadString('\n')
		answer <- line
	}()
	select {
	case line := <-answer:
		if line == "" {
			fmt.Fprintln(s.OutOrStdout(), "\nNo input. To skip this prompt, add --yes.")
		}
		return strings.TrimSpace(line) == "y"
	case <-s.Context().Done():
		return false
	}
}

// runSteps lists the steps, asks for confirmation unless yes is set, and runs them. With dryRun it only prints them, as
// a shell script.
func (s shell) runSteps(steps []migrate.Step, dryRun, yes bool) error {
	out := s.OutOrStdout()
	if len(steps) == 0 {
		fmt.Fprintln(out, "# Nothing is left to do.")
		return nil
	}
	for i, step := range steps {
		fmt.Fprintf(out, "\n# %d. %s.\n", i+1, step.Title)
		if dryRun {
			fmt.Fprintln(out, strings.Join(step.Do, "\n"))
		}
	}
	if dryRun {
		return nil
	}
	if !yes && !s.confirm() {
		return errors.New("nothing was changed")
	}
	for i, step := range steps {
		fmt.Fprintf(out, "\n# %d. %s.\n", i+1, step.Title)
		for _, line := range step.Do {
			if err := s.runLine(line); err != nil {
				return fmt.Errorf("step %d failed: %w. Run the command again to resume%s",
					i+1, err, s.rollbackHint())
			}
		}
	}
	return nil
}

// runLine prints a line of a step, and runs it with sh.
func (s shell) runLine(line string) error {
	fmt.Fprintln(s.OutOrStdout(), line)
	c := s.command("sh", "-c", line)
	c.Stdout = s.OutOrStdout()
	if strings.HasPrefix(line, "helm ") {
		// Shield helm from Ctrl-C. It takes only seconds, and an interrupted release cannot be upgraded.
		c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		c.Cancel = func() error { return nil }
	}
	return c.Run()
}

// rollbackHint returns the end of an error message that mentions --back, if the command has that flag.
func (s shell) rollbackHint() string {
	if s.Flags().Lookup("back") == nil {
		return ""
	}
	return ", or with --back to roll back"
}

// shellComment puts "# " in front of each line of a text.
func shellComment(text string) string { return "# " + strings.ReplaceAll(text, "\n", "\n# ") }
