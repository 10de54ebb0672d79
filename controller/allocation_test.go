// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/servers"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/kube/writer"
	"github.com/heraldlb/herald/internal/telemetry"
)

const ns = "herald"

func discard() *slog.Logger { return slog.New(slog.DiscardHandler) }

// fakeCluster is the cluster of a test: what is read, and what was written.
type fakeCluster struct {
	client   client.Client // lists objs
	objs     snapshot.Objects
	tables   snapshot.Tables // of the last read
	err      error           // of each list
	written  []string        // kind and name
	outcome  writer.Outcome
	steps    []string // other requests
	inFlight []status.InFlight
	fail     map[string]error
}

func (f *fakeCluster) Read(ctx context.Context, kinds []client.Object) (snapshot.Objects, snapshot.Tables, error) {
	objs, err := kube.Read(ctx, f.client, kinds)
	if err != nil {
		return snapshot.Objects{}, snapshot.Tables{}, err
	}
	objs, f.tables = splitTables(objs, f.tables)
	return objs, f.tables, nil
}

func (f *fakeCluster) CatchUp(context.Context, []client.Object) error { return f.step("catch up") }

func (*fakeCluster) Source([]client.Object, time.Duration) source.Source {
	return nil
}

func (f *fakeCluster) TakeOver(context.Context) error        { return f.step("take over") }
func (f *fakeCluster) ResolveInFlight(context.Context) error { return f.step("resolve") }
func (f *fakeCluster) InFlight() []status.InFlight           { return f.inFlight }

func (f *fakeCluster) step(what string) error {
	f.steps = append(f.steps, what)
	return f.fail[what]
}

func (f *fakeCluster) Apply(_ context.Context, writes []status.Write) writer.Outcome {
	for _, w := range writes {
		f.written = append(f.written, w.Object.GetName())
	}
	out := f.outcome
	out.Written = len(writes)
	return out
}

func (f *fakeCluster) take() []string {
	out := f.written
	f.written = nil
	return out
}

// memoStore is a memory.Store.
type memoStore struct{ list []journal.Memo }

func (s *memoStore) Remembered() []journal.Memo        { return s.list }
func (s *memoStore) SetRemembered(list []journal.Memo) { s.list = list }

func newController(f *fakeCluster) *allocationReconciler {
	f.client = &fakeCache{objs: &f.objs, listError: func(client.ObjectList) error { return f.err }}
	metrics := telemetry.NewControllerMetrics(nil)
	fullPlans := kube.NewFullPlans("allocation", metrics.Client, discard())
	return &allocationReconciler{
		opts:          Options{Options: snapshot.Options{Namespace: ns}},
		log:           discard(),
		metrics:       metrics,
		cache:         f,
		writer:        f,
		guard:         &guard{definitions: &fakeDefinitions{}},
		memory:        &memory.Memory{},
		audit:         newAuditLog(discard()),
		fullPlans:     fullPlans,
		pageRequested: fullPlans.Request,
	}
}

// inputOf returns what a reconcile reads from a cache with these objects.
func inputOf(objs snapshot.Objects, frozenPools ...string) allocationInput {
	objs, tables := splitTables(objs, snapshot.Tables{})
	return allocationInput{objs: objs, services: tables.Services, frozenPools: frozenPools}
}

// usersOf counts the pools that Services have IPs from.
func usersOf(services ...*corev1.Service) *poolUsers {
	users := &poolUsers{}
	users.update(snapshot.Relisted(serviceTable{}, services), snapshot.Options{})
	return users
}

func pool(name string) *v1beta1.IPAddressPool {
	return &v1beta1.IPAddressPool{
		ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: name},
		Spec:       v1beta1.IPAddressPoolSpec{Addresses: []string{"192.0.2.0/28"}},
	}
}

func service(name, fromPool string) *corev1.Service {
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, ResourceVersion: "1"},
		Spec: corev1.ServiceSpec{
			Type:       corev1.ServiceTypeLoadBalancer,
			ClusterIP:  "10.96.0.1",
			ClusterIPs: []string{"10.96.0.1"},
		},
	}
	if fromPool != "" {
		s.Annotations = map[string]string{"metallb.io/ip-allocated-from-pool": fromPool}
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "198.51.100.1"}}
	}
	return s
}

