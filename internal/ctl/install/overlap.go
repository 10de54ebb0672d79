// SPDX-License-Identifier: Apache-2.0

package install

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/chartobject"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// chartLists are the objects in the chart values.
type chartLists struct{ chartobject.Values }

// namedRange is a range with the pool that has it.
type namedRange struct {
	model.Range
	pool string
	// value is the chart value that defines the pool, or that last did. It is empty if the user created the pool.
	value string
}

// rangesOf skips invalid ranges, which assign no IPs.
func rangesOf(pool metav1.Object, addresses []string) (ranges []namedRange) {
	for _, text := range addresses {
		if ips, err := snapshot.ParseRange(text); err == nil {
			ranges = append(ranges, namedRange{Range: ips, pool: pool.GetName(), value: chartobject.CreatedFor(pool)})
		}
	}
	return ranges
}

// checkOverlap fails if a range in the values shares an IP with another one, or with a pool that the controller keeps.
func (l chartLists) checkOverlap(live *cluster.State) preflight.Result {
	var listed, kept []namedRange
	for _, pool := range l.Objects(chartobject.Pools) {
		addresses, _, _ := unstructured.NestedStringSlice(pool.Object, "spec", "addresses")
		listed = append(listed, rangesOf(pool, addresses)...)
	}
	for _, pool := range live.Pools {
		if !l.Defines(chartobject.Pools, pool.Name) && !l.Deletes(chartobject.Pools, pool, live.Pools) {
			kept = append(kept, rangesOf(pool, pool.Spec.Addresses)...)
		}
	}
	for i, a := range listed {
		for _, b := range slices.Concat(listed[i+1:], kept) {
			if a.Contains(b.From) || b.Contains(a.From) {
				return preflight.Result{
					Severity: preflight.Failure,
					Message:  fmt.Sprintf("%s of pool %q overlaps %s of pool %q", a.Range, a.pool, b.Range, b.pool),
					Fix:      l.overlapFix(a, b),
				}
			}
		}
	}
	return preflight.Pass("no overlap")
}

// overlapFix says how the pool of a, which is in the values, can replace that of b. The pool of the addresses value is
// never a if the other is in the values too, because Objects returns it after those of the list.
func (l chartLists) overlapFix(a, b namedRange) string {
	const listOnce = "List each IP once."
	switch {
	case a.value == b.value:
		return listOnce
	case b.value == "":
		return fmt.Sprintf("%s The chart does not manage pool %q: edit or delete it with kubectl.", listOnce, b.pool)
	case l.Defines(chartobject.Pools, b.pool):
		return fmt.Sprintf("%s Pool %q comes from the %s value, which an upgrade reuses.\n"+
			"To replace it, set %[3]s: [], and define an advertisement for pool %[4]q.",
			listOnce, b.pool, b.value, a.pool)
	}
	return fmt.Sprintf("%s Pool %q is kept, because the values omit %s.\n"+
		"To replace it, define an advertisement for pool %[4]q, and either list all its IPs or set %[3]s: [].",
		listOnce, b.pool, b.value, a.pool)
}
