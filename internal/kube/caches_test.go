// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	fcache "k8s.io/client-go/tools/cache/testing"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// server is an API server for the kinds of a test. Each kind can be away, as
// if its CustomResourceDefinition was missing.
type server struct {
	sources map[string]*fcache.FakeControllerSource
	away    map[string]*atomic.Bool
	down    atomic.Bool // it refuses all connections
}

func newServer(kinds []Kind) *server {
	s := &server{sources: map[string]*fcache.FakeControllerSource{}, away: map[string]*atomic.Bool{}}
	for _, k := range kinds {
		if s.sources[k.String()] != nil {
			continue // one kind, chosen in two ways
		}
		s.sources[k.String()] = fcache.NewFakeControllerSource()
		s.away[k.String()] = &atomic.Bool{}
	}
	return s
}

func (s *server) connect(k Kind) (*cache.ListWatch, error) {
	source := s.sources[k.String()]
	away := s.away[k.String()]
	notFound := apierrors.NewNotFound(schema.GroupResource{Group: k.gvk.Group, Resource: resourceOf(k.gvk)}, "")
	return &cache.ListWatch{
		ListWithContextFunc: func(_ context.Context, o metav1.ListOptions) (runtime.Object, error) {
			if s.down.Load() {
				return nil, syscall.ECONNREFUSED
			}
			if away.Load() {
				return nil, notFound
			}
			return source.List(o)
		},
		WatchFuncWithContext: func(_ context.Context, o metav1.ListOptions) (watch.Interface, error) {
			if s.down.Load() {
				return nil, syscall.ECONNREFUSED
			}
			if away.Load() {
				return nil, notFound
			}
			if o.SendInitialEvents != nil {
				return nil, errors.New("streaming lists are not supported here")
			}
			w, err := source.Watch(o)
			if err != nil || resourceOf(k.gvk) != "endpointslices" || k.fields == nil {
				return w, err // only the endpoints of the API server are told from others
			}
			name, _ := k.fields.RequiresExactMatch("metadata.name")
			return watch.Filter(w, func(e watch.Event) (watch.Event, bool) {
				o, ok := e.Object.(snapshot.Object)
				return e, !ok || o.GetName() == name
			}), nil
		},
		DisableChunking: true,
	}, nil
}

// fixture is a running Cluster.
type fixture struct {
	*Cluster
	server        *server
	notifications atomic.Int32
	reports       atomic.Int32 // notifications for kinds that are reports
}

func start(t *testing.T, kinds []Kind, prepare func(*server)) *fixture {
	t.Helper()
	return startWith(t, kinds, prepare, func(*Cluster) {})
}

func startWith(t *testing.T, kinds []Kind, prepare func(*server), change func(*Cluster)) *fixture {
	t.Helper()
	f := &fixture{server: newServer(kinds)}
	if prepare != nil {
		prepare(f.server)
	}
	c, err := newCaches(kinds, f.server.connect, never, slog.New(slog.DiscardHandler), func(k Kind) {
		if k.Report {
			f.reports.Add(1)
		} else {
			f.notifications.Add(1)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	f.Cluster = c
	change(c)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _ = c.RunCaches(ctx) }()
	t.Cleanup(func() {
		cancel()
		<-done
		for _, source := range f.server.sources {
			source.Shutdown()
		}
	})
	return f
}

// drainEvents waits until all pending events have been delivered.
func drainEvents() {
	time.Sleep(2 * time.Minute) // longer than every back-off, in the bubble's time
	synctest.Wait()
}

func testPool(name string) *v1beta1.IPAddressPool {
	return &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Namespace: "herald", Name: name}}
}

func poolNames(t *testing.T, f *fixture) []string {
	t.Helper()
	o, err := f.takeSnapshot(false)
	if err != nil {
		t.Fatalf("read: %v", err)
	}
	var out []string
	for _, p := range o.Pools {
		out = append(out, p.Name)
	}
	return out
}