// The first IP of the pool became free while a write of the second to "stuck" kept failing. If the plan moved "stuck" to
// the first, "web" would be left to wait for the second.
func TestWriteInFlightKeepsItsIP(t *testing.T) {
	t.Parallel()
	stuck := service("stuck", "")
	stuck.UID = "1"
	second := []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	f := &fakeCluster{inFlight: []status.InFlight{{Key: snapshot.NameOf(stuck), UID: stuck.UID, Version: "1", Addresses: second}}}
	writes, _ := newController(f).plan(inputOf(snapshot.Objects{
		Pools:    []*v1beta1.IPAddressPool{pool("main")},
		Services: []*corev1.Service{stuck, service("web", "")},
	}))
	var got []string
	for _, w := range writes {
		if w.ChangesIPs {
			got = append(got, fmt.Sprint(w.Object.GetName(), " ", w.Addresses))
		}
	}
	if diff := cmp.Diff([]string{"stuck [192.0.2.1]", "web [192.0.2.0]"}, got); diff != "" {
		t.Errorf("assignments (-want +got):\n%s", diff)
	}
}

func TestReconcileAvoidsTheAPIServers(t *testing.T) {
	t.Parallel()
	name := kube.APIServerEndpoints()
	c := newController(&fakeCluster{objs: snapshot.Objects{
		Pools: []*v1beta1.IPAddressPool{pool("main")},
		EndpointSlices: []*discoveryv1.EndpointSlice{{
			ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name},
			Endpoints:  []discoveryv1.Endpoint{{Addresses: []string{"192.0.2.0"}}},
		}},
	}})
	if _, err := reconcileOnce(t, c); err != nil {
		t.Fatal(err)
	}
	if occupied := c.metrics.Pools.Get()[0].Occupied; len(occupied) != 1 || occupied[0].By != "the API server" {
		t.Errorf("occupied IPs: %v, want that of the API server", occupied)
	}
}

func TestReconcilePlansAndWrites(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{
		objs: snapshot.Objects{
			Pools:    []*v1beta1.IPAddressPool{pool("main")},
			Services: []*corev1.Service{service("web", "")},
		},
	}
	c := newController(f)
	c.leading.Store(true)
	if c.checkApplied(nil) == nil {
		t.Error("a leader is ready before its first plan")
	}
	again, err := reconcileOnce(t, c)
	if again < 8*time.Minute || err != nil {
		t.Errorf("reconcile: again in %v, error %v; want only the next full plan", again, err)
	}
	if diff := cmp.Diff([]string{"web", "main", "controller"}, f.take()); diff != "" {
		t.Errorf("written (-want +got):\n%s", diff)
	}
	if err := c.checkApplied(nil); err != nil {
		t.Errorf("not ready after the first plan: %v", err)
	}
	if pools := c.metrics.Pools.Get(); len(pools) != 1 || pools[0].Name != "main" || pools[0].IPv4.Assigned != 1 {
		t.Errorf("the metrics show the pools %+v, want one address of main in use", pools)
	}
}

// A tenant's invalid IPReservation raises the alert, but does not mark Herald's configuration as stale.
func TestInvalidReservationIsInTheMetrics(t *testing.T) {
	t.Parallel()
	reserve := func(name, pool string) *v1alpha1.IPReservation {
		return &v1alpha1.IPReservation{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
			Spec:       v1alpha1.IPReservationSpec{Pool: pool, IPv4: new(int32(1))},
		}
	}
	c := newController(&fakeCluster{objs: snapshot.Objects{
		Pools:        []*v1beta1.IPAddressPool{pool("main")},
		Reservations: []*v1alpha1.IPReservation{reserve("good", "main"), reserve("typo", "mian")},
	}})
	if _, err := reconcileOnce(t, c); err != nil {
		t.Fatal(err)
	}
	want := []telemetry.Invalid{{Kind: "IPReservation", Name: "shop/typo", Reason: "UnknownReference"}}
	if diff := cmp.Diff(want, c.metrics.Invalid.Get()); diff != "" {
		t.Errorf("invalid objects (-want +got):\n%s", diff)
	}
	if c.metrics.Client.Rejected.Load() {
		t.Error("the configuration counts as stale")
	}
}

