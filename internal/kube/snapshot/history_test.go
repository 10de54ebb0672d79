// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// history is a small cluster that changes at random. Like a cache, it replaces objects instead of modifying them.
type history struct {
	random
	objs snapshot.Objects
}

const (
	historyServices = 3
	historySlices   = 5
)

func newHistory(seed uint64) *history {
	h := &history{random: random{rand.New(rand.NewPCG(seed, 2))}}
	for i := range historyServices {
		h.objs.Services = append(h.objs.Services, h.newService(i))
	}
	for i := range historySlices {
		h.objs.EndpointSlices = append(h.objs.EndpointSlices, h.newSlice(i))
	}
	return h
}

func (h *history) newService(i int) *corev1.Service {
	s := h.service(i)
	s.Namespace = "shop"
	s.Spec.Selector = map[string]string{"app": "web"}
	if h.IntN(4) == 0 {
		s.Annotations[api.AnnotationEgress] = "true"
	}
	return s
}

func (h *history) newSlice(i int) *discoveryv1.EndpointSlice {
	family := pick(h.random, discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv6)
	s := slice(fmt.Sprint("o", h.IntN(historyServices)), family)
	s.Name = fmt.Sprint("slice", i)
	s.Ports = h.newPorts()
	s.Endpoints = some(h.random, 3, func() discoveryv1.Endpoint { return h.newEndpoint(family) })
	return s
}

func (h *history) newPorts() []discoveryv1.EndpointPort {
	return some(h.random, 1, func() discoveryv1.EndpointPort {
		return discoveryv1.EndpointPort{Port: new(pick[int32](h.random, 80, 443))}
	})
}

func (h *history) newEndpoint(family discoveryv1.AddressType) discoveryv1.Endpoint {
	prefix := "10.1.0."
	if family == discoveryv1.AddressTypeIPv6 {
		prefix = "2001:db8:1::"
	}
	state := pick(h.random, byte('r'), 'r', 't', 'n')
	return endpointOf(state, fmt.Sprint(prefix, 1+h.IntN(3)), pick(h.random, "a", "b"))
}

// changeSlice replaces one EndpointSlice, usually with a similar one.
func (h *history) changeSlice() (before, after *discoveryv1.EndpointSlice) {
	i := h.IntN(len(h.objs.EndpointSlices))
	before = h.objs.EndpointSlices[i]
	after = before.DeepCopy()
	switch n := h.IntN(10); {
	case n == 0 || len(after.Endpoints) == 0:
		after = h.newSlice(i)
		if serviceName(after) == serviceName(before) {
			after.AddressType = before.AddressType // it is immutable
			after.Endpoints = []discoveryv1.Endpoint{h.newEndpoint(after.AddressType)}
		}
	case n == 1:
		after.Ports = h.newPorts()
	default:
		after.Endpoints[h.IntN(len(after.Endpoints))] = h.newEndpoint(after.AddressType)
	}
	h.objs.EndpointSlices[i] = after
	return before, after
}

func serviceName(s *discoveryv1.EndpointSlice) string { return s.Labels[discoveryv1.LabelServiceName] }

// changeAnything replaces a Service, an EndpointSlice or the Pods of the node.
func (h *history) changeAnything() {
	switch h.IntN(3) {
	case 0:
		i := h.IntN(len(h.objs.Services))
		h.objs.Services[i] = h.newService(i)
	case 1:
		h.changeSlice()
	default:
		h.objs.NodePods = []*corev1.Pod{{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Labels: map[string]string{"app": "web"}},
			Status:     corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: fmt.Sprint("10.1.0.", h.IntN(3))}}},
		}}
	}
}

// TestConverterEqualsBuild checks that reusing conversions never changes a snapshot.
func TestConverterEqualsBuild(t *testing.T) {
	t.Parallel()
	opt := snapshot.Options{Namespace: ns}
	for seed := range uint64(100) {
		h := newHistory(seed)
		var converter snapshot.Converter
		for step := range 50 {
			h.changeAnything()
			objs := h.objs
			objs.Services = shuffled(h.random, objs.Services)[h.IntN(2):] // objects disappear, and come back
			objs.EndpointSlices = shuffled(h.random, objs.EndpointSlices)[h.IntN(2):]
			want, _ := snapshot.Build(objs, opt)
			got, _, _ := converter.Build(objs, opt, time.Unix(int64(step), 0))
			if !reflect.DeepEqual(want, got) {
				t.Fatalf("seed %d, step %d (-want +got):\n%s", seed, step, cmp.Diff(encode(t, want), encode(t, got)))
			}
		}
	}
}

// TestConverterReusesUntilResync modifies a Service in place, which shows whether it is converted again.
func TestConverterReusesUntilResync(t *testing.T) {
	t.Parallel()
	objs := snapshot.Objects{Services: []*corev1.Service{svc("web")}}
	var converter snapshot.Converter
	portAfter := func(d time.Duration) uint16 {
		s, _, _ := converter.Build(objs, snapshot.Options{}, time.Unix(0, 0).Add(d))
		return s.Services[0].Ports[0].Number
	}
	portAfter(0)
	objs.Services[0].Spec.Ports[0].Port = 443
	if portAfter(time.Minute) != 80 {
		t.Error("the same object was converted twice")
	}
	if portAfter(9*time.Minute) != 443 {
		t.Error("a resync has reused a conversion")
	}
}

// TestIgnoredEndpointsChangeNoSnapshot checks that EndpointsMatter ignores a change to the endpoints of a Service with
// externalTrafficPolicy Local only if the snapshot, and thus every plan, stays the same.
func TestIgnoredEndpointsChangeNoSnapshot(t *testing.T) {
	t.Parallel()
	ignored := 0
	for seed := range uint64(200) {
		h := newHistory(seed)
		for _, s := range h.objs.Services {
			s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			s.Spec.Type = corev1.ServiceTypeLoadBalancer
			s.Spec.HealthCheckNodePort = 30000
		}
		service := func(key model.ServiceKey) *corev1.Service {
			named := func(s *corev1.Service) bool { return s.Name == key.Name }
			return h.objs.Services[slices.IndexFunc(h.objs.Services, named)]
		}
		all := func() []*discoveryv1.EndpointSlice { return h.objs.EndpointSlices }
		for step := range 50 {
			want := build(h.objs)
			before, after := h.changeSlice()
			if snapshot.EndpointsMatter(before, after, service, all) {
				continue
			}
			ignored++
			if got := build(h.objs); !reflect.DeepEqual(want, got) {
				t.Fatalf("seed %d, step %d (-old +new):\n%s", seed, step, cmp.Diff(encode(t, want), encode(t, got)))
			}
		}
	}
	if ignored < 100 {
		t.Errorf("only %d changes were ignored", ignored)
	}
}
