// SPDX-License-Identifier: Apache-2.0

package install

import (
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/kube/chartobject"
)

const valuePools = "ipAddressPools"

// chartLists maps each chart value that is set to its entries, including those for addresses and dhcp. The controller
// leaves the objects of other values alone.
type chartLists map[string][]chartobject.Entry

func (l chartLists) has(value, name string) bool {
	return slices.ContainsFunc(l[value], func(e chartobject.Entry) bool { return e.Name == name })
}

// deletes reports whether the controller will delete an object of the value's kind.
func (l chartLists) deletes(value string, object metav1.Object) bool {
	_, isSet := l[value]
	return isSet && chartobject.CreatedFor(value, object) && !l.has(value, object.GetName())
}

// poolsAfter returns the pools that will exist once the controller has applied the lists.
func (l chartLists) poolsAfter(live *ctl.Cluster) ([]*v1beta1.IPAddressPool, error) {
	isDeleted := func(pool *v1beta1.IPAddressPool) bool { return l.deletes(valuePools, pool) }
	pools := slices.DeleteFunc(slices.Clone(live.Pools), isDeleted)
	for _, entry := range l[valuePools] {
		want, err := poolOf(entry)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", valuePools, entry.Name, err)
		}
		want.Namespace = live.Namespace
		i := slices.IndexFunc(pools, func(pool *v1beta1.IPAddressPool) bool { return pool.Name == entry.Name })
		switch {
		case i < 0:
			want.CreationTimestamp = live.Taken
			pools = append(pools, want)
		case !chartobject.IsCurrent(pools[i], want):
			want.CreationTimestamp = pools[i].CreationTimestamp
			want.Status = pools[i].Status // it has the DHCP leases and IPv6 prefixes
			pools[i] = want
		}
	}
	return pools, nil
}

func poolOf(entry chartobject.Entry) (*v1beta1.IPAddressPool, error) {
	encoded, err := json.Marshal(entry.Object(valuePools).Object)
	if err != nil {
		return nil, err
	}
	pool := &v1beta1.IPAddressPool{}
	return pool, json.Unmarshal(encoded, pool)
}

// unlistedRanges returns the ranges of the pools that the values neither define nor delete.
func (l chartLists) unlistedRanges(live *ctl.Cluster) (ranges []poolRange) {
	for _, pool := range live.Pools {
		if !l.has(valuePools, pool.Name) && !l.deletes(valuePools, pool) {
			more, _ := parseRanges(pool.Spec.Addresses, false) // an invalid pool assigns no IPs
			ranges = append(ranges, more...)
		}
	}
	return ranges
}

// checkDeletions warns about pools, advertisements and peers that earlier values defined, and that the new ones delete.
func (l chartLists) checkDeletions(live *ctl.Cluster) preflight.Result {
	deleted := slices.Concat(
		deletedFrom(l, valuePools, "IPAddressPool", live.Pools),
		deletedFrom(l, "l2Advertisements", "L2Advertisement", live.L2Advertisements),
		deletedFrom(l, "bgpAdvertisements", "BGPAdvertisement", live.BGPAdvertisements),
		deletedFrom(l, "bgpPeers", "BGPPeer", live.Peers),
	)
	if len(deleted) == 0 {
		return preflight.Pass("no pool, advertisement or peer is deleted")
	}
	return preflight.Result{
		Severity: preflight.Warning,
		Message:  "the new values delete " + preflight.List(deleted),
		Fix:      "To keep an object, keep its list entry, or the addresses or dhcp value that created it.",
	}
}

func deletedFrom[T metav1.Object](l chartLists, value, kind string, objects []T) (names []string) {
	for _, object := range objects {
		if l.deletes(value, object) {
			names = append(names, kind+" "+object.GetName())
		}
	}
	return names
}

// checkRenumbering fails if a Service would lose an IP that it has from a pool.
func checkRenumbering(r ctl.Renumbering) preflight.Result {
	switch {
	case len(r.Dropped) > 0:
		return preflight.Result{
			Severity: preflight.Failure,
			Message:  "no pool would keep the IPs of " + preflight.List(r.Dropped),
			Fix: "Include their ranges or DHCP pool in the values: a new list replaces the old one.\n" +
				"If you ignore this check, these Services get other IPs, or become unreachable.",
		}
	case len(r.Adopted) > 0:
		return preflight.Result{
			Severity: preflight.Warning,
			Message:  "Herald will replace the IPs that another load balancer gave " + preflight.List(r.Adopted),
			Fix:      "To keep these IPs, see: heraldctl migrate from --help",
		}
	case len(r.Kept) == 0:
		return preflight.Pass("no Service has an IP from a pool")
	}
	return preflight.Pass("unchanged for %s", preflight.List(r.Kept))
}