func TestReconcileChangesNothingWithoutACompleteSnapshot(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{err: &kube.NotSyncedError{Waiting: []string{"Service"}}}
	c := newController(f)
	if again, err := reconcileOnce(t, c); err != nil || again == 0 {
		t.Errorf("error %v, again after %v; want no error, and another reconcile", err, again)
	}
	if got := f.take(); got != nil {
		t.Errorf("written: %v", got)
	}

	// A missing CRD is reported once, in the ConfigurationState.
	f.err = &kube.NotSyncedError{Missing: []string{"IPAddressPool.metallb.io"}}
	for range 3 {
		_, _ = reconcileOnce(t, c)
	}
	if diff := cmp.Diff([]string{"controller"}, f.take()); diff != "" {
		t.Errorf("written (-want +got):\n%s", diff)
	}
	if c.applied.Load() {
		t.Error("counts as applied")
	}
}

// A failed takeover blocks all allocation, so it must be visible outside the controller's log.
func TestReconcileReportsTakeoverFailure(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{
		fail: map[string]error{"take over": errors.New("write to ConfigMap herald/herald-allocations: forbidden")},
	}
	c := newController(f)
	for range 3 {
		if _, err := reconcileOnce(t, c); err == nil {
			t.Error("want an error, so that the reconcile is retried")
		}
	}
	if diff := cmp.Diff([]string{"controller"}, f.take()); diff != "" {
		t.Errorf("written (-want +got):\n%s", diff)
	}
	// A leader that cannot resolve its in-flight writes only retries.
	f.fail = nil
	_, _ = reconcileOnce(t, c)
	f.take()
	f.fail = map[string]error{"resolve": errors.New("timeout")}
	if _, err := reconcileOnce(t, c); err == nil || f.take() != nil {
		t.Errorf("error %v, want one, and no write", err)
	}
}

func TestReconcileContinuesAfterWriteFailure(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{outcome: writer.Outcome{Failed: 1, Err: errors.New("refused"), RequeueAfter: time.Second}}
	c := newController(f)
	again, err := reconcileOnce(t, c)
	if again != time.Second || err != nil {
		t.Errorf("reconcile: again in %v, error %v; want 1s and no error: the writer paces it", again, err)
	}
}

// fakeDefinitions returns a fixed response.
type fakeDefinitions struct {
	back  time.Duration // until the missing pools may come back
	err   error
	asked bool
}

func (f *fakeDefinitions) RemainingGrace(context.Context, string) (time.Duration, error) {
	f.asked = true
	return f.back, f.err
}

func TestGuard(t *testing.T) {
	t.Parallel()
	now := time.Now() // a test that waits for others does not grow older
	tests := []struct {
		name    string
		service *corev1.Service
		pools   []*v1beta1.IPAddressPool
		answer  fakeDefinitions
		frozen  []string
		asked   bool
	}{
		{name: "no pool is missing", service: service("a", "main"), pools: []*v1beta1.IPAddressPool{pool("main")}},
		{name: "no pool at all", service: service("a", "main")},
		{
			name:    "a user deleted it",
			service: service("a", "gone"),
			pools:   []*v1beta1.IPAddressPool{pool("main")},
			asked:   true,
		},
		{
			name:    "the definition is gone",
			service: service("a", "gone"),
			pools:   []*v1beta1.IPAddressPool{pool("main")},
			asked:   true,
			answer:  fakeDefinitions{err: errors.New("gone")},
		},
		{
			name:    "it may come back",
			service: service("a", "gone"),
			pools:   []*v1beta1.IPAddressPool{pool("main")},
			asked:   true,
			answer:  fakeDefinitions{back: time.Minute},
			frozen:  []string{"gone"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			g := &guard{definitions: &tt.answer}
			frozen, again, err := g.check(t.Context(), tt.pools, usersOf(tt.service), now)
			if diff := cmp.Diff(tt.frozen, frozen); diff != "" {
				t.Errorf("frozen (-want +got):\n%s", diff)
			}
			if again != tt.answer.back || !errors.Is(err, tt.answer.err) || tt.answer.asked != tt.asked {
				t.Errorf("again %v, error %v, asked %v; want %+v", again, err, tt.answer.asked, tt)
			}
		})
	}
}

