// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// keepTombstones enables tombstones for the configuration kinds. It must be called before the cache starts.
//
// Pools do not need them: speakers keep announcing the IPs of a deleted pool, and the controller handles missing pools
// itself (see controller/guard.go).
func (c *Cache) keepTombstones(definitions Definitions) {
	for _, obj := range append(ConfigurationKinds(), &v1alpha1.IPReservation{}) {
		kind, err := c.kindOf(obj)
		if err != nil {
			continue // this component does not cache it
		}
		kind.tombstones = &tombstones{
			definition:  ResourceOf(kind.gvk).String(),
			definitions: definitions,
			notify:      c.notify,
			log:         c.log,
			trigger:     latest.NewSignal(),
			known:       map[client.ObjectKey]client.Object{},
			gone:        map[client.ObjectKey]client.Object{},
		}
	}
}

// tombstones keeps deleted objects of one kind in List results until it is clear that they did not disappear along with
// their CRD; see Definitions. For example, deleting a BGPPeer takes effect after one lookup of the CRD, whereas
// deleting the BGPPeer CRD leaves all sessions up. A new object with the same name replaces its tombstone immediately.
type tombstones struct {
	// definition is the name of the CRD.
	definition  string
	definitions Definitions
	// notify is called when tombstones have expired.
	notify func()
	log    *slog.Logger
	// trigger tells run that an object has gone.
	trigger latest.Signal
	// revision counts the changes of known.
	revision atomic.Uint64

	mu sync.Mutex // guards the rest
	// known contains both the live objects and the tombstones. An informer removes an object from its store before it
	// calls OnDelete, so addTo has to use known instead of gone, or the object could briefly vanish.
	known map[client.ObjectKey]client.Object
	// gone are the tombstones.
	gone map[client.ObjectKey]client.Object
}

// OnAdd implements toolscache.ResourceEventHandler.
func (t *tombstones) OnAdd(added any, _ bool) {
	obj := added.(client.Object)
	key := client.ObjectKeyFromObject(obj)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.known[key] = obj
	t.revision.Add(1)
	delete(t.gone, key)
}

// OnUpdate implements toolscache.ResourceEventHandler.
func (t *tombstones) OnUpdate(_, updated any) { t.OnAdd(updated, false) }

// OnDelete implements toolscache.ResourceEventHandler.
func (t *tombstones) OnDelete(deleted any) {
	if last, ok := deleted.(toolscache.DeletedFinalStateUnknown); ok {
		deleted = last.Obj
	}
	obj := deleted.(client.Object)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.gone[client.ObjectKeyFromObject(obj)] = obj
	t.trigger.Notify()
}

// addTo returns the stored objects, followed by the tombstones.
func (t *tombstones) addTo(stored func() []snapshot.Object) []snapshot.Object {
	t.mu.Lock()
	absent := maps.Clone(t.known)
	t.mu.Unlock()
	objects := stored()
	for _, obj := range objects {
		delete(absent, client.ObjectKeyFromObject(obj))
	}
	for _, obj := range absent { // lists have no order
		objects = append(objects, obj)
	}
	return objects
}

// run expires the tombstones until ctx ends.
func (t *tombstones) run(ctx context.Context) {
	var recheck <-chan time.Time
	failing := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.trigger:
		case <-recheck:
		}
		wait, err := t.expire(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			t.log.Warn("objects have disappeared; still using their last known state", telemetry.KeyError, err)
		}
		failing = err != nil
		recheck = nil
		if wait > 0 {
			recheck = time.After(wait)
		}
	}
}

// expire drops the tombstones of objects that a user deleted. All stay while the CRD is missing or terminating. Those
// that predate a reinstalled CRD stay for ReinstallGrace, because they may yet be restored. expire returns the delay
// until the remaining ones should be checked again, or 0 if no check is needed.
func (t *tombstones) expire(ctx context.Context) (recheck time.Duration, err error) {
	t.mu.Lock()
	candidates := maps.Clone(t.gone) // objects deleted after this point need a new lookup of the CRD
	t.mu.Unlock()
	if len(candidates) == 0 {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	grace, err := t.definitions.RemainingGrace(ctx, t.definition)
	if err != nil {
		return pollInterval, err
	}
	defer t.notify()
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, obj := range candidates {
		if t.gone[key] == obj && !MayBeRestored(obj.GetCreationTimestamp().Time, grace, time.Now()) {
			delete(t.gone, key)
			delete(t.known, key)
			t.revision.Add(1)
		}
	}
	return grace, nil
}
