// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// guard protects the addresses of Services while pools are missing that may come
// back, or while more pools are about to go. A plan made at such a moment would
// move Services from missing pools to pools that go next.
//
//	a Service has an address of a pool that does not exist, and other pools exist
//	  kube.Definitions returns an error    nothing is changed
//	  the pool may come back               it counts as frozen, unless it was seen since its definition was installed
//	  a pool has gone within grace         it counts as frozen
//	  otherwise                            a user deleted the pool
type guard struct {
	definitions definitions
	// created are the times of the pools that exist, and of those that Services still have addresses of.
	created map[string]time.Time

	// What the check before this one saw, and until when more pools may follow.
	exist, missing map[string]bool
	until          time.Time
}

// definitions tells why objects are missing (kube.Definitions).
type definitions interface {
	Missing(ctx context.Context, definition string) (time.Duration, error)
}

// grace is how long after a pool has gone others may follow it: kubectl delete
// --all makes one request after the other.
const grace = 2 * time.Second

const poolDefinition = "ipaddresspools." + api.GroupMetalLB

// check returns the pools to treat as frozen and when to look again, or an
// error if nothing may be changed.
func (g *guard) check(ctx context.Context, objs snapshot.Objects, now time.Time) (frozen []string, again time.Duration, err error) {
	exist, created := map[string]bool{}, map[string]time.Time{}
	for _, p := range objs.Pools {
		exist[p.Name], created[p.Name] = true, p.CreationTimestamp.Time
	}
	missing := missingPools(objs.Services, exist)
	for name := range missing {
		created[name] = g.created[name]
	}
	g.created = created
	// A leader that has just begun has not seen them go.
	if lacks(exist, g.exist) || lacks(g.missing, missing) {
		g.until = now.Add(grace)
	}
	g.exist, g.missing = exist, missing
	if len(missing) == 0 {
		return nil, 0, nil
	}
	names := slices.Sorted(maps.Keys(missing))
	back, err := g.definitions.Missing(ctx, poolDefinition)
	if err != nil {
		return nil, 0, fmt.Errorf("look whether the pools %v were deleted: %w", names, err)
	}
	frozen = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !kube.MayComeBack(created[name], back, now) })
	switch left := g.until.Sub(now); {
	case left > 0 && len(frozen) < len(names):
		return names, left, nil
	case len(frozen) > 0:
		return frozen, back, nil
	}
	return nil, 0, nil
}

// lacks reports whether some of these names are not there.
func lacks(there, names map[string]bool) bool {
	for name := range names {
		if !there[name] {
			return true
		}
	}
	return false
}

// missingPools returns the pools that Services have addresses of but that do
// not exist. Without any pool nothing is taken away anyhow. Users can write
// any names into the annotation, so only two count, and only if there is an address.
func missingPools(services []*corev1.Service, exist map[string]bool) map[string]bool {
	out := map[string]bool{}
	for _, s := range services {
		if len(exist) == 0 || len(s.Status.LoadBalancer.Ingress) == 0 {
			continue
		}
		pools := snapshot.AllocatedPools(s)
		for _, p := range pools[:min(len(pools), 2)] {
			if !exist[p] {
				out[p] = true
			}
		}
	}
	return out
}
