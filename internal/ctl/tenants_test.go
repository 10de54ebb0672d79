// SPDX-License-Identifier: Apache-2.0

//go:build unix

package ctl_test

import (
	"fmt"
	"io"
	"net/netip"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/explain"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/ctl/ui"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	kubestatus "github.com/heraldlb/herald/internal/kube/status"
)

// The API server's limits.
const (
	maxObjectBytes     = 1536 << 10 // etcd's default
	maxAnnotationBytes = 256 << 10
	maxSliceEndpoints  = 1000
)

// BenchmarkTenantFields measures one reconcile of the controller and a speaker, plus heraldctl's reports, while one
// field that a tenant controls is as large as the API server allows.
func BenchmarkTenantFields(b *testing.B) {
	for _, field := range tenantFields() {
		b.Run(field.name, func(b *testing.B) {
			c := field.cluster(field.limit)
			for b.Loop() {
				c.reconcile(b)
			}
		})
	}
}

// TestTenantCostIsLinear compares one reconcile with a large field to many with a proportionally smaller one. Linear
// code takes about as long for both, and quadratic code up to factor times as long for the large one. The test counts
// CPU time and pauses the garbage collector, so that it does not depend on the load of the machine.
func TestTenantCostIsLinear(t *testing.T) { //nolint:paralleltest // it measures the CPU time of the process
	const (
		factor    = 32
		tolerance = 4
		maxSize   = 40_000
	)
	if testing.Short() {
		t.Skip("needs large objects")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for _, field := range tenantFields() {
		size := min(field.limit, maxSize)
		small := field.cluster(size/factor).cpuTime(t, factor)
		large := field.cluster(size).cpuTime(t, 1)
		report := t.Logf
		if large > tolerance*small {
			report = t.Errorf
		}
		report("%s: %d entries take %v at once, and %v in %d portions", field.name, size, large, small, factor)
	}
}

// tenantField is a list, map or text whose size a tenant chooses.
type tenantField struct {
	name string
	// limit is roughly how many entries the API server accepts.
	limit int
	fill  func(c *tenantCluster, n int)
}

func tenantFields() []tenantField {
	return slices.Concat(serviceFields(), annotationFields(), endpointFields(), reservationFields())
}

func serviceFields() []tenantField {
	externalIPs := func(name string, edit func(*corev1.ServiceSpec)) tenantField {
		return tenantField{"externalIPs/" + name, maxObjectBytes / 18, func(c *tenantCluster, n int) {
			c.svc.Spec.ExternalIPs = generate(n, pooledIP)
			edit(&c.svc.Spec)
		}}
	}
	return []tenantField{
		externalIPs("LoadBalancer", func(*corev1.ServiceSpec) {}),
		externalIPs("ClusterIP", func(s *corev1.ServiceSpec) { s.Type = corev1.ServiceTypeClusterIP }),
		externalIPs("otherClass", func(s *corev1.ServiceSpec) { s.LoadBalancerClass = new("other") }),
		externalIPs("duplicates", func(s *corev1.ServiceSpec) {
			s.ExternalIPs = slices.Repeat([]string{pooledIP(1)}, len(s.ExternalIPs))
		}),
		{"ports", maxObjectBytes / 30, func(c *tenantCluster, n int) {
			c.svc.Spec.Ports = generate(n, func(i int) corev1.ServicePort {
				return corev1.ServicePort{Port: int32(100 + i)}
			})
		}},
		{"loadBalancerSourceRanges", maxObjectBytes / 22, func(c *tenantCluster, n int) {
			c.svc.Spec.LoadBalancerSourceRanges = generate(n, func(i int) string { return pooledIP(i) + "/128" })
		}},
		{"loadBalancerIP", maxObjectBytes / 17, func(c *tenantCluster, n int) {
			c.svc.Spec.LoadBalancerIP = strings.Join(generate(n, pooledIP), ",")
		}},
		{"labels", maxObjectBytes / 12, func(c *tenantCluster, n int) { c.svc.Labels = labelSet("", n) }},
		{"selector", maxObjectBytes / 12, func(c *tenantCluster, n int) { c.svc.Spec.Selector = labelSet("", n) }},
	}
}

func annotationFields() []tenantField {
	fields := []tenantField{
		{"annotations", maxAnnotationBytes / 17, func(c *tenantCluster, n int) {
			c.svc.Annotations = labelSet(api.Prefix, n)
		}},
		{api.AnnotationAssignedAt, maxAnnotationBytes / 36, func(c *tenantCluster, n int) {
			entries := generate(n, func(i int) string { return pooledIP(i) + "=2000-01-01T00:00:00Z" })
			c.svc.Annotations[api.AnnotationAssignedAt] = strings.Join(entries, ",")
			c.svc.Status = corev1.ServiceStatus{}
		}},
	}
	for _, name := range []string{
		api.AnnotationLoadBalancerIPs, api.AnnotationKubeVIPIPs, api.AnnotationCiliumIPs, api.AnnotationAddressPool,
		api.AnnotationAllowSharedIP, api.AnnotationAllocatedFromPool, api.AnnotationL2MoveTo, api.AnnotationEgress,
		api.AnnotationHealthChecks, api.AnnotationWithoutEndpoints,
	} {
		fields = append(fields, tenantField{name, maxAnnotationBytes / 15, func(c *tenantCluster, n int) {
			c.svc.Annotations[name] = strings.Join(generate(n, pooledIP), ",")
		}})
	}
	return fields
}

func endpointFields() []tenantField {
	terminating := discoveryv1.EndpointConditions{Ready: new(false), Serving: new(true), Terminating: new(true)}
	return []tenantField{
		// The number of slices has no limit.
		{"endpoints/ready", 50 * maxSliceEndpoints, func(c *tenantCluster, n int) {
			c.addEndpoints(n, discoveryv1.EndpointConditions{})
		}},
		{"endpoints/terminating", 50 * maxSliceEndpoints, func(c *tenantCluster, n int) {
			c.addEndpoints(n, terminating)
		}},
		{"endpoints/addresses", 100 * maxSliceEndpoints, func(c *tenantCluster, n int) {
			c.addEndpoints(n/100, discoveryv1.EndpointConditions{})
			for i := range c.EndpointSlices[1].Endpoints {
				c.EndpointSlices[1].Endpoints[i].Addresses = generate(100, pooledIP)
			}
		}},
		{"endpoints/ports", 20_000, func(c *tenantCluster, n int) {
			c.addEndpoints(n/20, terminating)
			c.EndpointSlices[1].Ports = generate(n, func(i int) discoveryv1.EndpointPort {
				return discoveryv1.EndpointPort{Port: new(int32(1 + i))}
			})
		}},
	}
}

func reservationFields() []tenantField {
	return []tenantField{
		{"reservation/lists", 256, func(c *tenantCluster, n int) {
			c.Reservations[0].Spec.Addresses = generate(n, pooledIP)
			c.Reservations[0].Spec.Services = generate(n, numbered)
		}},
		{"reservation/serviceSelectors", maxObjectBytes / 10, func(c *tenantCluster, n int) {
			spec := &c.Reservations[0].Spec
			for values := range slices.Chunk(generate(n, numbered), 64*1024) {
				selector := v1beta1.LabelSelector{MatchLabels: c.svc.Labels}
				for chunk := range slices.Chunk(values, 1024) {
					selector.MatchExpressions = append(selector.MatchExpressions,
						v1beta1.LabelSelectorRequirement{Key: "app", Operator: "NotIn", Values: chunk})
				}
				spec.ServiceSelectors = append(spec.ServiceSelectors, selector)
			}
		}},
	}
}

func generate[T any](n int, entry func(int) T) []T {
	out := make([]T, n)
	for i := range out {
		out[i] = entry(i)
	}
	return out
}

func numbered(i int) string { return fmt.Sprint("n", i) }

func pooledIP(i int) string {
	return netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 13: byte(i >> 16), byte(i >> 8), byte(i)}).String()
}

