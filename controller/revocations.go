// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

const (
	// revocationGrace is how long the cause of a revocation must last. It is also how long a confirmation is valid.
	revocationGrace = 2 * time.Second
	// confirmationPause is the shortest time between two attempts to confirm, which cost a request for each kind.
	confirmationPause = time.Second
	// maxConfirmedNamespaces is how many namespaces a confirmation lists one by one, instead of the whole cluster.
	maxConfirmedNamespaces = 20
)

// revocations holds back the writes that take a working IP from a Service (status.Write.Provisional), until the cause
// has lasted for revocationGrace and the API server has confirmed the cache. One plan is not enough to go by, for two
// reasons:
//
//   - kubectl applies a file one object at a time, and the controller plans in between.
//   - After etcd is restored, each kind is listed again on its own. The cache may have the Services of the backup, but
//     not yet their pool.
//
// Meanwhile the Service is not written at all, so it stays announced, and no other Service gets its IP. The zero value
// is ready to use.
type revocations struct {
	// since is when each revocation of the latest plan began to wait.
	since map[serviceID]time.Time
	// pools are those of the latest plan.
	pools []*v1beta1.IPAddressPool
	// The latest confirmation began at confirmedFrom, and is valid until confirmedUntil.
	confirmedFrom, confirmedUntil time.Time
	// pausedUntil is when the next attempt to confirm may begin.
	pausedUntil time.Time
}

// hold splits the writes of a plan into those that may be sent now, and the Services whose writes must wait.
//
// An edit of any pool restarts the wait, because more may follow. For example, kubectl delete --all would otherwise
// move Services to the pools that it deletes last.
func (r *revocations) hold(
	writes []status.Write, pools []*v1beta1.IPAddressPool, now time.Time,
) (ready []status.Write, held sets.Set[model.ServiceKey]) {
	before := r.since
	if !slices.EqualFunc(pools, r.pools, sameSpec) {
		before = nil
	}
	r.pools = pools
	r.since = map[serviceID]time.Time{}
	held = sets.New[model.ServiceKey]()
	ready = make([]status.Write, 0, len(writes))
	for _, w := range writes {
		if w.Provisional {
			id := idOf(w.Object)
			since, waiting := before[id]
			if !waiting {
				since = now
			}
			r.since[id] = since
			if !r.isConfirmed(since, now) {
				held.Insert(snapshot.NameOf(w.Object))
				continue
			}
		}
		ready = append(ready, w)
	}
	return ready, held
}

func sameSpec(a, b *v1beta1.IPAddressPool) bool {
	return a.Name == b.Name && a.UID == b.UID && a.Generation == b.Generation
}

// losing returns the Services that the latest plan takes a working IP from, whether or not that is confirmed.
func (r *revocations) losing() sets.Set[model.ServiceKey] {
	keys := sets.New[model.ServiceKey]()
	for id := range r.since {
		keys.Insert(id.key)
	}
	return keys
}

// isConfirmed reports whether a revocation that has waited since the given time may take effect.
func (r *revocations) isConfirmed(since, now time.Time) bool {
	return !r.confirmedFrom.Before(since.Add(revocationGrace)) && now.Before(r.confirmedUntil)
}

// nextDue returns when the first of the held revocations can be confirmed, or the zero time if none is held.
func (r *revocations) nextDue(now time.Time) (due time.Time) {
	for _, since := range r.since { // in any order
		if !r.isConfirmed(since, now) {
			due = pace.Earlier(due, since.Add(revocationGrace))
		}
	}
	if !due.IsZero() && due.Before(r.pausedUntil) {
		return r.pausedUntil
	}
	return due
}

// confirm calls catchUp if a revocation has waited long enough. The next plan must be made from the cache as catchUp
// leaves it. The revocations that are still in that plan then take effect. After an error, they stay held.
func (r *revocations) confirm(now func() time.Time, catchUp func() error) error {
	started := now()
	if due := r.nextDue(started); due.IsZero() || started.Before(due) {
		return nil
	}
	err := catchUp()
	r.pausedUntil = now().Add(confirmationPause)
	if err != nil {
		return err
	}
	r.confirmedFrom = started
	r.confirmedUntil = now().Add(revocationGrace)
	return nil
}

// kindsToConfirm returns the argument of CatchUp for the revocations from the losing Services. If it can, it limits the
// Services to the namespaces that use the IPs at stake, so that a tenant cannot make the controller list all of them.
func kindsToConfirm(planned []model.Service, losing sets.Set[model.ServiceKey]) []client.Object {
	atStake := sets.New[netip.Addr]()
	for i := range planned {
		if losing.Has(planned[i].Key) {
			atStake.Insert(planned[i].Assigned...)
		}
	}
	namespaces := sets.New[string]()
	for i := range planned {
		if atStake.HasAny(planned[i].Assigned...) {
			namespaces.Insert(planned[i].Key.Namespace)
		}
	}
	if len(namespaces) > maxConfirmedNamespaces {
		return allocationKinds()
	}
	kinds := allocationConfigKinds()
	for _, name := range sets.List(namespaces) {
		kinds = append(kinds, &corev1.Service{Namespace: name})
	}
	return kinds
}
