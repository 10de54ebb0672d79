// SPDX-License-Identifier: Apache-2.0

// Package burst creates Services in bulk, and tracks the IPs that they are assigned.
package burst

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"
)

// Clients is how many clients create Services at the same time.
const Clients = 16

func name(prefix string, i int) string { return fmt.Sprintf("%s-%04d", prefix, i) }

// LoadBalancer returns a Service to create. It selects Pods labelled app=SELECTOR, or none if that is empty.
func LoadBalancer(name, selector string) *corev1.Service {
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}},
	}
	if selector != "" {
		s.Spec.Selector = map[string]string{"app": selector}
	}
	return s
}

// nodePorts is the number of Services that fit in the default node port range, 30000 to 32767.
const nodePorts = 2000

// Create creates Services of type LoadBalancer named PREFIX-0000 and so on. It does not wait for their addresses. See
// Plan.
func Create(ctx context.Context, kube kubernetes.Interface, namespace, prefix, selector string, n int) error {
	return Plan{Namespace: namespace, Prefix: prefix, Selector: selector, N: n}.create(ctx, kube, make([]Created, n))
}

// Each calls do for each number below n, with as many calls at a time as there are Clients. It stops at the first
// error.
func Each(ctx context.Context, n int, do func(context.Context, int) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(Clients)
	for i := range n {
		g.Go(func() error { return do(ctx, i) })
	}
	return g.Wait()
}

// Service is a LoadBalancer Service and its assigned IPs.
type Service struct {
	Namespace, Name string
	IPs             []string
}

// List returns all Services of type LoadBalancer, sorted, and the resource version of the list.
func List(ctx context.Context, kube kubernetes.Interface) ([]Service, string, error) {
	list, err := kube.CoreV1().Services("").List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("spec.type", string(corev1.ServiceTypeLoadBalancer)).String()})
	if err != nil {
		return nil, "", fmt.Errorf("list Services: %w", err)
	}
	out := make([]Service, 0, len(list.Items))
	for i := range list.Items {
		out = append(out, service(&list.Items[i]))
	}
	slices.SortFunc(out, func(a, b Service) int {
		return strings.Compare(a.Namespace+"/"+a.Name, b.Namespace+"/"+b.Name)
	})
	return out, list.ResourceVersion, nil
}

func service(s *corev1.Service) Service {
	out := Service{Namespace: s.Namespace, Name: s.Name}
	for _, in := range s.Status.LoadBalancer.Ingress {
		out.IPs = append(out.IPs, in.IP)
	}
	return out
}

// Table writes the Services and their addresses, one line each.
func Table(services []Service) string {
	var b strings.Builder
	for _, s := range services {
		fmt.Fprintf(&b, "%s/%s %s\n", s.Namespace, s.Name, strings.Join(s.IPs, ","))
	}
	return b.String()
}

// Allocated returns how many of them have an address.
func Allocated(services []Service) (n int) {
	for _, s := range services {
		if len(s.IPs) > 0 {
			n++
		}
	}
	return n
}
