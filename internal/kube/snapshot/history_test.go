// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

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
func (h *history) changeSlice() {
	i := h.IntN(len(h.objs.EndpointSlices))
	before := h.objs.EndpointSlices[i]
	after := before.DeepCopy()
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

// TestServiceFollowerEqualsBuild checks that converting only the changed Services never changes the result.
func TestServiceFollowerEqualsBuild(t *testing.T) {
	t.Parallel()
	opt := snapshot.Options{Namespace: ns}
	for seed := range uint64(100) {
		h := newHistory(seed)
		var tables snapshot.Tables
		var follower snapshot.ServiceFollower
		for step := range 50 {
			h.changeAnything()
			objs := h.objs
			objs.Services = shuffled(h.random, objs.Services)[h.IntN(2):] // objects disappear, and come back
			objs.EndpointSlices = shuffled(h.random, objs.EndpointSlices)[h.IntN(2):]
			tables.Services = snapshot.Relisted(tables.Services, objs.Services)
			tables.EndpointSlices = snapshot.Relisted(tables.EndpointSlices, objs.EndpointSlices)
			if h.IntN(4) == 0 {
				continue // the follower skips this version
			}
			full, _ := snapshot.Build(objs, opt)
			for i := range full.Services {
				if s := &full.Services[i]; !s.Local && len(s.Endpoints) > 0 {
					s.Endpoints = []model.NodeEndpoints{{Count: 1}}
				}
			}
			got := full.WithServices(follower.Update(tables, objs.NodePods, opt))
			if !reflect.DeepEqual(&full, got) {
				t.Fatalf("seed %d, step %d (-want +got):\n%s", seed, step, cmp.Diff(encode(t, full), encode(t, *got)))
			}
		}
	}
}
