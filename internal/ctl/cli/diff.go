// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/diff"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/program"
)

const diffLong = `Predicts what applying manifests would do to clients, and changes nothing. It lists the objects that
would be invalid or deleted, the BGP sessions that would open, reset or close, and the Services that
would get, lose or change an IP, lose a port or their announcement, move to another node, or get other
next hops.

It reads Herald's objects and rendered chart, Services, Namespaces, Nodes, ResourceQuotas and the Secrets
of BGPPeers, and skips other kinds. It needs only read access.

Exit codes: 0 if no Service would be harmed, 1 if one would or if a new one would stay pending, 2 for
an invalid object, a change that diff cannot judge, or an error.`

const diffExample = `  heraldctl diff -f pools.yaml
  helm template herald charts/herald -n metallb-system -f values.yaml | heraldctl diff -f -
  kubectl kustomize overlays/prod | heraldctl diff -f - --prune -l team=network -o json
  heraldctl diff -f manifests/ --from cluster.yaml`

// The exit codes of diff.
const (
	exitHarmful program.Exit = 1
	exitTrouble program.Exit = 2
)

// differ holds the flags of diff.
type differ struct {
	source    *source
	files     []string
	recursive bool
	selector  string
	prune     bool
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
			case report.HarmsServices():
				return exitHarmful
			case len(report.Unchecked) > 0:
				return exitTrouble
			}
			return nil
		},
	}
	cmd.SetFlagErrorFunc(trouble)
	cmd.Flags().StringSliceVarP(&d.files, "filename", "f", nil, "file or directory with manifests; - for stdin")
	cmd.Flags().BoolVarP(&d.recursive, "recursive", "R", false, "also read subdirectories")
	cmd.Flags().StringVarP(&d.selector, "selector", "l", "", "use only the objects with these labels")
	cmd.Flags().BoolVar(&d.prune, "prune", false, "treat objects that match -l, and are not in the files, as deleted")
	addOutputFlag(cmd, &d.format)
	s.addFromFlag(cmd)
	return cmd
}

// trouble prints an error, which would otherwise get the exit code that stands for harm.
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
	options, err := d.options()
	if err != nil {
		return nil, err
	}
	objects, err := d.readManifests(cmd)
	if err != nil {
		return nil, err
	}
	s.readForEdits = true
	s.readSecrets = manifest.SecretNames(objects)
	c, err := s.load(cmd, model.ServiceKey{})
	switch {
	case err != nil:
		return nil, err
	case len(c.Denied) > 0 && options.FromDump:
		denied := strings.Join(c.Denied, ", ")
		return nil, fmt.Errorf("the dump lacks %s, which its author was not allowed to read", denied)
	case len(c.Denied) > 0:
		return nil, cluster.DeniedError(c.Denied)
	}
	return d.predict(cmd, c, objects, options)
}

// predict prints and returns the report.
func (d *differ) predict(
	cmd *cobra.Command, c *cluster.State, objects []*unstructured.Unstructured, options manifest.Options,
) (*diff.Report, error) {
	previewer := manifest.NewPreviewer()
	copies := make([]*unstructured.Unstructured, len(objects))
	for i, obj := range objects {
		copies[i] = obj.DeepCopy()
	}
	changes, err := previewer.Preview(cmd.Context(), c, copies, options)
	if err != nil {
		return nil, err
	}
	report := diff.Predict(c, changes)
	if len(changes.Hidden) > 0 && !report.HasErrors() && !report.HarmsServices() {
		options.HiddenValuesChange = true
		worstCase, err := previewer.Preview(cmd.Context(), c, objects, options)
		if err != nil {
			return nil, err
		}
		if diff.Predict(c, worstCase).HarmsServices() {
			report.Unchecked = append(report.Unchecked, changes.Hidden...)
		}
	}
	c.Notes = append(c.Notes, report.Notes...)
	printNotes(cmd, c)
	if err := report.Print(cmd.OutOrStdout(), d.format); err != nil {
		return nil, err
	}
	for _, message := range report.Unchecked {
		fmt.Fprintln(cmd.ErrOrStderr(), "heraldctl:", message)
	}
	return report, nil
}

func (d *differ) options() (options manifest.Options, err error) {
	options = manifest.Options{
		Namespace:        d.source.namespace,
		DefaultNamespace: d.source.defaultNamespace(),
		Prune:            d.prune,
		FromDump:         d.source.from != "",
	}
	switch {
	case d.selector != "":
		if options.Selector, err = labels.Parse(d.selector); err != nil {
			return options, fmt.Errorf("--selector: %w", err)
		}
	case d.prune:
		return options, errors.New("--prune requires -l, with the labels of the objects that the files manage")
	}
	return options, nil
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
