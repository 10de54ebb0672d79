// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

const (
	// deletionGrace is how long after the deletion of a pool more deletions are expected: kubectl delete --all sends
	// one request after the other.
	deletionGrace = 2 * time.Second
	// poolDefinition is the name of the CRD of IPAddressPool.
	poolDefinition = "ipaddresspools." + api.GroupMetalLB
)

// guard keeps Services from being renumbered while pools are missing that may come back, or while more pools are about
// to be deleted. A plan made at such a moment would move Services from the missing pools to those that go next. Pools
// may come back after their CRD is reinstalled, because deleting a CRD deletes all of its objects.
//
// It acts when a Service has an IP from a pool that does not exist, and other pools do exist. A frozen pool assigns no
// IPs, but Services keep those that they have.
//
//	the CRD is gone or unreadable               error: nothing is changed
//	the CRD was just installed                  the pool is frozen, unless it was created after that
//	a pool was deleted within deletionGrace     the pool is frozen
//	otherwise                                   a user has deleted the pool, and its Services are renumbered
type guard struct {
	definitions definitions
	// created holds the creation times of the existing pools, and of the missing ones if the guard has seen them.
	created map[string]time.Time

	// existing are the pools that existed at the previous check.
	existing sets.Set[string]
	// missing are the pools that Services had IPs from, but that did not exist, at the previous check.
	missing sets.Set[string]
	// graceUntil is the end of deletionGrace after the latest deletion.
	graceUntil time.Time
}

// definitions inspects a CRD to determine why its objects are missing. kube.Definitions implements it.
type definitions interface {
	// RemainingGrace returns how long missing objects may still be restored, or 0 if a user has deleted them.
	RemainingGrace(ctx context.Context, definition string) (time.Duration, error)
}

// check returns the missing pools to treat as frozen, and how long it is until that may change, or 0. After an error
// nothing may be changed.
func (g *guard) check(
	ctx context.Context,
	pools []*v1beta1.IPAddressPool,
	users *poolUsers,
	now time.Time,
) (frozen []string, requeueAfter time.Duration, err error) {
	g.observe(pools, users, now)
	if len(g.missing) == 0 {
		return nil, 0, nil
	}
	missing := sets.List(g.missing)
	reinstallGrace, err := g.definitions.RemainingGrace(ctx, poolDefinition)
	if err != nil {
		return nil, 0, fmt.Errorf("check whether pools %v were deleted: %w", missing, err)
	}
	mayComeBack := slices.DeleteFunc(slices.Clone(missing), func(name string) bool {
		return !kube.MayBeRestored(g.created[name], reinstallGrace, now)
	})
	switch {
	case now.Before(g.graceUntil) && len(mayComeBack) < len(missing):
		return missing, g.graceUntil.Sub(now), nil
	case len(mayComeBack) > 0:
		return mayComeBack, reinstallGrace, nil
	}
	return nil, 0, nil
}

// observe records which pools exist and which are missing, and restarts deletionGrace if one has gone.
func (g *guard) observe(pools []*v1beta1.IPAddressPool, users *poolUsers, now time.Time) {
	existing := sets.New[string]()
	created := map[string]time.Time{}
	for _, pool := range pools {
		existing.Insert(pool.Name)
		created[pool.Name] = pool.CreationTimestamp.Time
	}
	missing := users.missing(existing)
	for name := range missing {
		created[name] = g.created[name]
	}
	poolDeleted := !existing.IsSuperset(g.existing)
	// The grace period also starts when the first pools are seen: a new leader may have missed a deletion, and
	// restored pools reappear one by one. A new missing name does not start it, because any tenant can write one
	// into an annotation.
	firstPools := len(g.existing) == 0
	if poolDeleted || firstPools {
		g.graceUntil = now.Add(deletionGrace)
	}
	g.created = created
	g.existing = existing
	g.missing = missing
}

// poolUsers counts the Services that have IPs from each pool. It ignores those of other load balancers, which have
// other pools. The zero value has seen no Services.
type poolUsers struct {
	services serviceTable
	counts   map[string]int // by the name of the pool; never 0
}

// update takes the current Services.
func (u *poolUsers) update(services serviceTable, opts snapshot.Options) {
	if u.counts == nil {
		u.counts = map[string]int{}
	}
	for c := range services.Since(u.services) {
		for _, name := range poolsOf(c.After, opts) {
			u.counts[name]++
		}
		for _, name := range poolsOf(c.Before, opts) {
			u.counts[name]--
			if u.counts[name] == 0 {
				delete(u.counts, name)
			}
		}
	}
	u.services = services
}

// missing returns the pools that Services have IPs from, but that do not exist. If no pool exists at all, it returns
// none, because the planner revokes no IPs in that case.
func (u *poolUsers) missing(existing sets.Set[string]) sets.Set[string] {
	if len(existing) == 0 {
		return sets.New[string]()
	}
	return sets.KeySet(u.counts).Difference(existing)
}

// poolsOf returns the pools that a Service has IPs from. It returns none if svc is nil, or Herald does not serve it.
//
// The pool names come from an annotation that tenants can edit. To bound the work, only about as many names are read as
// the Service has IPs.
func poolsOf(svc *corev1.Service, opts snapshot.Options) []string {
	if svc == nil || !opts.Serves(svc) || len(svc.Status.LoadBalancer.Ingress) == 0 {
		return nil
	}
	pools := snapshot.AllocatedPools(svc)
	limit := max(len(svc.Status.LoadBalancer.Ingress), 2) // a dual-stack Service may just have lost one IP
	return pools[:min(len(pools), limit)]
}
