// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/explain"
	"github.com/heraldlb/herald/internal/ctl/render"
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
  heraldctl explain -n shop svc/web
  heraldctl explain 192.0.2.10`

func explainServiceCommand(s *source) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "service NAMESPACE/NAME|IP",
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

// explainService explains the Service with a name, or all that have an IP. No name of a Service is a valid IP.
func explainService(cmd *cobra.Command, s *source, nameOrIP string) error {
	if ip, ok := parseIP(nameOrIP); ok {
		return explainIP(cmd, s, ip.Unmap())
	}
	key, err := s.serviceKey(nameOrIP)
	if err != nil {
		return err
	}
	c, err := s.load(cmd, key)
	if err != nil {
		return err
	}
	return explainKey(cmd, s, ctl.NewView(c), key)
}

// parseIP accepts an IP alone, with a port, or as a /32 or /128.
func parseIP(text string) (netip.Addr, bool) {
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		return withPort.Addr(), true
	}
	if prefix, err := netip.ParsePrefix(text); err == nil && prefix.IsSingleIP() {
		return prefix.Addr(), true
	}
	ip, err := netip.ParseAddr(text)
	return ip, err == nil
}

// explainIP explains the Service that has an IP. It names several that share it, and explains the first few.
func explainIP(cmd *cobra.Command, s *source, ip netip.Addr) error {
	const maxExplained, maxNamed = 3, 20
	c, err := s.load(cmd, model.ServiceKey{})
	if err != nil {
		return err
	}
	view := ctl.NewView(c)
	keys, err := explain.ServicesWith(view, ip)
	if err != nil {
		return err
	}
	if len(keys) == 1 {
		return explainKey(cmd, s, view, keys[0])
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Services %s share %s.\n", render.Enumerate(keys, maxNamed), ip)
	for _, key := range keys[:min(len(keys), maxExplained)] {
		fmt.Fprintln(cmd.OutOrStdout())
		if err := explainKey(cmd, s, view, key); err != nil {
			return err
		}
	}
	return nil
}

func explainKey(cmd *cobra.Command, s *source, view *ctl.View, key model.ServiceKey) error {
	var clients []explain.ClientReport
	if s.from == "" { // a dump has no speakers to ask
		read, err := s.podProxy(view.Cluster.Namespace)
		if err != nil {
			return err
		}
		clients = explain.AskSpeakers(cmd.Context(), view, key, read)
	}
	return explain.Service(cmd.OutOrStdout(), view, key, clients)
}

// podProxy returns a function that reads a Pod's pages through the API server's proxy, which does not pass the user's
// credentials on. It uses the Pod's first port, which is the metrics port.
func (s *source) podProxy(namespace string) (explain.PageReader, error) {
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
	return func(ctx context.Context, pod cluster.ComponentPod, path string) ([]byte, error) {
		protocol := "https"
		if pod.PlainHTTP {
			protocol = "http"
		}
		name := utilnet.JoinSchemeNamePort(protocol, pod.Pod, "")
		request := core.Get().Namespace(namespace).Resource("pods").Name(name)
		return request.SubResource("proxy").Suffix(path).Do(ctx).Raw()
	}, nil
}
