// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// standardStream is the file name that stands for standard input or output.
const standardStream = "-"

// source reads the cluster or a dump. It holds the values of the flags that say which, and how.
type source struct {
	build charts.Build
	// configFlags holds kubectl's connection flags. Use restConfig to create a client from them.
	configFlags *genericclioptions.ConfigFlags
	// connectionFlags are the flags that set configFlags.
	connectionFlags *pflag.FlagSet
	inClusterConfig func() (*rest.Config, error)

	namespace       string
	allNamespaces   bool
	heraldNamespace string
	lbClass         string
	ignoreExcludeLB bool
	from            string // the file of a dump, or "-" for standard input

	readLeaderAndKubeProxy bool
	readForEdits           bool
	readSecrets            []string
}

func newSource(build charts.Build) *source {
	s := &source{
		build:           build,
		configFlags:     genericclioptions.NewConfigFlags(true), // reads the kubeconfig only once
		connectionFlags: pflag.NewFlagSet("connection", pflag.ContinueOnError),
		inClusterConfig: rest.InClusterConfig,
	}
	s.configFlags.Namespace = &s.namespace
	s.configFlags.CacheDir = nil // omits --cache-dir: heraldctl has no discovery cache
	return s
}

// addGlobalFlags adds the flags that all commands have.
func (s *source) addGlobalFlags(root *cobra.Command) {
	s.addConnectionFlags(root)
	f := root.PersistentFlags()
	f.StringVar(&s.heraldNamespace, "herald-namespace", "",
		"Herald's namespace (default: detected; metallb-system for install, upgrade and uninstall)")
	f.StringVar(&s.lbClass, "lb-class", "", "Herald's loadBalancerClass (default: detected)")
	f.BoolVar(&s.ignoreExcludeLB, "ignore-exclude-lb", false,
		"Herald's speaker.ignoreExcludeLB (default: detected)")
}

// addFromFlag lets a command read a dump instead of the cluster.
func (s *source) addFromFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.from, "from", "",
		"read a dump instead of the cluster; - for stdin")
}

// addAllNamespacesFlag adds kubectl's -A to a command that reports on the whole cluster by default.
func (s *source) addAllNamespacesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&s.allNamespaces, "all-namespaces", "A", false, "include all namespaces, even if -n is set")
}

// namespaceFilter returns the namespace to which a list is limited, or "" for all namespaces.
func (s *source) namespaceFilter() string {
	if s.allNamespaces {
		return ""
	}
	return s.namespace
}

// view loads the dump or the cluster, prints its notes, and computes the IP assignments and announcements with the same
// planners that the controller and the speakers use.
func (s *source) view(cmd *cobra.Command, also model.ServiceKey) (*ctl.View, error) {
	c, err := s.load(cmd, also)
	if err != nil {
		return nil, err
	}
	printNotes(cmd, c)
	return ctl.NewView(c), nil
}

// load reads the dump if there is one, and otherwise the cluster. If also is not zero, it names a Service to read from
// the cluster even if it is not of type LoadBalancer.
func (s *source) load(cmd *cobra.Command, also model.ServiceKey) (*cluster.State, error) {
	if s.from != "" {
		return s.loadDump(cmd)
	}
	api, err := s.connect()
	if err != nil {
		return nil, err
	}
	return cluster.Read(cmd.Context(), api, s.readOptions(cmd, also))
}

// readOptions returns the options of the flags for a snapshot that is taken now.
func (s *source) readOptions(cmd *cobra.Command, also model.ServiceKey) cluster.ReadOptions {
	opt := cluster.ReadOptions{
		Namespace:          s.heraldNamespace,
		LeaderAndKubeProxy: s.readLeaderAndKubeProxy,
		ForEdits:           s.readForEdits,
		Secrets:            s.readSecrets,
		Also:               also,
		Now:                time.Now(),
	}
	if cmd.Flags().Changed("lb-class") {
		opt.LBClass = &s.lbClass
	}
	if cmd.Flags().Changed("ignore-exclude-lb") {
		opt.IgnoreExcludeLB = &s.ignoreExcludeLB
	}
	return opt
}

// loadDump reads the dump that --from names.
func (s *source) loadDump(cmd *cobra.Command) (*cluster.State, error) {
	if name := s.changedClusterFlag(cmd); name != "" {
		return nil, fmt.Errorf("--%s cannot be used with --from: it applies only to a live cluster", name)
	}
	in := cmd.InOrStdin()
	if s.from != standardStream {
		f, err := os.Open(s.from)
		if err != nil {
			return nil, fmt.Errorf("--from: %w", err)
		}
		defer f.Close()
		in = f
	}
	c, err := cluster.Load(in)
	if err != nil {
		return nil, fmt.Errorf("--from %s: %w", s.from, err)
	}
	return c, nil
}

// changedClusterFlag returns the name of a flag that is set but has no effect on a dump, or "" if there is none.
func (s *source) changedClusterFlag(cmd *cobra.Command) (name string) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		isConnection := s.connectionFlags.Lookup(f.Name) != nil && f.Name != "namespace"
		isInDump := slices.Contains([]string{"herald-namespace", "lb-class", "ignore-exclude-lb"}, f.Name)
		if isConnection || isInDump {
			name = f.Name
		}
	})
	return name
}

// serviceKey parses an argument of the form NAMESPACE/NAME, NAME or, as in kubectl, svc/NAME.
func (s *source) serviceKey(arg string) (model.ServiceKey, error) {
	arg = trimKind(arg, "svc", "service") // not "services", which is a common name for a namespace
	namespace, name, qualified := strings.Cut(arg, "/")
	switch {
	case !qualified && s.allNamespaces:
		return model.ServiceKey{}, fmt.Errorf("cannot look up Service %q in all namespaces: use NAMESPACE/NAME", arg)
	case !qualified:
		namespace = s.defaultNamespace()
		name = arg
	case s.namespaceFilter() != "" && s.namespace != namespace:
		return model.ServiceKey{}, fmt.Errorf(
			"the namespace of Service %s does not match -n %s: specify only one", arg, s.namespace)
	}
	if namespace == "" || name == "" || strings.Contains(name, "/") {
		return model.ServiceKey{}, fmt.Errorf("invalid Service name %q: use NAMESPACE/NAME", arg)
	}
	return model.ServiceKey{Namespace: namespace, Name: name}, nil
}

// optionalServiceKey parses the first argument as serviceKey does. Without arguments, it returns the zero key.
func (s *source) optionalServiceKey(args []string) (model.ServiceKey, error) {
	if len(args) == 0 {
		return model.ServiceKey{}, nil
	}
	return s.serviceKey(args[0])
}

// withView turns run into the RunE function of a command that shows the cluster or a dump. key is the Service that the
// first argument names, or zero if there are no arguments.
func (s *source) withView(
	run func(cmd *cobra.Command, v *ctl.View, key model.ServiceKey) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		key, err := s.optionalServiceKey(args)
		if err != nil {
			return err
		}
		v, err := s.view(cmd, key)
		if err != nil {
			return err
		}
		return run(cmd, v, key)
	}
}

// defaultNamespace returns the namespace of a Service that is named without one.
func (s *source) defaultNamespace() string {
	if s.namespace != "" || s.from != "" {
		return cmp.Or(s.namespace, "default")
	}
	namespace, _, err := s.configFlags.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return "default" // connect reports what is wrong with the kubeconfig
	}
	return namespace
}

// printNotes writes to standard error what could not be read, and what was guessed.
func printNotes(cmd *cobra.Command, c *cluster.State) {
	for _, note := range c.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "heraldctl: note:", note)
	}
}
