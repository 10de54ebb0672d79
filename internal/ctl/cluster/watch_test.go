// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube"
)

// watchedAPI is an API server whose watches deliver only the events that a test sends.
type watchedAPI struct {
	client.WithWatch
	getError, watchError error

	mu        sync.Mutex // guards the fields below
	nodeLists int
	nodeWatch *watch.RaceFreeFakeWatcher
	// nodeVersion is the resource version at which nodeWatch has started.
	nodeVersion string
	// timeout ends nodeWatch when the client has asked for that.
	timeout *time.Timer
}

func (a *watchedAPI) Get(ctx context.Context, key client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	if a.getError != nil {
		return a.getError
	}
	return a.WithWatch.Get(ctx, key, obj)
}

func (a *watchedAPI) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := list.(*corev1.NodeList); ok {
		a.nodeLists++
	}
	return a.WithWatch.List(ctx, list, opts...)
}

func (a *watchedAPI) Watch(ctx context.Context, list client.ObjectList, opts ...client.ListOption) (watch.Interface, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := watch.NewRaceFreeFake()
	context.AfterFunc(ctx, w.Stop)
	options := new(client.ListOptions).ApplyOptions(opts).AsListOptions()
	timeout := time.AfterFunc(time.Duration(ptr.Deref(options.TimeoutSeconds, 3600))*time.Second, w.Stop)
	if _, ok := list.(*corev1.NodeList); ok {
		a.nodeWatch = w
		a.nodeVersion = options.ResourceVersion
		a.timeout = timeout
	}
	return w, a.watchError
}

func namedNode(name, version string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, ResourceVersion: version}}
}

// watcherTest has a Watcher on a cluster with the node "old".
type watcherTest struct {
	*testing.T
	api     *watchedAPI
	watcher *cluster.Watcher
}

func runWatcherTest(t *testing.T, test func(watcherTest)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		objects := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithObjects(namedNode("old", "1")).Build()
		api := &watchedAPI{WithWatch: objects}
		test(watcherTest{T: t, api: api, watcher: cluster.NewWatcher(api, api, func() {})})
	})
}

func (w watcherTest) read() (*cluster.State, error) {
	synctest.Wait()
	return w.watcher.Read(w.Context(), cluster.ReadOptions{Now: time.Now()})
}

func (w watcherTest) wantNodes(want ...string) *cluster.State {
	w.Helper()
	c, err := w.read()
	if err != nil {
		w.Fatal(err)
	}
	var got []string
	for _, n := range c.Nodes {
		got = append(got, n.Name)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		w.Errorf("nodes (-want +got):\n%s", diff)
	}
	return c
}

func TestWatcherFollowsEvents(t *testing.T) {
	t.Parallel()
	runWatcherTest(t, func(w watcherTest) {
		first := w.wantNodes("old")
		w.api.nodeWatch.Action(watch.Bookmark, namedNode("", "2"))
		time.Sleep(cluster.RefreshInterval)
		if w.wantNodes("old") != first {
			w.Error("an unchanged cluster gives a new State")
		}
		if w.api.nodeVersion != "2" {
			w.Errorf("the watch has resumed at version %q, not at the bookmark", w.api.nodeVersion)
		}
		w.api.nodeWatch.Add(namedNode("new", "3"))
		w.wantNodes("new", "old")
		w.api.nodeWatch.Delete(namedNode("old", "4"))
		w.wantNodes("new")
		if w.api.nodeLists != 1 {
			w.Errorf("the nodes were listed %d times", w.api.nodeLists)
		}
	})
}

// The first Read after any interruption has the changes that no watch has delivered.
func TestWatcherNeverReturnsOldObjects(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		watchError error
		interrupt  func(watcherTest)
	}{
		"the watch ends":  {interrupt: func(w watcherTest) { w.api.nodeWatch.Stop() }},
		"the watch fails": {interrupt: func(w watcherTest) { w.api.nodeWatch.Error(&metav1.Status{}) }},
		"the watch stalls": {interrupt: func(w watcherTest) {
			w.api.timeout.Stop()
			time.Sleep(9 * time.Second) // the page counts as live for 10 s
		}},
		"the user may not watch": {
			watchError: apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no")),
			interrupt:  func(watcherTest) {},
		},
		"the API server is silent for a while": {interrupt: func(w watcherTest) {
			w.api.getError = context.DeadlineExceeded
			if _, err := w.read(); !errors.Is(err, context.DeadlineExceeded) {
				w.Errorf("got the error %v during the outage", err)
			}
			w.api.getError = nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runWatcherTest(t, func(w watcherTest) {
				w.api.watchError = tc.watchError
				w.wantNodes("old")
				if err := w.api.Delete(w.Context(), namedNode("old", "")); err != nil {
					w.Fatal(err)
				}
				tc.interrupt(w)
				w.wantNodes()
			})
		})
	}
}
