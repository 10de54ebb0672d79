// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	ctrlcache "sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
)

func pooled(name, version string) *v1beta1.IPAddressPool {
	pool := testPool(name)
	pool.ResourceVersion = version
	return pool
}

func cached(objs ...*v1beta1.IPAddressPool) cache.Store {
	store := cache.NewStore(cache.MetaNamespaceKeyFunc)
	for _, o := range objs {
		if err := store.Add(o); err != nil {
			panic(err)
		}
	}
	return store
}

func TestReached(t *testing.T) {
	t.Parallel()
	now := liveVersions{list: 100, newest: 9, count: 2} // a of version 7, and b of version 9
	tests := []struct {
		name string
		s    cache.Store
		want bool
	}{
		{"nothing yet", cached(), false},
		{"the same, with older events", cached(pooled("a", "7"), pooled("b", "9")), true},
		{"an old version", cached(pooled("b", "9"), pooled("a", "6")), false},
		{"one that is not there yet", cached(pooled("b", "9")), false},
		{"one that is gone", cached(pooled("c", "3"), pooled("a", "7"), pooled("b", "9")), false},
		{"a newer version", cached(pooled("a", "7"), pooled("b", "101")), true},
		{"versions are numbers", cached(pooled("a", "7"), pooled("b", "10")), true},
		{"all that happened since the list", cached(pooled("d", "102")), true}, // a and b are gone again
	}
	for _, tt := range tests {
		if got := now.reachedBy(tt.s); got != tt.want {
			t.Errorf("%s: reached %v, want %v", tt.name, got, tt.want)
		}
	}
	empty := liveVersions{list: 100}
	if !empty.reachedBy(cached()) || empty.reachedBy(cached(pooled("a", "7"))) {
		t.Error("of no object")
	}
}

// livePool is an API server with one pool, for a cache that lags behind it.
type livePool struct {
	client.Reader
	version string
	err     error
}

func (p livePool) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	page := list.(*metav1.PartialObjectMetadataList)
	page.ResourceVersion = "100"
	page.Items = []metav1.PartialObjectMetadata{{ResourceVersion: p.version}}
	return p.err
}

// startWithPool starts a fixture whose cache has the pool "a" in version 1.
func startWithPool(t *testing.T) *fixture {
	t.Helper()
	return start(t, controllerSelection(), func(s *server) { s.kinds[pools].Add(testPool("a")) })
}

// modifyPoolAfter makes the next version of the pool "a" reach the cache.
func (f *fixture) modifyPoolAfter(d time.Duration) {
	time.AfterFunc(d, func() { f.kinds[pools].Modify(testPool("a")) })
}

func TestCatchUpWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startWithPool(t)
		kinds := []client.Object{&v1beta1.IPAddressPool{}}
		f.cache.apiReader = livePool{version: "2"}
		f.modifyPoolAfter(5 * time.Second)
		began := time.Now()
		err := f.cache.CatchUp(t.Context(), kinds)
		if took := time.Since(began).Round(time.Second); err != nil || took != 5*time.Second {
			t.Errorf("returned %v after %v, want nil after 5s", err, took)
		}

		f.cache.apiReader = livePool{version: "3"}
		if err := f.cache.CatchUp(t.Context(), kinds); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a cache that stays behind: %v", err)
		}
		f.cache.apiReader = livePool{err: errors.New("no such kind")}
		if err := f.cache.CatchUp(t.Context(), kinds); err == nil || !strings.Contains(err.Error(), "no such kind") {
			t.Errorf("a list that fails: %v", err)
		}
	})
}

// TestListShowsOwnWrites checks that a list waits until the cache has what this component has written.
func TestListShowsOwnWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startWithPool(t)
		wantWait := func(why string, list client.ObjectList, want time.Duration) {
			t.Helper()
			began := time.Now()
			err := f.client.List(t.Context(), list)
			if took := time.Since(began).Round(time.Second); err != nil || took != want {
				t.Errorf("%s: returned %v after %v, want nil after %v", why, err, took, want)
			}
		}
		wantWait("nothing was written", &v1beta1.IPAddressPoolList{}, 0)

		f.cache.noteWrite(pooled("a", "3"))
		f.cache.noteWrite(pooled("a", "2")) // of another reconciler, and late
		f.modifyPoolAfter(time.Second)
		f.modifyPoolAfter(2 * time.Second)
		wantWait("another kind", &v1beta1.CommunityList{}, 0)
		wantWait("the cache lags", &v1beta1.IPAddressPoolList{}, 2*time.Second)

		f.cache.noteWrite(pooled("a", "1000"))
		f.cache.apiReader = livePool{version: "3"}
		wantWait("etcd is restored from a backup", &v1beta1.IPAddressPoolList{}, requestTimeout)
		f.cache.apiReader = livePool{err: errors.New("it asks again")}
		wantWait("after a look at the API server", &v1beta1.IPAddressPoolList{}, 0)
	})
}

// TestListVersions checks that the request is for metadata only, in the selected namespace, and not for a cached
// version.
func TestListVersions(t *testing.T) {
	t.Parallel()
	const item = `{"metadata":{"resourceVersion":"%d"}}`
	cfg, w := testServer(t, http.StatusOK, fmt.Sprintf(`{"kind":"PartialObjectMetadataList",`+
		`"apiVersion":"meta.k8s.io/v1","metadata":{"resourceVersion":"8"},"items":[`+item+`,`+item+`]}`, 7, 3))
	scheme := NewScheme()
	options := ctrlcache.Options{Scheme: scheme, Mapper: newRESTMapper(scheme), ByObject: controllerSelection()}
	c, err := newCache(cfg, options, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, obj := range []client.Object{&corev1.Service{}, &v1beta1.IPAddressPool{}} {
		kind := c.kinds[KindOf(obj, c.options.Scheme)]
		got, err := c.listVersions(t.Context(), kind)
		if want := (liveVersions{list: 8, newest: 7, count: 2}); err != nil || got != want {
			t.Errorf("%s: got %+v, %v; want %+v", kind, got, err, want)
		}
	}
	const as = " application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
	if diff := cmp.Diff([]string{
		"GET /api/v1/services?limit=500" + as,
		"GET /apis/metallb.io/v1beta1/namespaces/herald/ipaddresspools?" +
			"fieldSelector=metadata.namespace%3Dherald&limit=500" + as,
	}, w.requests); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
}