func labelSet(prefix string, n int) map[string]string {
	out := make(map[string]string, n)
	for i := range n {
		out[prefix+numbered(i)] = ""
	}
	return out
}

// tenantCluster is a cluster with L2 and BGP, in which svc has egress, and shares its IP with another Service.
type tenantCluster struct {
	snapshot.Objects
	svc *corev1.Service
}

// cluster returns a tenantCluster in which the field has n entries.
func (f tenantField) cluster(n int) *tenantCluster {
	config := metav1.ObjectMeta{Namespace: "herald", Name: "main"}
	c := &tenantCluster{svc: sharingService("large", 80)}
	c.Objects = snapshot.Objects{
		Services:   []*corev1.Service{c.svc, sharingService("small", 81)},
		Nodes:      []*corev1.Node{{ObjectMeta: metav1.ObjectMeta{Name: numbered(0)}}},
		Namespaces: []*corev1.Namespace{{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}},
		Pools: []*v1beta1.IPAddressPool{{ObjectMeta: config, Spec: v1beta1.IPAddressPoolSpec{
			Addresses:   []string{"2001:db8::/64"},
			AllowEgress: true,
			Quotas:      []v1beta1.NamespaceQuota{{IPv6: new(int32(100))}},
		}}},
		L2Advertisements:  []*v1beta1.L2Advertisement{{ObjectMeta: config}},
		BGPAdvertisements: []*v1beta1.BGPAdvertisement{{ObjectMeta: config}},
		Peers: []*v1beta2.BGPPeer{
			{ObjectMeta: config, Spec: v1beta1.BGPPeerSpec{MyASN: 64500, PeerASN: 64501, PeerAddress: "2001:db8:1::1"}},
		},
		Reservations: []*v1alpha1.IPReservation{{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "large"},
			Spec:       v1alpha1.IPReservationSpec{Addresses: []string{pooledIP(1)}},
		}},
	}
	c.addEndpoints(1, discoveryv1.EndpointConditions{})
	f.fill(c, n)
	return c
}

