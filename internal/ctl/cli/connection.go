// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc" // kubeconfigs may ask for it
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
)

// helpWidth is the column at which heraldctl options wraps its text.
const helpWidth = 100

// addConnectionFlags adds kubectl's connection flags to all commands. As in kubectl, the options command lists them,
// so that they do not crowd out a command's own flags in its help.
func (s *source) addConnectionFlags(root *cobra.Command) {
	f := s.connectionFlags
	s.configFlags.AddFlags(f)
	common := map[string]string{
		"kubeconfig": "kubeconfig file (default: $KUBECONFIG, ~/.kube/config, or in-cluster)",
		"context":    "kubeconfig context (default: current)",
		"namespace":  "Service namespace",
	}
	for name, usage := range common {
		f.Lookup(name).Usage = usage
	}
	root.PersistentFlags().AddFlagSet(f)
	completeFlag(root, "namespace", s.complete(&corev1.NamespaceList{}))
	completeFlag(root, "context", s.completeContexts)

	printUsage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		// Hide them only now, because the shell does not complete hidden flags.
		f.VisitAll(func(flag *pflag.Flag) { flag.Hidden = common[flag.Name] == "" })
		err := printUsage(cmd)
		cmd.Printf("\nUse \"%s options\" to list kubectl's connection flags, such as --as.\n", root.DisplayName())
		return err
	})
}

func optionsCommand(s *source) *cobra.Command {
	return &cobra.Command{
		Use:   "options",
		Short: "List the connection flags, which work as in kubectl",
		Args:  cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprint(cmd.OutOrStdout(), s.connectionFlags.FlagUsagesWrapped(helpWidth))
		},
	}
}

// connect returns a client for the API server of the kubeconfig. It sends no request.
func (s *source) connect() (client.Client, error) {
	cfg, err := s.restConfig()
	if err != nil {
		return nil, err
	}
	return kube.NewViewClient(cfg)
}

// restConfig returns the client configuration that the kubeconfig and the connection flags select.
func (s *source) restConfig() (*rest.Config, error) {
	cfg, err := s.configFlags.ToRESTConfig()
	if err == nil && s.isFallbackServer(cfg.Host) {
		cfg, err = s.podConfig(cfg)
	}
	if errors.Is(err, rest.ErrNotInCluster) {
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

// isFallbackServer reports whether cli-runtime chose a host only because no cluster is configured.
func (s *source) isFallbackServer(host string) bool {
	if host != "http://localhost:8080" || *s.configFlags.APIServer != "" {
		return false
	}
	kubeconfig, _ := s.configFlags.ToRawKubeConfigLoader().RawConfig() // ToRESTConfig has reported any error
	for _, c := range kubeconfig.Clusters {
		if c.Server == host {
			return false
		}
	}
	return true
}

// podConfig applies the flags to the in-cluster configuration. cli-runtime ignores that configuration as soon as a flag
// such as --as or --request-timeout is set.
func (s *source) podConfig(fromFlags *rest.Config) (*rest.Config, error) {
	cfg, err := s.inClusterConfig()
	if err != nil {
		return nil, err
	}
	cfg.Impersonate = fromFlags.Impersonate
	cfg.Timeout = fromFlags.Timeout
	cfg.Proxy = fromFlags.Proxy
	cfg.DisableCompression = fromFlags.DisableCompression
	cfg.CAFile = cmp.Or(*s.configFlags.CAFile, cfg.CAFile)
	if token := *s.configFlags.BearerToken; token != "" {
		cfg.BearerToken = token
		cfg.BearerTokenFile = ""
	}
	return cfg, nil
}