// Users can put arbitrary pool names in the annotation. Only a few are honoured, and none on a Service without an IP.
func TestGuardIgnoresForgedPoolNames(t *testing.T) {
	t.Parallel()
	without := service("none", "x")
	without.Status.LoadBalancer.Ingress = nil
	services := []*corev1.Service{service("many", "a,b,c,d"), without}
	if diff := cmp.Diff(sets.New("a", "b"), usersOf(services...).missing(sets.New("main"))); diff != "" {
		t.Errorf("missing (-want +got):\n%s", diff)
	}
}

func TestReconcileKeepsIPsWhilePoolsAreRecreated(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{
		objs: snapshot.Objects{
			Pools:    []*v1beta1.IPAddressPool{pool("main")},
			Services: []*corev1.Service{service("web", "other")},
		},
	}
	c := newController(f)
	c.guard.definitions = &fakeDefinitions{back: kube.ReinstallGrace}
	again, err := reconcileOnce(t, c)
	if err != nil || again != kube.ReinstallGrace {
		t.Errorf("again in %v, error %v; want a look when the definition is no longer new", again, err)
	}
	page := planPage(c)
	if !strings.Contains(page, `"AddressKept"`) || strings.Contains(page, `"Cleared": [`) {
		t.Errorf("the plan does not keep the address:\n%s", page)
	}
	if !strings.Contains(page, "which was just deleted") {
		t.Errorf("the plan does not say that the pool was deleted:\n%s", page)
	}
}

func TestOptions(t *testing.T) {
	t.Parallel()
	good := Options{Options: snapshot.Options{Namespace: ns}, Ports: servers.Ports{Metrics: 9120, Health: 17472}}
	if err := good.validate(); err != nil {
		t.Errorf("good options: %v", err)
	}
	for what, change := range map[string]func(*Options){
		"--namespace (or METALLB_NAMESPACE) is required": func(o *Options) {
			o.Namespace = ""
		},
	} {
		o := good
		change(&o)
		if err := o.validate(); err == nil || err.Error() != what {
			t.Errorf("error %v, want %q", err, what)
		}
	}
}

// A missing pool that was created after its CRD counts as deleted, even in the first minute.
func TestGuardInFirstMinute(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for age, want := range map[time.Duration]int{5 * time.Second: 0, time.Hour: 1} {
		g := &guard{definitions: &fakeDefinitions{back: kube.ReinstallGrace - 10*time.Second}}
		gone := pool("gone")
		gone.CreationTimestamp.Time = now.Add(-age)
		objs := snapshot.Objects{
			Pools:    []*v1beta1.IPAddressPool{pool("main"), gone},
			Services: []*corev1.Service{service("a", "gone")},
		}
		var frozen []string
		for range 2 {
			frozen, _, _ = g.check(t.Context(), objs.Pools, usersOf(objs.Services...), now)
			objs.Pools = objs.Pools[:1]
		}
		if len(frozen) != want {
			t.Errorf("the pool is %v old, and its definition 10 s: frozen are %v", age, frozen)
		}
	}
}

func TestEachIPCanHaveAMissingPool(t *testing.T) {
	t.Parallel()
	svc := service("web", "")
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}, {IP: "198.51.100.1"}, {IP: "203.0.113.1"}}
	svc.Annotations = map[string]string{api.AnnotationAllocatedFromPool: "a,b,c,forged"}
	missing := usersOf(svc).missing(sets.New("a", "b"))
	if len(missing) != 1 || !missing.Has("c") {
		t.Errorf("missing pools: %v, want c", missing)
	}
}

// The counters that follow each change equal those that are counted from nothing.
func TestPoolUsersFollowChanges(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 0))
	var users poolUsers
	var services serviceTable
	for step := range 500 {
		for range random.IntN(3) {
			svc := service(fmt.Sprint("web", random.IntN(5)), []string{"", "a", "b", "a,c"}[random.IntN(4)])
			services = services.With(snapshot.NameOf(svc), []*corev1.Service{svc, svc, nil}[random.IntN(3)])
		}
		users.update(services, snapshot.Options{})
		if diff := cmp.Diff(usersOf(slices.Collect(services.Values())...).counts, users.counts); diff != "" {
			t.Fatalf("step %d (-recounted +followed):\n%s", step, diff)
		}
	}
}
