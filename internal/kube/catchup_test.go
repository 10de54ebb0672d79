// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/heraldlb/herald/api/v1beta1"
)

func pooled(name, version string) *v1beta1.IPAddressPool {
	return &v1beta1.IPAddressPool{
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name), ResourceVersion: version},
	}
}

func cached(objs ...*v1beta1.IPAddressPool) *source {
	store := cache.NewStore(cache.MetaNamespaceKeyFunc)
	for _, o := range objs {
		if err := store.Add(o); err != nil {
			panic(err)
		}
	}
	return &source{store: store}
}

func TestReached(t *testing.T) {
	t.Parallel()
	now := present{version: 100, newest: 9, count: 2} // a of version 7, and b of version 9
	tests := []struct {
		name string
		s    *source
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
		if got := tt.s.reached(now); got != tt.want {
			t.Errorf("%s: reached %v, want %v", tt.name, got, tt.want)
		}
	}
	empty := present{version: 100}
	if !cached().reached(empty) || cached(pooled("a", "7")).reached(empty) {
		t.Error("of no object")
	}
}

func TestCatchUpWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pools := cached(pooled("a", "7"))
		spaces := cached()
		c := &Cluster{sources: []*source{pools, spaces}}
		list := func(_ context.Context, _ Kind) (present, error) {
			return present{version: 100, newest: 8, count: 1}, nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- catchUp(ctx, c.sources, list) }()
		time.Sleep(5 * time.Second)
		synctest.Wait()
		select {
		case err := <-done:
			t.Fatalf("does not wait: %v", err)
		default:
		}
		for _, s := range c.sources {
			if err := s.store.Add(pooled("a", "8")); err != nil {
				t.Fatal(err)
			}
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		cancel()

		_ = pools.store.Replace([]any{pooled("a", "7")}, "7")
		if err := catchUp(t.Context(), c.sources, list); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a cache that stays behind: %v", err)
		}
		gone := func(context.Context, Kind) (present, error) { return present{}, errors.New("no such kind") }
		if err := catchUp(t.Context(), c.sources, gone); err == nil || !strings.Contains(err.Error(), "no such kind") {
			t.Errorf("a list that fails: %v", err)
		}
	})
}

// TestReadShowsWhatWasWritten: a snapshot waits until the cache has what this component has written.
func TestReadShowsWhatWasWritten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pools := cached(pooled("a", "7"))
		pools.kind.object = &v1beta1.IPAddressPool{}
		c := &Cluster{sources: []*source{cached(), pools}}
		c.sources[0].kind.object = &v1beta1.Community{}
		if c.showWritten(t.Context(), false) != nil {
			t.Error("waits although nothing was written")
		}
		c.wrote(pooled("a", "9"))
		c.wrote(pooled("a", "8")) // of another loop, and late
		time.AfterFunc(time.Second, func() { _ = pools.store.Add(pooled("a", "8")) })
		time.AfterFunc(2*time.Second, func() { _ = pools.store.Add(pooled("a", "9")) })
		began := time.Now()
		if late := c.showWritten(t.Context(), false); late != nil ||
			time.Since(began).Round(time.Second) != 2*time.Second {
			t.Errorf("%d caches are late after %v, want none after 2s", len(late), time.Since(began))
		}

		// etcd is restored from an older copy.
		c.wrote(pooled("a", "100"))
		list := func(context.Context, Kind) (present, error) { return present{version: 9}, nil }
		late := c.showWritten(t.Context(), false)
		if !slices.Equal(late, []*source{pools}) {
			t.Errorf(
				"%d caches lack a version that does not exist, want only that of its kind: "+
					"the API server has to list these",
				len(late),
			)
		}
		if err := catchUp(t.Context(), late, list); err != nil || c.showWritten(t.Context(), false) != nil {
			t.Errorf("after a look at the API server, it still waits: %v", err)
		}
	})
}
