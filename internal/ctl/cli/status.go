// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/program"
	"github.com/heraldlb/herald/internal/sleep"
)

const statusLong = `Reports the health of Herald's components, nodes, BGP sessions, pools and Services.

Exit code:
  0  healthy, or only warnings
  1  cannot read the cluster
  2  problems found`

const statusExample = `  heraldctl status -w
  heraldctl status -o json | jq -r '.problems[].about'`

// exitProblems is the exit code if the cluster has problems.
const exitProblems = 2

func statusCommand(s *source) *cobra.Command {
	var output render.Format
	var watch bool
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show cluster health",
		Long:    statusLong,
		Example: statusExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s.readLeaderAndKubeProxy = true
			if watch {
				return watchStatus(cmd, s, output)
			}
			return printStatus(cmd, s, output)
		},
	}
	s.addFromFlag(cmd)
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "watch for changes")
	s.addAllNamespacesFlag(cmd)
	addOutputFlag(cmd, &output)
	return cmd
}

func printStatus(cmd *cobra.Command, s *source, output render.Format) error {
	c, err := s.load(cmd, model.ServiceKey{})
	if err != nil {
		return err
	}
	if !c.Absent { // if Herald has no Pods, the status says so, and the notes would only repeat it
		printNotes(cmd, c)
	}
	report := status.New(ctl.NewView(c))
	if err := status.Print(cmd.OutOrStdout(), &report, output); err != nil {
		return err
	}
	if len(report.Problems) > 0 {
		return program.Exit(exitProblems)
	}
	return nil
}

const (
	// pollInterval is the shortest pause between two reads of the cluster.
	pollInterval = 2 * time.Second
	// watchPauseFactor lengthens that pause to a multiple of the time that a read took, so that at most a tenth of the
	// time is spent reading.
	watchPauseFactor = 9
)

// watchStatus prints the status each time it has changed, until the context ends. Only an error of the first read ends
// the command: later ones are printed in place of the status.
func watchStatus(cmd *cobra.Command, s *source, output render.Format) error {
	if s.from != "" {
		return errors.New("--watch cannot be used with --from")
	}
	last := ""
	for first := true; ; first = false {
		started := time.Now()
		text, err := statusText(cmd, s, output)
		switch {
		case cmd.Context().Err() != nil:
			return nil //nolint:nilerr // the user has ended it
		case err != nil && first:
			return err
		case err != nil:
			text = "heraldctl: " + err.Error() + "\n"
		}
		if text != last {
			startScreen(cmd.OutOrStdout(), !first && output.Encode == nil)
			fmt.Fprint(cmd.OutOrStdout(), text)
		}
		last = text
		if !sleep.For(cmd.Context(), max(pollInterval, watchPauseFactor*time.Since(started))) {
			return nil
		}
	}
}

// statusText reads the cluster, and returns its formatted status.
func statusText(cmd *cobra.Command, s *source, output render.Format) (string, error) {
	c, err := s.load(cmd, model.ServiceKey{})
	if err != nil {
		return "", err
	}
	report := status.New(ctl.NewView(c))
	var b strings.Builder
	err = status.Print(&b, &report, output)
	return b.String(), err
}

// startScreen prepares w for the next status. It clears a terminal. Elsewhere it writes an empty line, if separate is
// true.
func startScreen(w io.Writer, separate bool) {
	if isTerminal(w) {
		fmt.Fprint(os.Stdout, "\033[H\033[2J") // not through w, which would escape it
	} else if separate {
		fmt.Fprintln(w)
	}
}

// isTerminal reports whether w is heraldctl's writer for standard output, and that is a terminal.
func isTerminal(w io.Writer) bool {
	info, err := os.Stdout.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && w == render.EscapeControls(os.Stdout)
}