func wantMissing(t *testing.T, f *fixture, kinds ...string) {
	t.Helper()
	o, err := f.takeSnapshot(false)
	var ns *NotSyncedError
	if !errors.As(err, &ns) {
		t.Fatalf("read: error %v, want NotSyncedError", err)
	}
	if diff := cmp.Diff(kinds, ns.Missing); diff != "" {
		t.Errorf("missing kinds (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(snapshot.Objects{}, o); diff != "" {
		t.Errorf("a partial snapshot was returned (-want +got):\n%s", diff)
	}
}

const poolKind = "IPAddressPool.metallb.io"

func TestCachesReadEverything(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, ControllerKinds(), func(s *server) {
			s.sources[poolKind].Add(testPool("a"))
			s.sources["Node"].Add(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}})
		})
		drainEvents()
		if diff := cmp.Diff([]string{"a"}, poolNames(t, f)); diff != "" {
			t.Errorf("pools (-want +got):\n%s", diff)
		}
		if f.notifications.Load() == 0 {
			t.Error("nobody was told")
		}
	})
}

// TestCachesReports: what a speaker reports leads to other calls than what it plans from.
func TestCachesReports(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, SpeakerKinds("n1", labels.Nothing()), nil)
		drainEvents()
		meta := metav1.ObjectMeta{Namespace: "metallb-system", Name: "a", UID: "u"}
		changed := meta
		changed.Labels = map[string]string{"is": "changed"}
		for kind, object := range map[string]func(metav1.ObjectMeta) runtime.Object{
			"ServiceL2Status.metallb.io": func(m metav1.ObjectMeta) runtime.Object {
				return &v1beta1.ServiceL2Status{ObjectMeta: m}
			},
			"ServiceBGPStatus.metallb.io": func(m metav1.ObjectMeta) runtime.Object {
				return &v1beta1.ServiceBGPStatus{ObjectMeta: m}
			},
			"BGPSession.heraldlb.io": func(m metav1.ObjectMeta) runtime.Object {
				return &v1alpha1.BGPSession{ObjectMeta: m}
			},
			"ConfigurationState.metallb.io": func(m metav1.ObjectMeta) runtime.Object {
				return &v1beta1.ConfigurationState{ObjectMeta: m}
			},
		} {
			plans := f.notifications.Load()
			before := f.reports.Load()
			source := f.server.sources[kind]
			for _, change := range []func(){
				func() { source.Add(object(meta)) },
				func() { source.Modify(object(changed)) },
				func() { source.Delete(object(changed)) },
			} {
				change()
				drainEvents()
			}
			p := f.notifications.Load() - plans
			r := f.reports.Load() - before
			if p != 0 || r != 3 {
				t.Errorf("%s: %d plans and %d reports after three changes, want 0 and 3", kind, p, r)
			}
		}

		// Of what the controller says on a Service, only the last owner concerns a speaker.
		announced := func(announcement string) func(*corev1.Service) {
			return func(s *corev1.Service) {
				s.Status.Conditions = []metav1.Condition{
					{Type: api.ConditionAnnounced, Message: announcement},
					{Type: api.ConditionState, Message: `{"version":1,"announcer":` + announcement + `}`},
				}
			}
		}
		svc := &corev1.Service{ObjectMeta: meta}
		source := f.server.sources["Service"]
		source.Add(svc)
		drainEvents()
		for _, step := range []struct {
			what           string
			change         func(*corev1.Service)
			plans, reports int32
		}{
			{"a condition", func(s *corev1.Service) {
				s.Status.Conditions = []metav1.Condition{{Type: api.ConditionAllocated, Message: "n1"}}
			}, 0, 0},
			{"nodes with BGP", announced(`{"protocol":"bgp","node":"n1"}`), 0, 0},
			{"an owner", announced(`{"protocol":"layer2","node":"n1","lastOwner":"n1"}`), 1, 0},
			{"the owner is silent", announced(`{"lastOwner":"n1"}`), 0, 0},
			{"another owner", announced(`{"protocol":"layer2","node":"n2","lastOwner":"n2"}`), 1, 0},
			{"an address", func(s *corev1.Service) {
				s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
			}, 1, 0},
		} {
			plans := f.notifications.Load()
			before := f.reports.Load()
			svc = svc.DeepCopy()
			step.change(svc)
			source.Modify(svc.DeepCopy())
			drainEvents()
			p := f.notifications.Load() - plans
			r := f.reports.Load() - before
			if p != step.plans || r != step.reports {
				t.Errorf("%s: %d plans and %d reports, want %d and %d", step.what, p, r, step.plans, step.reports)
			}
		}

		plans := f.notifications.Load()
		f.server.sources["L2Advertisement.metallb.io"].Add(&v1beta1.L2Advertisement{ObjectMeta: meta})
		drainEvents()
		if p := f.notifications.Load() - plans; p != 1 {
			t.Errorf("%d plans after an L2Advertisement, want 1", p)
		}
	})
}

