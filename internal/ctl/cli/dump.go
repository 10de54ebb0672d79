// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

const dumpLong = `Writes the cluster's state to a new FILE, for use with --from. If FILE is - or missing, it
writes to standard output.

The dump contains names, labels, addresses, and Herald's and MetalLB's annotations, but no Secrets or
passwords. Sharing keys are replaced by aliases. Review it before sharing.`

const dumpExample = `  heraldctl dump cluster.yaml
  heraldctl explain service shop/web --from cluster.yaml`

func dumpCommand(s *source) *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:     "dump [FILE]",
		Short:   "Save the cluster's state to a file",
		Long:    dumpLong,
		Example: dumpExample,
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			file := standardStream
			if len(args) == 1 {
				file = args[0]
			}
			s.readLeaderAndKubeProxy = true
			s.readForEdits = true
			c, err := s.load(cmd, model.ServiceKey{})
			if err != nil {
				return err
			}
			printNotes(cmd, c)
			write := func(w io.Writer) error { return cluster.Write(w, c, cmp.Or(format, formatOf(file))) }
			if file == standardStream {
				return write(cmd.OutOrStdout())
			}
			return createFile(file, write)
		},
	}
	cmd.Flags().StringVarP(&format, "output", "o", "", "yaml or json (default: json for *.json, otherwise yaml)")
	return cmd
}

// formatOf returns the format of a dump that the name of its file implies.
func formatOf(file string) string {
	if filepath.Ext(file) == ".json" {
		return "json"
	}
	return "yaml"
}

// createFile writes a new file that only the user can read. It fails if the file exists, and leaves no partial file.
func createFile(file string, write func(io.Writer) error) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("create the dump: %w", err)
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return errors.Join(err, os.Remove(file))
	}
	return nil
}
