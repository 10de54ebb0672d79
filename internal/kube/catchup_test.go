// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
)

func pooled(name, version string) *v1beta1.IPAddressPool {
	pool := testPool(name)
	pool.ResourceVersion = version
	return pool
}

// versionsAt returns the versions of objects, each given as NAME=VERSION.
func versionsAt(list uint64, objects ...string) versions {
	v := versions{list: list, objects: map[client.ObjectKey]string{}}
	for _, obj := range objects {
		name, version, _ := strings.Cut(obj, "=")
		v.objects[client.ObjectKey{Name: name}] = version
	}
	return v
}

func TestReached(t *testing.T) {
	t.Parallel()
	live := versionsAt(100, "a=7", "b=9")
	lagging := versionsAt(6, "a=6")
	restored := versionsAt(900, "a=7") // b was deleted after the backup
	tests := []struct {
		name           string
		before, cached versions
		want           bool
	}{
		{"nothing yet", versionsAt(0), versionsAt(0), false},
		{"the same, with older events", lagging, versionsAt(9, "a=7", "b=9"), true},
		{"an old version", lagging, versionsAt(9, "a=6", "b=9"), false},
		{"one that is not there yet", lagging, versionsAt(7, "a=7"), false},
		{"one that is gone", lagging, versionsAt(9, "a=7", "b=9", "c=8"), false},
		{"a newer version", lagging, versionsAt(101, "a=7", "b=101"), true},
		{"one that was deleted since", lagging, versionsAt(102, "b=9", "d=101"), true},
		{"one that has come and gone", lagging, versionsAt(102, "a=7"), true},
		{"before the relist after a restore", restored, restored, false},
		{"the same, with an edit after the backup", versionsAt(900, "a=7", "b=900"), versionsAt(900, "a=7", "b=900"), false},
		{"a watch that has missed the restore", restored, versionsAt(901, "a=7", "c=901"), false},
		{"after the relist", restored, versionsAt(99, "a=7", "b=9"), true},
	}
	for _, tt := range tests {
		if got := live.reachedBy(tt.before, tt.cached); got != tt.want {
			t.Errorf("%s: reached %v, want %v", tt.name, got, tt.want)
		}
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
	page.Items = []metav1.PartialObjectMetadata{{Namespace: testPool("a").Namespace, Name: "a", ResourceVersion: p.version}}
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

// restoredServer is an API server whose etcd was restored from a backup without any pool.
type restoredServer struct{ client.Reader }

func (restoredServer) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	list.SetResourceVersion("1")
	return nil
}

// After a restore, the cache's version is beyond the API server's. That does not make it up to date.
func TestCatchUpAfterRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startWithPool(t)
		kinds := []client.Object{&v1beta1.IPAddressPool{}}
		f.cache.apiReader = restoredServer{}
		if err := f.cache.CatchUp(t.Context(), kinds); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a cache that is not listed again: %v", err)
		}
		time.AfterFunc(time.Second, func() { f.kinds[pools].Add(testPool("b")) })
		if err := f.cache.CatchUp(t.Context(), kinds); err == nil || !strings.Contains(err.Error(), "differs") {
			t.Errorf("a watch that has missed the restore: %v", err)
		}
		if err := f.cache.CatchUp(t.Context(), []client.Object{&v1beta1.IPAddressPool{Namespace: "other"}}); err != nil {
			t.Errorf("another namespace: %v", err)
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

		f.cache.NoteWrite(pooled("a", "3"))
		f.cache.NoteWrite(pooled("a", "2")) // of another reconciler, and late
		f.modifyPoolAfter(time.Second)
		f.modifyPoolAfter(2 * time.Second)
		wantWait("another kind", &v1beta1.CommunityList{}, 0)
		wantWait("the cache lags", &v1beta1.IPAddressPoolList{}, 2*time.Second)

		f.cache.NoteWrite(pooled("a", "1000"))
		f.cache.apiReader = livePool{version: "3"}
		wantWait("etcd is restored from a backup", &v1beta1.IPAddressPoolList{}, RequestTimeout)
		f.cache.apiReader = livePool{err: errors.New("it asks again")}
		wantWait("after a look at the API server", &v1beta1.IPAddressPoolList{}, 0)
	})
}

// TestListVersions checks that the request is for metadata only, in the selected namespace, and not for a cached
// version.
func TestListVersions(t *testing.T) {
	t.Parallel()
	const item = `{"metadata":{"name":%q,"resourceVersion":"%d"}}`
	cfg, w := testServer(t, http.StatusOK, fmt.Sprintf(`{"kind":"PartialObjectMetadataList",`+
		`"apiVersion":"meta.k8s.io/v1","metadata":{"resourceVersion":"8"},"items":[`+item+`,`+item+`]}`, "a", 7, "b", 3))
	scheme := NewScheme()
	apiClient, err := client.NewWithWatch(cfg, client.Options{Scheme: scheme, Mapper: newRESTMapper(scheme)})
	if err != nil {
		t.Fatal(err)
	}
	c := newCache(apiClient, controllerSelection(), slog.New(slog.DiscardHandler))
	for _, obj := range []client.Object{&corev1.Service{}, &corev1.Service{Namespace: "shop"}, &v1beta1.IPAddressPool{}} {
		kind := c.kinds[KindOf(obj, scheme)]
		got, err := c.listVersions(t.Context(), kind, obj.GetNamespace())
		if want := versionsAt(8, "a=7", "b=3"); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", kind, got, err, want)
		}
	}
	const as = " application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
	if diff := cmp.Diff([]string{
		"GET /api/v1/services?limit=500" + as,
		"GET /api/v1/namespaces/shop/services?limit=500" + as,
		"GET /apis/metallb.io/v1beta1/namespaces/herald/ipaddresspools?" +
			"fieldSelector=metadata.namespace%3Dherald&limit=500" + as,
	}, w.requests); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
}
