// SPDX-License-Identifier: Apache-2.0

package burst

import (
	"context"
	"fmt"
	"net/netip"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"
)

// Plan says which Services to create.
type Plan struct {
	// N Services are created in Namespace. Their names are PREFIX-0000 and so on.
	N                 int
	Namespace, Prefix string
	// Selector makes them select the Pods labelled app=SELECTOR. Without it, they have no endpoints.
	Selector string
	// Also is called after the creation of each Service. It may be nil.
	Also func(ctx context.Context, name string) error
}

// Created is a new Service.
type Created struct {
	Name string
	// Addr is its first LoadBalancer IP.
	Addr netip.Addr
}

// Run creates the Services, and returns them in the order of their names when each has an address of its own.
func (p Plan) Run(ctx context.Context, kube kubernetes.Interface) ([]Created, error) {
	services := kube.CoreV1().Services(p.Namespace)
	// Start the watch here, to skip the existing Services.
	list, err := services.List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return nil, fmt.Errorf("list Services: %w", err)
	}
	all := make([]Created, p.N)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.create(ctx, kube, all) })
	g.Go(func() error {
		_, err := watchtools.Until(ctx, list.ResourceVersion, &cache.ListWatch{WatchFuncWithContext: services.Watch},
			p.allocated(all))
		if err != nil {
			return fmt.Errorf("wait for the addresses of %d Services: %w", p.N, err)
		}
		return nil
	})
	return all, g.Wait()
}

// create fills in Name.
func (p Plan) create(ctx context.Context, kube kubernetes.Interface, all []Created) error {
	err := Each(ctx, p.N, func(ctx context.Context, i int) error {
		svc := LoadBalancer(name(p.Prefix, i), p.Selector)
		svc.Spec.AllocateLoadBalancerNodePorts = new(p.N <= nodePorts)
		all[i].Name = svc.Name
		_, err := kube.CoreV1().Services(p.Namespace).Create(ctx, svc, metav1.CreateOptions{})
		if err == nil && p.Also != nil {
			err = p.Also(ctx, svc.Name)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("create %d Services: %w", p.N, err)
	}
	return nil
}

// allocated returns a condition that fills in Addr. It is true when all Services have an address.
func (p Plan) allocated(all []Created) watchtools.ConditionFunc {
	waiting := map[string]*Created{}
	for i := range all {
		waiting[name(p.Prefix, i)] = &all[i]
	}
	holders := map[netip.Addr]string{}
	return func(ev watch.Event) (bool, error) {
		s, ok := ev.Object.(*corev1.Service)
		if !ok || waiting[s.Name] == nil || len(s.Status.LoadBalancer.Ingress) == 0 {
			return false, nil
		}
		addr, err := netip.ParseAddr(s.Status.LoadBalancer.Ingress[0].IP)
		if other := holders[addr]; other != "" {
			err = fmt.Errorf("%s and %s both have %s", other, s.Name, addr)
		}
		holders[addr] = s.Name
		waiting[s.Name].Addr = addr
		delete(waiting, s.Name)
		return len(waiting) == 0, err
	}
}
