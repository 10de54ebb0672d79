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

// poolDefinition is the name of the CRD of IPAddressPool.
const poolDefinition = "ipaddresspools." + api.GroupMetalLB

// guard keeps Services from being renumbered while pools are missing that may come back. They may do so after their CRD
// is reinstalled, because deleting a CRD deletes all of its objects.
//
// It acts when a Service has an IP from a pool that does not exist, and other pools do exist. A frozen pool assigns no
// IPs, but Services keep those that they have.
//
//	the CRD is gone or unreadable    error: nothing is changed
//	the CRD was just installed       the pool is frozen, unless it was created after that
//	otherwise                        a user has deleted the pool, and its Services are renumbered
type guard struct {
	definitions definitions
	// created holds the creation times of the existing pools, and of the missing ones if the guard has seen them.
	created map[string]time.Time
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
	missing := g.observe(pools, users)
	if len(missing) == 0 {
		return nil, 0, nil
	}
	reinstallGrace, err := g.definitions.RemainingGrace(ctx, poolDefinition)
	if err != nil {
		return nil, 0, fmt.Errorf("check whether pools %v were deleted: %w", missing, err)
	}
	mayComeBack := slices.DeleteFunc(missing, func(name string) bool {
		return !kube.MayBeRestored(g.created[name], reinstallGrace, now)
	})
	if len(mayComeBack) == 0 {
		return nil, 0, nil
	}
	return mayComeBack, reinstallGrace, nil
}

// observe records when the pools were created, and returns the names of the missing ones, sorted.
func (g *guard) observe(pools []*v1beta1.IPAddressPool, users *poolUsers) []string {
	created := map[string]time.Time{}
	for _, pool := range pools {
		created[pool.Name] = pool.CreationTimestamp.Time
	}
	missing := users.missing(sets.KeySet(created))
	for name := range missing {
		created[name] = g.created[name]
	}
	g.created = created
	return sets.List(missing)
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
