// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc" // kubeconfigs may ask for it
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/kube"
)

// source is where the objects come from, as the flags say.
type source struct {
	kubeconfig      string
	context         string
	namespace       string
	heraldNamespace string
	lbClass         string
	ignoreExcludeLB bool
	from            string // a dump
	operations      bool   // see ctl.ReadOptions
}

// addFrom lets a command read a dump.
func (s *source) addFrom(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.from, "from", "", "read this dump instead of a cluster (see heraldctl dump); - is standard input")
}

// cluster reads the dump or the cluster; from that, a Service of any type too,
// if one is named.
func (s *source) cluster(cmd *cobra.Command, also model.ServiceKey) (*ctl.Cluster, error) {
	if s.from != "" {
		return s.dump(cmd)
	}
	api, err := s.connect()
	if err != nil {
		return nil, err
	}
	return s.read(cmd, api, also)
}

// connect finds the cluster.
func (s *source) connect() (*kube.Client, error) {
	cfg, err := s.config().ClientConfig()
	if err != nil {
		return nil, s.noConfig(err)
	}
	cfg.QPS, cfg.UserAgent, cfg.WarningHandler = -1, "heraldctl", rest.NoWarnings{}
	return kube.NewClient(cfg)
}

// read reads the cluster as the flags say.
func (s *source) read(cmd *cobra.Command, from ctl.Source, also model.ServiceKey) (*ctl.Cluster, error) {
	opt := ctl.ReadOptions{Namespace: s.heraldNamespace, Operations: s.operations, Also: also, Now: time.Now()}
	if cmd.Flags().Changed("lb-class") {
		opt.LBClass = &s.lbClass
	}
	if cmd.Flags().Changed("ignore-exclude-lb") {
		opt.IgnoreExcludeLB = &s.ignoreExcludeLB
	}
	return ctl.Read(cmd.Context(), from, opt)
}

func (s *source) dump(cmd *cobra.Command) (*ctl.Cluster, error) {
	for _, name := range []string{"kubeconfig", "context", "herald-namespace", "lb-class", "ignore-exclude-lb"} {
		if cmd.Flags().Changed(name) {
			return nil, fmt.Errorf("--%s does not go with --from: the dump says it", name)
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

// config follows the rules of kubectl.
func (s *source) config() clientcmd.ClientConfig {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = s.kubeconfig
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: s.context})
}

func (s *source) noConfig(err error) error {
	if clientcmd.IsEmptyConfig(err) {
		return errors.New("no cluster is known: give --kubeconfig, set KUBECONFIG, or read a dump with --from")
	}
	return fmt.Errorf("find the cluster: %w", err)
}

// serviceNamespace is where a Service is looked for that is named without.
func (s *source) serviceNamespace() string {
	if s.namespace != "" || s.from != "" {
		return cmp.Or(s.namespace, "default")
	}
	ns, _, err := s.config().Namespace()
	if err != nil {
		return "default" // whatever is wrong is told when the cluster is read
	}
	return ns
}

// tell prints what could not be read; the answer is on standard output.
func tell(w io.Writer, c *ctl.Cluster) {
	for _, n := range c.Notes {
		fmt.Fprintln(w, "heraldctl: note:", n)
	}
}

// look reads the cluster and runs the planners.
func (s *source) look(cmd *cobra.Command, output string, also model.ServiceKey) (*ctl.View, error) {
	if err := ctl.CheckOutput(output); err != nil {
		return nil, err
	}
	c, err := s.cluster(cmd, also)
	if err != nil {
		return nil, err
	}
	tell(cmd.ErrOrStderr(), c)
	return ctl.NewView(c), nil
}
