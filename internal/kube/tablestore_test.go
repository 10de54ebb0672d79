// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func testService(name string, ips ...string) *corev1.Service {
	svc := &corev1.Service{Namespace: "shop", Name: name}
	for _, ip := range ips {
		svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: ip})
	}
	return svc
}

func (f *fixture) services(t *testing.T) snapshot.Table[*corev1.Service] {
	t.Helper()
	_, tables, err := f.cache.Read(t.Context(), []client.Object{&corev1.Service{}})
	if err != nil {
		t.Fatal(err)
	}
	return tables.Services
}

func changedNames(current, old snapshot.Table[*corev1.Service]) (names []string) {
	for c := range current.Since(old) {
		names = append(names, c.Key.Name)
	}
	return names
}

// TestTableShowsOwnWrites checks that Read waits for a write, and then has it although no subscriber has heard of it.
// A plan that missed the write would assign its IP again.
func TestTableShowsOwnWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, controllerSelection(), func(s *server) { s.kinds["services"].Add(testService("web")) })
		stalled := make(chan struct{})
		defer close(stalled)
		kind, _ := f.cache.kindOf(&corev1.Service{})
		kind.table.subscribe(func(client.ObjectKey) { <-stalled })

		written := testService("web", "192.0.2.1")
		written.ResourceVersion = "2"
		f.cache.NoteWrite(written)
		time.AfterFunc(time.Second, func() { f.kinds["services"].Modify(written.DeepCopy()) })
		if got := f.services(t).Get(snapshot.NameOf(written)); len(snapshot.Assigned(got)) != 1 {
			t.Errorf("read version %s, without the IP of version 2", got.ResourceVersion)
		}
	})
}

// TestRelistChangesOnlyWhatDiffers loses all events, so that the next list has to find the changes.
func TestRelistChangesOnlyWhatDiffers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, controllerSelection(), func(s *server) {
			for _, name := range []string{"deleted", "edited", "same"} {
				s.kinds["services"].Add(testService(name))
			}
		})
		before := f.services(t)
		source := f.kinds["services"]
		source.DeleteDropWatch(testService("deleted"))
		source.ModifyDropWatch(testService("edited", "192.0.2.1"))
		source.AddDropWatch(testService("new"))
		advance(settleTime)
		if got := changedNames(f.services(t), before); got != nil {
			t.Fatalf("%v have changed without an event", got)
		}

		source.ResetWatch()
		advance(relistTime)
		want := []string{"deleted", "edited", "new"}
		if got := changedNames(f.services(t), before); !slices.Equal(got, want) {
			t.Errorf("%v have changed, want %v", got, want)
		}
		if objs, _ := f.lastRead(); !slices.Equal(objs.Services, slices.Collect(f.services(t).Values())) {
			t.Error("the relist has not triggered a reconcile")
		}
	})
}

func TestGetFromTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, controllerSelection(), func(s *server) { s.kinds["services"].Add(testService("web", "192.0.2.1")) })
		var got corev1.Service
		err := f.client.Get(t.Context(), client.ObjectKey{Namespace: "shop", Name: "web"}, &got)
		if err != nil || len(snapshot.Assigned(&got)) != 1 {
			t.Errorf("got %v, %v", got.Status, err)
		}
		err = f.client.Get(t.Context(), client.ObjectKey{Namespace: "shop", Name: "other"}, &got)
		if !apierrors.IsNotFound(err) {
			t.Errorf("a Service that does not exist: %v", err)
		}
	})
}

// TestStreamingListSharesObjects checks that a relist needs memory only for the objects that have changed.
func TestStreamingListSharesObjects(t *testing.T) {
	t.Parallel()
	stripped := 0
	store := newTableStore("Service", transform(func(*corev1.Service) { stripped++ }), func() {})
	same, edited := testService("same"), testService("edited")
	if err := store.Replace([]any{same, edited}, "1"); err != nil {
		t.Fatal(err)
	}
	if got, _ := store.Transformer()(testService("edited", "192.0.2.1")); got == edited {
		t.Error("an edit is lost")
	}
	got, _ := store.Transformer()(testService("same"))
	if got != same {
		t.Error("the list has a second copy of an object that has not changed")
	}
	stripped = 0
	if err := store.Replace([]any{got}, "2"); err != nil || stripped > 0 {
		t.Errorf("error %v; %d objects were transformed while readers had them", err, stripped)
	}
}
