// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/explain"
)

// explainCommand accepts "explain NAME" as a short form of "explain service NAME".
func explainCommand(s *source) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "explain",
		Short:             "Explain the state of a Service",
		ValidArgsFunction: s.complete(&corev1.ServiceList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return explainService(cmd, s, args[0])
			}
			if len(args) > 0 {
				return fmt.Errorf("cannot explain %q: use heraldctl explain service NAMESPACE/NAME", args[0])
			}
			return cmd.Help()
		},
	}
	s.addFromFlag(cmd)
	cmd.AddCommand(explainServiceCommand(s))
	return cmd
}

const explainServiceLong = `Shows a Service's IPs, the nodes that announce them, and how to fix any problem.
Client statistics require access to pods/proxy. See docs/reference/reasons.md for the reasons.

As in kubectl, svc/ and service/ name the kind. For a namespace with one of these names, use -n.`

const explainServiceExample = `  heraldctl explain service shop/web
  heraldctl explain service -n shop web
  heraldctl explain -n shop svc/web`

func explainServiceCommand(s *source) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "service NAMESPACE/NAME",
		Aliases:           []string{"services", "svc"},
		Short:             "Diagnose a Service",
		Long:              explainServiceLong,
		Example:           explainServiceExample,
		Args:              oneArgument("specify one Service: heraldctl explain service NAMESPACE/NAME"),
		ValidArgsFunction: s.complete(&corev1.ServiceList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			return explainService(cmd, s, args[0])
		},
	}
	s.addFromFlag(cmd)
	return cmd
}

func explainService(cmd *cobra.Command, s *source, name string) error {
	key, err := s.serviceKey(name)
	if err != nil {
		return err
	}
	c, err := s.load(cmd, key)
	if err != nil {
		return err
	}
	view := ctl.NewView(c)
	var clients []explain.ClientReport
	if s.from == "" { // a dump has no metrics
		metrics, err := s.speakerMetrics(c.Namespace)
		if err != nil {
			return err
		}
		clients = explain.AskSpeakers(cmd.Context(), view, key, metrics)
	}
	return explain.Service(cmd.OutOrStdout(), view, key, clients)
}

// speakerMetrics returns a function that reads the metrics of a Pod through the API server's proxy. That uses the Pod's
// first port, which is the metrics port.
func (s *source) speakerMetrics(namespace string) (explain.MetricsReader, error) {
	cfg, err := s.restConfig()
	if err != nil {
		return nil, err
	}
	cfg.APIPath = "/api"
	cfg.GroupVersion = &corev1.SchemeGroupVersion
	cfg.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	core, err := rest.RESTClientFor(cfg)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, pod string) ([]byte, error) {
		request := core.Get().Namespace(namespace).Resource("pods").Name(pod)
		return request.SubResource("proxy").Suffix("metrics").Do(ctx).Raw()
	}, nil
}