func sharingService(name string, port int32) *corev1.Service {
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:         "shop",
			Name:              name,
			CreationTimestamp: metav1.Unix(1_800_000_000, 0),
			Labels:            map[string]string{"app": "web"},
			Annotations:       map[string]string{api.AnnotationAllowSharedIP: "key", api.AnnotationEgress: "true"},
		},
		Spec: corev1.ServiceSpec{
			Type:                  corev1.ServiceTypeLoadBalancer,
			ClusterIP:             "fd00::1",
			Ports:                 []corev1.ServicePort{{Port: port}},
			Selector:              map[string]string{"app": "web"},
			ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal,
		},
		Status: corev1.ServiceStatus{
			LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: pooledIP(1)}}},
		},
	}
}

// addEndpoints adds endpoints to svc. Each names a different node.
func (c *tenantCluster) addEndpoints(n int, conditions discoveryv1.EndpointConditions) {
	all := generate(n, func(i int) discoveryv1.Endpoint {
		return discoveryv1.Endpoint{
			Addresses:  []string{pooledIP(i)},
			Conditions: conditions,
			NodeName:   new(numbered(i)),
			TargetRef:  &corev1.ObjectReference{Kind: "Pod", Name: numbered(i)},
		}
	})
	labels := map[string]string{discoveryv1.LabelServiceName: c.svc.Name}
	for endpoints := range slices.Chunk(all, maxSliceEndpoints) {
		c.EndpointSlices = append(c.EndpointSlices, &discoveryv1.EndpointSlice{
			ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Labels: labels},
			AddressType: discoveryv1.AddressTypeIPv6,
			Endpoints:   endpoints,
			Ports:       []discoveryv1.EndpointPort{{Port: new(int32(80))}},
		})
	}
}

// cpuTime returns how much CPU time the process uses for a number of reconciles.
func (c *tenantCluster) cpuTime(t *testing.T, reconciles int) time.Duration {
	t.Helper()
	used := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			t.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	runtime.GC()
	start := used()
	for range reconciles {
		c.reconcile(t)
	}
	return used() - start
}

// reconcile runs all planners and heraldctl's reports. It fails if a write grows with the tenant's objects.
func (c *tenantCluster) reconcile(tb testing.TB) {
	tb.Helper()
	const maxWriteBytes = 16 << 10
	options := snapshot.Options{Namespace: "herald"}
	snap, problems := snapshot.Build(c.Objects, options)
	allocation := dynamic.Plan(snap).Result
	writeOptions := kubestatus.ControllerOptions{Namespace: "herald", Pools: snap.Pools}
	for _, w := range kubestatus.Controller(c.Objects, allocation, problems, writeOptions) {
		if size := len(w.Patch) + len(fmt.Sprint(w.Events)); size > maxWriteBytes {
			tb.Fatalf("a write to %T %s has %d bytes: %.300s", w.Object, w.Object.GetName(), size, w.Patch)
		}
	}
	deadnode.Plan(new(snapshot.DeadNodes(c.Objects, options, time.Time{})))

	plan := announce.Plan(&snap, snap.Nodes[0].Name)
	plan.Outcomes(&announce.Reports{})
	bgp.Plan(&snap, plan.Self, plan.BGP, bgp.Inputs{})
	new(ruleset.Collector).Update((&announce.Units{Self: plan.Self}).Update(snap.Split()))

	view := ctl.NewView(&cluster.State{Namespace: "herald", Objects: c.Objects})
	status.New(view)
	if err := ui.New().ShowDump(view); err != nil {
		tb.Fatal(err)
	}
	if err := explain.Service(io.Discard, view, model.ServiceKey{Namespace: "shop", Name: c.svc.Name}, nil); err != nil {
		tb.Fatal(err)
	}
}
