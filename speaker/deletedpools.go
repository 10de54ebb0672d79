// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// deletedPools remembers each deleted pool until the controller has revoked its IPs. Until then, an advertisement with
// ipAddressPoolSelectors needs the pool's labels to keep announcing them. The zero value is ready to use.
type deletedPools struct {
	existing, deleted []*v1beta1.IPAddressPool
}

// update takes the current pools and Services, and returns the deleted pools that are still in use.
func (d *deletedPools) update(
	pools []*v1beta1.IPAddressPool, services snapshot.Table[*corev1.Service],
) []*v1beta1.IPAddressPool {
	if len(d.deleted) == 0 && slices.Equal(pools, d.existing) {
		return nil
	}
	exists := make(map[string]bool, len(pools))
	for _, pool := range pools {
		exists[pool.Name] = true
	}
	d.deleted = slices.DeleteFunc(slices.Concat(d.deleted, d.existing), func(pool *v1beta1.IPAddressPool) bool {
		return exists[pool.Name] || !isInUse(pool, services)
	})
	d.existing = pools
	return d.deleted
}

// isInUse reports whether a Service has an IP from a pool.
func isInUse(pool *v1beta1.IPAddressPool, services snapshot.Table[*corev1.Service]) bool {
	for svc := range services.Values() {
		if slices.Contains(snapshot.AllocatedPools(svc), pool.Name) {
			return true
		}
	}
	return false
}