// TestCachesForReports: giving addresses does not wait for what only reports depend on, nor is
// it called when that changes.
func TestCachesForReports(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const l2Status = "ServiceL2Status.metallb.io"
		f := start(t, ControllerKinds(), func(s *server) { s.away[l2Status].Store(true) })
		drainEvents()
		if got := f.notifications.Load(); got == 0 {
			t.Error("nobody is told that there is a snapshot")
		}
		if _, err := f.takeSnapshot(false); err != nil {
			t.Errorf("read without reports: %v", err)
		}
		if _, err := f.takeSnapshot(true); !errors.As(err, new(*NotSyncedError)) {
			t.Errorf("read with reports: error %v, want NotSyncedError", err)
		}
		f.server.away[l2Status].Store(false)
		f.server.sources["Service"].Add(&corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: "herald", Name: "web"},
			Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer},
		})
		drainEvents()
		plans := f.notifications.Load()
		before := f.reports.Load()
		meta := metav1.ObjectMeta{Namespace: "herald", Name: "a", UID: "u"}
		f.server.sources[l2Status].Add(&v1beta1.ServiceL2Status{ObjectMeta: meta})
		meta.Labels = map[string]string{discoveryv1.LabelServiceName: "web"}
		f.server.sources["EndpointSlice.discovery.k8s.io"].Add(&discoveryv1.EndpointSlice{ObjectMeta: meta})
		drainEvents()
		p := f.notifications.Load() - plans
		r := f.reports.Load() - before
		if p != 0 || r != 2 {
			t.Errorf("%d plans and %d reports, want 0 and 2", p, r)
		}
		if o, err := f.takeSnapshot(true); err != nil || len(o.L2Statuses) != 1 || len(o.EndpointSlices) != 1 {
			t.Errorf("read with reports: %+v, %v", o, err)
		}
	})
}

func TestCachesMissingKindAtStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, ControllerKinds(), func(s *server) { s.away[poolKind].Store(true) })
		drainEvents()
		wantMissing(t, f, poolKind)

		f.server.sources[poolKind].Add(testPool("a"))
		f.server.away[poolKind].Store(false)
		time.Sleep(missingPoll + time.Second)
		synctest.Wait()
		if diff := cmp.Diff([]string{"a"}, poolNames(t, f)); diff != "" {
			t.Errorf("pools after the definition was installed (-want +got):\n%s", diff)
		}
	})
}

func TestCachesKindDeletedLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, ControllerKinds(), func(s *server) { s.sources[poolKind].Add(testPool("a")) })
		drainEvents()
		notifications := f.notifications.Load()
		f.server.away[poolKind].Store(true)
		f.server.sources[poolKind].ResetWatch()
		drainEvents()
		wantMissing(t, f, poolKind)
		if f.notifications.Load() == notifications {
			t.Error("nobody was told that the kind is gone")
		}

		f.server.sources[poolKind].Add(testPool("b"))
		f.server.away[poolKind].Store(false)
		drainEvents()
		if got := poolNames(t, f); len(got) != 2 {
			t.Errorf("pools after the definition came back: %v, want a and b", got)
		}
	})
}

func TestCachesLostWatchKeepsTheReading(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, ControllerKinds(), func(s *server) { s.sources[poolKind].Add(testPool("a")) })
		drainEvents()
		f.server.down.Store(true)
		f.server.sources[poolKind].ResetWatch()
		time.Sleep(time.Minute)
		if diff := cmp.Diff([]string{"a"}, poolNames(t, f)); diff != "" {
			t.Errorf("pools (-want +got):\n%s", diff)
		}
		if !f.Behind() {
			t.Error("the snapshot counts as current without an API server")
		}
		f.server.down.Store(false)
		time.Sleep(2 * time.Minute) // the longest pause of an informer, and more
		if f.Behind() {
			t.Error("the snapshot counts as old, although the API server is back")
		}
	})
}

