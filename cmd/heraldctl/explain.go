// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

const explainServiceLong = `Shows whether a Service has an address and which node announces it. If something is wrong, it says
why, and what to do. Then come the details: what the Service asks for, its address, and the nodes
that could announce it.

The command compares the configuration with what the controller and the speakers report, so it also
shows what they have not done yet. docs/reasons.md explains every reason.`

const explainServiceExample = `  heraldctl explain service shop/web
  heraldctl explain service -n shop web
  heraldctl explain service shop/web --from cluster.yaml    read a dump`

func explainServiceCommand(s *source) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "service NAMESPACE/NAME",
		Aliases: []string{"services", "svc"},
		Short:   "Show the address of a Service, who announces it, and what is wrong",
		Long:    explainServiceLong,
		Example: explainServiceExample,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("name one Service: heraldctl explain service NAMESPACE/NAME")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return explainService(cmd, s, args[0])
		},
		ValidArgsFunction: s.complete(ctl.Services),
	}
	s.addFrom(cmd)
	return cmd
}

func explainService(cmd *cobra.Command, s *source, name string) error {
	key, err := s.serviceKey(name)
	if err != nil {
		return err
	}
	c, err := s.cluster(cmd, key)
	if err != nil {
		return err
	}
	return ctl.NewView(c).Explain(cmd.OutOrStdout(), key)
}

// serviceKey reads NAMESPACE/NAME, or NAME with -n.
func (s *source) serviceKey(arg string) (model.ServiceKey, error) {
	ns, name, ok := strings.Cut(arg, "/")
	switch {
	case !ok:
		ns, name = s.serviceNamespace(), arg
	case s.namespace != "" && s.namespace != ns:
		return model.ServiceKey{}, fmt.Errorf("the Service %s is not in the namespace of -n %s: leave out one of the two", arg, s.namespace)
	}
	if ns == "" || name == "" || strings.Contains(name, "/") {
		return model.ServiceKey{}, fmt.Errorf("%q names no Service: write NAMESPACE/NAME", arg)
	}
	return model.ServiceKey{Namespace: ns, Name: name}, nil
}
