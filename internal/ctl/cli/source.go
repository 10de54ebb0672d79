// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc" // kubeconfigs may ask for it
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/kube"
)

// source reads the cluster or a dump. It holds the values of the flags that say which, and how.
type source struct {
	build charts.Build
	// configFlags holds kubectl's connection flags. Use restConfig to create a client from them.
	configFlags     *genericclioptions.ConfigFlags
	namespace       string
	heraldNamespace string
	lbClass         string
	ignoreExcludeLB bool
	from            string // the file of a dump, or "-" for standard input
	operations      bool   // no flag: commands set it, see ctl.ReadOptions
}

// addGlobalFlags adds the flags that all commands have.
func (s *source) addGlobalFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	s.configFlags = genericclioptions.NewConfigFlags(false)
	s.configFlags.Namespace = &s.namespace
	s.configFlags.AddFlags(f)
	f.StringVar(&s.heraldNamespace, "herald-namespace", "",
		"Herald's namespace (default: detected; metallb-system for install, upgrade, uninstall and migrate from)")
	f.StringVar(&s.lbClass, "lb-class", "", "Herald's --lb-class (default: detected)")
	f.BoolVar(&s.ignoreExcludeLB, "ignore-exclude-lb", false,
		"Herald's --ignore-exclude-lb (default: detected)")
	completeFlag(root, "namespace", s.complete(ctl.Namespaces))
}

// addFromFlag lets a command read a dump instead of the cluster.
func (s *source) addFromFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.from, "from", "",
		"read a dump instead of the cluster; - for stdin")
}

// view validates the output format, loads the dump or the cluster, prints its notes, and runs the planners.
func (s *source) view(cmd *cobra.Command, output string, also model.ServiceKey) (*ctl.View, error) {
	if err := ctl.CheckOutput(output); err != nil {
		return nil, err
	}
	c, err := s.load(cmd, also)
	if err != nil {
		return nil, err
	}
	printNotes(cmd, c)
	return ctl.NewView(c), nil
}

// load reads the dump if there is one, and otherwise the cluster. For also, see ctl.ReadOptions.
func (s *source) load(cmd *cobra.Command, also model.ServiceKey) (*ctl.Cluster, error) {
	if s.from != "" {
		return s.loadDump(cmd)
	}
	api, err := s.connect()
	if err != nil {
		return nil, err
	}
	return s.read(cmd, api, also)
}

// connect returns a client for the API server of the kubeconfig. It sends no request.
func (s *source) connect() (client.Client, error) {
	cfg, err := s.restConfig()
	if err != nil {
		return nil, err
	}
	return kube.NewViewClient(cfg)
}

// restConfig says how to reach the API server of the kubeconfig.
func (s *source) restConfig() (*rest.Config, error) {
	cfg, err := s.configFlags.ToRESTConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, errors.New("no cluster configured: use --kubeconfig, set KUBECONFIG, or read a dump with --from")
	}
	if err != nil {
		return nil, fmt.Errorf("find the cluster: %w", err)
	}
	cfg.QPS = -1 // no client-side rate limit
	cfg.UserAgent = "heraldctl"
	cfg.WarningHandler = rest.NoWarnings{}
	return cfg, nil
}

// read takes a snapshot of the cluster, with the options of the flags.
func (s *source) read(cmd *cobra.Command, from client.Client, also model.ServiceKey) (*ctl.Cluster, error) {
	return ctl.Read(cmd.Context(), from, s.readOptions(cmd, also))
}

// readOptions returns the options of the flags for a snapshot that is taken now.
func (s *source) readOptions(cmd *cobra.Command, also model.ServiceKey) ctl.ReadOptions {
	opt := ctl.ReadOptions{Namespace: s.heraldNamespace, Operations: s.operations, Also: also, Now: time.Now()}
	if cmd.Flags().Changed("lb-class") {
		opt.LBClass = &s.lbClass
	}
	if cmd.Flags().Changed("ignore-exclude-lb") {
		opt.IgnoreExcludeLB = &s.ignoreExcludeLB
	}
	return opt
}

// loadDump reads the dump that --from names.
func (s *source) loadDump(cmd *cobra.Command) (*ctl.Cluster, error) {
	for _, name := range []string{"kubeconfig", "context", "herald-namespace", "lb-class", "ignore-exclude-lb"} {
		if cmd.Flags().Changed(name) {
			return nil, fmt.Errorf("--%s cannot be used with --from: the dump provides this setting", name)
		}
	}
	in := cmd.InOrStdin()
	if s.from != "-" {
		f, err := os.Open(s.from)
		if err != nil {
			return nil, fmt.Errorf("--from: %w", err)
		}
		defer f.Close()
		in = f
	}
	c, err := ctl.Load(in)
	if err != nil {
		return nil, fmt.Errorf("--from %s: %w", s.from, err)
	}
	return c, nil
}

// serviceKey parses an argument of the form NAMESPACE/NAME or NAME.
func (s *source) serviceKey(arg string) (model.ServiceKey, error) {
	namespace, name, qualified := strings.Cut(arg, "/")
	switch {
	case !qualified:
		namespace = s.defaultNamespace()
		name = arg
	case s.namespace != "" && s.namespace != namespace:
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
func printNotes(cmd *cobra.Command, c *ctl.Cluster) {
	for _, note := range c.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "heraldctl: note:", note)
	}
}
