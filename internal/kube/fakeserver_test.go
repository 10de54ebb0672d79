// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	fcache "k8s.io/client-go/tools/cache/testing"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// server is an API server in memory that lists and watches. It ignores selectors.
type server struct {
	kinds map[string]*serverKind // by resource, such as "services"
	down  atomic.Bool            // it refuses all connections
	// definition answers each request for a CustomResourceDefinition.
	definition func(name string) (*metav1.PartialObjectMetadata, error)
}

// serverKind is the objects of one kind.
type serverKind struct {
	*fcache.FakeControllerSource
	gvk     schema.GroupVersionKind
	missing atomic.Bool // its CustomResourceDefinition is not installed
}

func newServer(selection Selection) *server {
	s := &server{kinds: map[string]*serverKind{}}
	scheme := NewScheme()
	for obj := range selection {
		gvk := KindOf(obj, scheme)
		source := fcache.NewFakeControllerSource()
		s.kinds[ResourceOf(gvk).Resource] = &serverKind{FakeControllerSource: source, gvk: gvk}
	}
	return s
}

// RoundTrip implements http.RoundTripper.
func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.down.Load() {
		return nil, syscall.ECONNREFUSED
	}
	dir, name := path.Split(r.URL.Path)
	if path.Base(dir) == "customresourcedefinitions" {
		return respond(s.definition(name))
	}
	kind := s.kinds[name]
	query := r.URL.Query()
	switch {
	case kind.missing.Load():
		return respond(nil, apierrors.NewNotFound(ResourceOf(kind.gvk), ""))
	case query.Has("sendInitialEvents"):
		return respond(nil, apierrors.NewBadRequest("streaming lists are not supported here"))
	case query.Has("watch"):
		return kind.serveWatch(r)
	}
	return respond(kind.list())
}

func (k *serverKind) list() (any, error) {
	list, err := k.List(metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	items, err := meta.ExtractList(list)
	return map[string]any{
		"apiVersion": k.gvk.GroupVersion().String(),
		"kind":       listKind(k.gvk).Kind,
		"metadata":   metav1.ListMeta{ResourceVersion: list.(metav1.ListInterface).GetResourceVersion()},
		"items":      items,
	}, err
}

func (k *serverKind) serveWatch(r *http.Request) (*http.Response, error) {
	events, err := k.Watch(metav1.ListOptions{ResourceVersion: r.URL.Query().Get("resourceVersion")})
	if err != nil {
		return respond(nil, apierrors.NewResourceExpired(err.Error()))
	}
	body, out := io.Pipe()
	go func() {
		defer events.Stop()
		_ = out.CloseWithError(k.send(r.Context(), events, json.NewEncoder(out)))
	}()
	header := http.Header{"Content-Type": {runtime.ContentTypeJSON}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: body}, nil
}

func (k *serverKind) send(ctx context.Context, events watch.Interface, out *json.Encoder) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case e, open := <-events.ResultChan():
			if !open {
				return nil
			}
			obj := e.Object.DeepCopyObject()
			obj.GetObjectKind().SetGroupVersionKind(k.gvk)
			if err := out.Encode(map[string]any{"type": e.Type, "object": obj}); err != nil {
				return err
			}
		}
	}
}

// respond encodes an object, or an error of the API server. Any other error stands for one of the network.
func respond(obj any, err error) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", runtime.ContentTypeJSON)
	if refusal, ok := errors.AsType[*apierrors.StatusError](err); ok {
		status := refusal.Status()
		status.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
		obj = status
		w.WriteHeader(int(status.Code))
	} else if err != nil {
		return nil, err
	}
	err = json.NewEncoder(w).Encode(obj)
	return w.Result(), err
}

// fixture is a running Manager with one controller, which watches all cached kinds and reads them.
type fixture struct {
	*server
	cache      *Cache
	client     client.Client
	selected   []client.Object
	reconciles atomic.Int32
	standby    atomic.Bool // the controller reads nothing

	mu sync.Mutex // guards the rest
	// objs and err are what the last reconcile has read.
	objs snapshot.Objects
	err  error
}

// start starts a fixture in a synctest bubble, and waits until it is idle. prepare may be nil.
func start(t *testing.T, selection Selection, prepare func(*server)) *fixture {
	t.Helper()
	f := &fixture{server: newServer(selection), selected: slices.Collect(maps.Keys(selection))}
	if prepare != nil {
		prepare(f.server)
	}
	cfg := &rest.Config{Host: "http://api", Transport: f.server}
	mgr, objects, err := NewManager(cfg, ManagerOptions{
		Options: manager.Options{Cache: cache.Options{ByObject: selection}},
		Log:     slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	f.cache = objects
	f.client = mgr.GetClient()
	b := builder.ControllerManagedBy(mgr).
		Named("test").
		WithOptions(Pace{}.Options()).
		WatchesRawSource(objects.Source(f.selected, 0))
	if err := b.Complete(f); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- mgr.Start(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Errorf("the Manager has failed: %v", err)
		}
		for _, kind := range f.kinds {
			kind.Shutdown()
		}
	})
	advance(settleTime)
	return f
}

// Reconcile implements reconcile.Reconciler.
func (f *fixture) Reconcile(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	if f.standby.Load() {
		return reconcile.Result{}, nil
	}
	f.reconciles.Add(1)
	objs, err := Read(ctx, f.client, f.selected)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.objs = objs
	f.err = err
	return Result(0, err)
}

// lastRead returns what the last reconcile has read.
func (f *fixture) lastRead() (snapshot.Objects, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.objs, f.err
}

// reconcilesAfter returns the number of reconciles that a change causes.
func (f *fixture) reconcilesAfter(change func()) int32 {
	before := f.reconciles.Load()
	change()
	advance(settleTime)
	return f.reconciles.Load() - before
}

const (
	// settleTime is longer than the pause between two reconciles.
	settleTime = 500 * time.Millisecond
	// relistTime is longer than the backoff of a reflector.
	relistTime = 2 * time.Minute
)

// advance lets time pass in the bubble.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
