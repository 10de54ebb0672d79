// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/diff"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/program"
)

const diffLong = `Predicts what kubectl apply would do, and changes nothing. It lists the objects that would be
invalid, and the Services that would get, lose or change an IP, or lose their announcement.

It reads Herald's objects, Services, Namespaces, Nodes and ResourceQuotas, and skips other kinds.
The API server validates them in a dry run if you are allowed to apply them.

Exit codes: 0 if no Service would be affected, 1 if one would, 2 for an invalid object or an error.`

const diffExample = `  heraldctl diff -f pools.yaml
  kubectl kustomize overlays/prod | heraldctl diff -f - -o json
  heraldctl diff -f manifests/ --from cluster.yaml`

// The exit codes of diff, as in kubectl diff.
const (
	exitDiffers program.Exit = 1
	exitTrouble program.Exit = 2
)

// differ holds the flags of diff.
type differ struct {
	source    *source
	files     []string
	recursive bool
	format    render.Format
}

func diffCommand(s *source) *cobra.Command {
	d := &differ{source: s}
	cmd := &cobra.Command{
		Use:     "diff -f FILE",
		Short:   "Predict how manifests would affect Services",
		Long:    diffLong,
		Example: diffExample,
		RunE: func(cmd *cobra.Command, args []string) error {
			report, err := d.run(cmd, args)
			switch {
			case err != nil:
				return trouble(cmd, err)
			case report.HasErrors():
				return exitTrouble
			case len(report.Services) > 0:
				return exitDiffers
			}
			return nil
		},
	}
	cmd.SetFlagErrorFunc(trouble)
	cmd.Flags().StringSliceVarP(&d.files, "filename", "f", nil, "file or directory with manifests; - for stdin")
	cmd.Flags().BoolVarP(&d.recursive, "recursive", "R", false, "also read subdirectories")
	addOutputFlag(cmd, &d.format)
	s.addFromFlag(cmd)
	return cmd
}

// trouble prints an error, which would otherwise get the exit code that stands for a difference.
func trouble(cmd *cobra.Command, err error) error {
	fmt.Fprintln(cmd.ErrOrStderr(), "heraldctl:", err)
	return exitTrouble
}

// run prints and returns the report.
func (d *differ) run(cmd *cobra.Command, args []string) (*diff.Report, error) {
	s := d.source
	switch {
	case len(d.files) == 0 || len(args) > 0:
		return nil, errors.New("specify each file or directory with -f: heraldctl diff -f FILE")
	case s.from == standardStream && slices.Contains(d.files, standardStream):
		return nil, errors.New("-f and --from cannot both read standard input")
	}
	objects, err := d.readManifests(cmd)
	if err != nil {
		return nil, err
	}
	c, err := s.load(cmd, model.ServiceKey{})
	if err != nil {
		return nil, err
	}
	options := manifest.Options{Namespace: s.namespace, DefaultNamespace: s.defaultNamespace()}
	if s.from == "" {
		if options.Client, err = s.connect(); err != nil {
			return nil, err
		}
	}
	edits, notes, err := manifest.Preview(cmd.Context(), c, objects, options)
	if err != nil {
		return nil, err
	}
	c.Notes = append(c.Notes, notes...)
	printNotes(cmd, c)
	report := diff.Predict(c, edits)
	return report, report.Print(cmd.OutOrStdout(), d.format)
}

func (d *differ) readManifests(cmd *cobra.Command) (objects []*unstructured.Unstructured, err error) {
	for _, file := range d.files {
		var more []*unstructured.Unstructured
		if file == standardStream {
			more, err = manifest.Read(cmd.InOrStdin(), "standard input")
		} else {
			more, err = manifest.ReadPath(file, d.recursive)
		}
		if err != nil {
			return nil, err
		}
		objects = append(objects, more...)
	}
	if len(objects) == 0 {
		return nil, errors.New("the files contain no objects")
	}
	return objects, nil
}
