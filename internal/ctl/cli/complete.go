// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// complete returns a shell completion with the names of the list's kind in the cluster. After an error it completes
// nothing.
func (s *source) complete(list client.ObjectList) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if _, ofServices := list.(*corev1.ServiceList); ofServices && len(args) > 0 { // commands take only one Service
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), cluster.BestEffortTimeout)
		defer cancel()
		api, err := s.connect()
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		names, _ := cluster.Names(ctx, api, list, s.namespace) // best effort
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeContexts completes the names of the kubeconfig's contexts.
func (s *source) completeContexts(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	kubeconfig, err := s.configFlags.ToRawKubeConfigLoader().RawConfig()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return slices.Sorted(maps.Keys(kubeconfig.Contexts)), cobra.ShellCompDirectiveNoFileComp
}

// completeFlag registers the completion for the value of a flag. It panics if the command has no such flag.
func completeFlag(cmd *cobra.Command, flag string, names cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, names); err != nil {
		panic("heraldctl: " + err.Error())
	}
}

// kubectl finds plugins by their file names. Installed under these names, heraldctl is the plugin "kubectl herald", and
// the executable that completes its arguments.
const (
	pluginName      = "kubectl-herald"
	pluginCompleter = "kubectl_complete-herald"
	pluginCall      = "kubectl herald"
)

// AdaptToPlugin adapts the root command if args[0] is one of the file names of the kubectl plugin.
func AdaptToPlugin(cmd *cobra.Command, args []string) {
	switch filepath.Base(args[0]) {
	case pluginCompleter:
		cmd.SetArgs(append([]string{cobra.ShellCompRequestCmd}, args[1:]...))
	case pluginName:
		cmd.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: pluginCall}
		renameInHelp(cmd)
	}
}

// renameInHelp replaces "heraldctl" by "kubectl herald" in the help of a command and its subcommands.
func renameInHelp(cmd *cobra.Command) {
	cmd.Long = strings.ReplaceAll(cmd.Long, "heraldctl", pluginCall)
	cmd.Example = strings.ReplaceAll(cmd.Example, "heraldctl", pluginCall)
	for _, sub := range cmd.Commands() {
		renameInHelp(sub)
	}
}
