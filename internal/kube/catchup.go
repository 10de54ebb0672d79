// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Settings of CatchUp.
const (
	catchUpPage  = 500
	catchUpPoll  = 5 * time.Millisecond
	catchUpLists = 3                // at once
	catchUpLimit = 20 * time.Second // for one try
	// writtenLimit is how long a cache may need to show what this component has written.
	writtenLimit = 10 * time.Second
)

// present is one kind in the API server at one moment.
type present struct {
	version uint64 // of the list
	newest  uint64 // of the objects
	count   int
}

// presentLister lists a kind past every cache.
type presentLister func(ctx context.Context, k Kind) (present, error)

// CatchUp returns when the caches hold what the API server held when it was
// called, or something newer, of all kinds that Read returns. A cache may lag behind by any time; a replica
// that begins to lead must not plan before it has seen what the one before it
// has written.
//
// The API server is asked for names and versions only, in a list that its
// own caches do not answer on their own.
func (c *Cluster) CatchUp(ctx context.Context) error {
	return catchUp(ctx, c.needed(false), c.listPresent)
}

func catchUp(ctx context.Context, sources []*source, list presentLister) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpLimit)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(catchUpLists)
	for _, s := range sources {
		g.Go(func() error {
			written := s.written.Load()
			now, err := list(ctx, s.kind)
			if err != nil {
				return fmt.Errorf("list the versions of %s: %w", s.kind, err)
			}
			for !s.reached(now) {
				if !sleep(ctx, catchUpPoll) {
					return fmt.Errorf("wait until the cache of %s is up to date: %w", s.kind, ctx.Err())
				}
			}
			s.written.CompareAndSwap(written, 0)
			return nil
		})
	}
	return g.Wait()
}

// reached reports whether the cache is at least as new as what was present.
//
// Usually nothing tells a cache that all is well: it learns of events, and the last
// event of this kind may be old, while versions count the events of all kinds. But
// events come in order. If the cache has received the newest object, it lacks at most
// the events of objects that are gone, and then it has too many.
func (s *source) reached(now present) bool {
	return s.version() >= now.version || (s.version() >= now.newest && len(s.store.ListKeys()) == now.count)
}

// version is that of the last event that the cache has received.
func (s *source) version() uint64 { return versionOf(s.store.LastStoreSyncResourceVersion()) }

// versionOf reads a resource version. Kubernetes promises that those of one kind are numbers that grow.
func versionOf(text string) uint64 {
	v, _ := strconv.ParseUint(text, 10, 64)
	return v
}

// wrote notes an object that this component has just written, or read past the
// caches. The next Read waits until the caches have it: else the next plan could
// give an address twice, or repeat a write.
func (c *Cluster) wrote(obj snapshot.Object) {
	for _, s := range c.sources {
		if reflect.TypeOf(s.kind.object) != reflect.TypeOf(obj) {
			continue
		}
		version := versionOf(obj.GetResourceVersion())
		last := s.written.Load()
		for last < version && !s.written.CompareAndSwap(last, version) {
			last = s.written.Load()
		}
		return
	}
}

// showWritten returns when the caches have all that this component has written, or, after
// a while, those that have not. The API server may have been down, or etcd may have been restored
// from an older copy.
func (c *Cluster) showWritten(ctx context.Context, reports bool) (late []*source) {
	ctx, cancel := context.WithTimeout(ctx, writtenLimit)
	defer cancel()
	for _, s := range c.needed(reports) {
		for written := s.written.Load(); s.version() < written; {
			if !sleep(ctx, catchUpPoll) {
				late = append(late, s)
				break
			}
		}
	}
	return late
}

// listPresent asks the API server, in pages, for metadata only.
func (c *Cluster) listPresent(ctx context.Context, k Kind) (present, error) {
	kind := c.client.metadata.Resource(k.gvk.GroupVersion().WithResource(resourceOf(k.gvk))).
		Namespace(k.namespace(c.namespace))
	var now present
	opts := metav1.ListOptions{Limit: catchUpPage}
	k.restrict(&opts)
	for {
		page, err := kind.List(ctx, opts)
		if err != nil {
			return present{}, err
		}
		for i := range page.Items {
			now.newest = max(now.newest, versionOf(page.Items[i].ResourceVersion))
		}
		now.version = versionOf(page.ResourceVersion)
		now.count += len(page.Items)
		opts.Continue = page.Continue
		if opts.Continue == "" {
			return now, nil
		}
	}
}
