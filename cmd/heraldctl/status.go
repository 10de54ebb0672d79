// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/cmd/internal/program"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

const statusLong = `Shows the state of Herald and of all its Services: versions, the leading controller, speakers, BGP sessions,
pools that are nearly full, invalid objects, settings of kube-proxy that do harm, and each Service that no
node announces, with the reason.

Exit code:
  0  no problem. There may be warnings
  1  the command could not read the cluster
  2  there are problems`

const statusExample = `  heraldctl status
  heraldctl status -w                        print the status again when it changes
  heraldctl status -o json | jq -r '.problems[].about'
  until heraldctl status; do sleep 1; done   wait until all is well`

// exitProblems is the exit code if the cluster has problems.
const exitProblems = 2

func statusCommand(s *source) *cobra.Command {
	output, watch := "", false
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show what is wrong in the whole cluster",
		Long:    statusLong,
		Example: statusExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s.operations = true
			if watch {
				return watchStatus(cmd, s, output)
			}
			v, err := s.look(cmd, output, model.ServiceKey{})
			if err != nil {
				return err
			}
			status := v.Status()
			if err := ctl.PrintStatus(cmd.OutOrStdout(), &status, output); err != nil {
				return err
			}
			if len(status.Problems) > 0 {
				return program.Exit(exitProblems)
			}
			return nil
		},
	}
	s.addFrom(cmd)
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "print the status again when it changes, until you press Ctrl-C")
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table, json or yaml")
	return cmd
}

// watchEvery is the shortest time between two readings of the cluster.
const watchEvery = 2 * time.Second

// watchStatus prints the status each time it has changed, until the context ends. It
// reads the cluster for at most a tenth of the time.
func watchStatus(cmd *cobra.Command, s *source, output string) error {
	if s.from != "" {
		return errors.New("--watch does not go with --from: a dump does not change")
	}
	for last := ""; ; {
		started := time.Now()
		text, err := statusText(cmd, s, output)
		switch {
		case cmd.Context().Err() != nil:
			return nil //nolint:nilerr // the user has ended it
		case err != nil && last == "":
			return err
		case err != nil:
			text = "heraldctl: " + err.Error() + "\n" // the next reading may succeed
		}
		if text != last {
			fresh(cmd.OutOrStdout(), last != "" && output == "table")
			fmt.Fprint(cmd.OutOrStdout(), text)
		}
		last = text
		select {
		case <-cmd.Context().Done():
			return nil
		case <-time.After(max(watchEvery, 9*time.Since(started))):
		}
	}
}

func statusText(cmd *cobra.Command, s *source, output string) (string, error) {
	if err := ctl.CheckOutput(output); err != nil {
		return "", err
	}
	c, err := s.cluster(cmd, model.ServiceKey{})
	if err != nil {
		return "", err
	}
	status := ctl.NewView(c).Status()
	var b strings.Builder
	err = ctl.PrintStatus(&b, &status, output)
	return b.String(), err
}

// fresh prepares for the next status: it clears a terminal, and elsewhere puts an empty line between two texts.
func fresh(w io.Writer, between bool) {
	if info, err := os.Stdout.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 && w == ctl.EscapeControls(os.Stdout) {
		fmt.Print("\033[H\033[2J")
	} else if between {
		fmt.Fprintln(w)
	}
}