// TestSameVersion: after the API server was down, a new list has all objects again. Nobody looks into those that are
// not new.
func TestSameVersion(t *testing.T) {
	t.Parallel()
	noCopy := &struct {
		metav1.ObjectMeta
		runtime.Object // nil, so DeepCopyObject panics
	}{}
	if !sameButVersion(noCopy, noCopy) {
		t.Error("two snapshots of the same version differ")
	}
}

func TestCachesNotifyOnlyForWhatMatters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
		node.Status.Conditions = []corev1.NodeCondition{{
			Type:              corev1.NodeReady,
			Status:            corev1.ConditionTrue,
			LastHeartbeatTime: metav1.Now(),
		}}
		f := start(t, ControllerKinds(), func(s *server) { s.sources["Node"].Add(node.DeepCopy()) })
		drainEvents()
		before := f.notifications.Load()
		heartbeat := node.DeepCopy()
		heartbeat.Status.Conditions[0].LastHeartbeatTime = metav1.Now()
		heartbeat.Status.Conditions = append(heartbeat.Status.Conditions, corev1.NodeCondition{
			Type:   corev1.NodeDiskPressure,
			Status: corev1.ConditionTrue,
		})
		f.server.sources["Node"].Modify(heartbeat)
		drainEvents()
		if n := f.notifications.Load() - before; n != 0 {
			t.Errorf("a heartbeat that tells of a full disk notified the loop %d times", n)
		}
		labelled := node.DeepCopy()
		labelled.Labels = map[string]string{"zone": "a"}
		f.server.sources["Node"].Modify(labelled)
		drainEvents()
		if n := f.notifications.Load() - before; n != 1 {
			t.Errorf("a new label notified the loop %d times, want 1", n)
		}
	})
}

// TestEndpointsNotifyOnlyForPlans: a large cluster has hundreds of changes of endpoints in a second, and nearly none
// alters a plan.
func TestEndpointsNotifyOnlyForPlans(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, SpeakerKinds("n1", labels.Nothing()), func(s *server) {
			for name, spec := range map[string]corev1.ServiceSpec{
				"inner":   {Type: corev1.ServiceTypeClusterIP},
				"cluster": {Type: corev1.ServiceTypeLoadBalancer},
				"local": {
					Type:                  corev1.ServiceTypeLoadBalancer,
					ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal,
				},
			} {
				s.sources["Service"].Add(&corev1.Service{
					ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
					Spec:       spec,
				})
			}
		})
		source := f.server.sources["EndpointSlice.discovery.k8s.io"]
		for _, step := range []struct {
			what, service string
			change        func(runtime.Object)
			node          string // of the one endpoint; empty: there is none
			plans         int32
		}{
			{"a slice of an unknown Service", "unknown", source.Add, "n1", 0},
			{"a slice of a Service that is no load balancer", "inner", source.Modify, "n1", 0},
			{"its Pod goes", "inner", source.Modify, "", 0},
			{"the slice is given to a load balancer", "cluster", source.Modify, "", 1},
			{"its first Pod comes", "cluster", source.Modify, "n1", 1},
			{"its Pod moves", "cluster", source.Modify, "n2", 0},
			{"its last Pod goes", "cluster", source.Modify, "", 1},
			{"the slice is taken from the load balancer", "inner", source.Modify, "n1", 1},
			{"the slice is given to a Service with Local", "local", source.Modify, "n1", 1},
			{"its Pod moves", "local", source.Modify, "n2", 1},
			{"the slice is deleted", "local", source.Delete, "n2", 1},
		} {
			drainEvents()
			before := f.notifications.Load()
			s := &discoveryv1.EndpointSlice{ObjectMeta: metav1.ObjectMeta{
				Namespace: "shop", Name: "slice", Labels: map[string]string{discoveryv1.LabelServiceName: step.service},
			}}
			if step.node != "" {
				s.Endpoints = []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}, NodeName: &step.node}}
			}
			step.change(s)
			drainEvents()
			if got := f.notifications.Load() - before; got != step.plans {
				t.Errorf("%s: %d plans, want %d", step.what, got, step.plans)
			}
		}
	})
}
