// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

const (
	// maxConflictsPerMAC is how many IPs one foreign host can keep out of the pools. A host with more probably answers
	// for every IP, as a router with proxy ARP does. Other IPs would be no better, so the Services keep theirs and
	// report the conflict.
	maxConflictsPerMAC = 4
	// maxConflictsPerPool bounds the IPs that a pool quarantines, so that nobody can exhaust it by faking many MACs.
	maxConflictsPerPool = 16
)

// planConflicts quarantines the IPs that speakers have found in use by a foreign host. It returns the writes that
// record them in the status of their pools, where the allocation and later leaders read them. An IP is assigned
// again after the time quarantine; if that is 0, no new conflicts are recorded.
//
// expiry is how long it is until the first quarantine ends, or 0 if there is none.
func planConflicts(
	objs snapshot.Objects,
	pools []model.Pool,
	quarantine time.Duration,
	now time.Time,
) (writes []status.Write, expiry time.Duration) {
	p := conflictPlanner{
		now:    now,
		until:  metav1.NewTime(now.Add(quarantine).Truncate(time.Second)),
		perMAC: map[string]int{},
	}
	if quarantine > 0 {
		p.unrecorded = reportedConflicts(objs.L2Statuses)
	}
	for _, obj := range objs.Pools {
		for _, c := range p.active(obj) {
			p.perMAC[c.MAC]++
			delete(p.unrecorded, c.Address)
		}
	}
	for _, obj := range objs.Pools {
		i := slices.IndexFunc(pools, func(pool model.Pool) bool { return pool.Name == obj.Name })
		if i < 0 || obj.DeletionTimestamp != nil {
			continue
		}
		desired := p.addUnrecorded(p.active(obj), &pools[i])
		for _, c := range desired {
			expiry = kube.Sooner(expiry, c.Until.Sub(now))
		}
		if write, needed := status.PoolConflicts(obj, desired); needed {
			writes = append(writes, write)
		}
	}
	return writes, expiry
}

// conflictPlanner holds the state of one call of planConflicts.
type conflictPlanner struct {
	now time.Time
	// until is when a quarantine that begins now ends.
	until metav1.Time
	// unrecorded maps the reported IPs that no pool has in quarantine yet to the MACs that use them.
	unrecorded map[string]string
	// perMAC counts the quarantined IPs of each foreign host, over all pools.
	perMAC map[string]int
}

// active returns a copy of the conflicts in a pool's status whose quarantine has not ended.
func (p *conflictPlanner) active(pool *v1beta1.IPAddressPool) []v1beta1.AddressConflict {
	return slices.DeleteFunc(slices.Clone(pool.Status.Conflicts), func(c v1beta1.AddressConflict) bool {
		return c.Until == nil || !c.Until.After(p.now)
	})
}

// addUnrecorded appends the unrecorded conflicts that are in a pool to its list, as far as the limits allow.
func (p *conflictPlanner) addUnrecorded(list []v1beta1.AddressConflict, pool *model.Pool) []v1beta1.AddressConflict {
	for _, address := range slices.Sorted(maps.Keys(p.unrecorded)) {
		ip, err := netip.ParseAddr(address)
		if err != nil || !pool.Contains(ip) {
			continue
		}
		mac := p.unrecorded[address]
		if p.perMAC[mac] >= maxConflictsPerMAC || len(list) >= maxConflictsPerPool {
			continue
		}
		p.perMAC[mac]++
		list = append(list, v1beta1.AddressConflict{Address: address, MAC: mac, Until: &p.until})
	}
	return list
}

// reportedConflicts maps each IP that a speaker has found in use by a foreign host to the MAC of that host.
//
// It ignores the conflicts of a Service for which another node answers without a conflict. That node is then the host
// that was found: the two speakers do not understand each other, as during some upgrades.
func reportedConflicts(statuses []*v1beta1.ServiceL2Status) map[string]string {
	answered := map[model.ServiceKey]bool{}
	for _, s := range statuses {
		if len(s.Status.Interfaces) > 0 && len(s.Status.Conflicts) == 0 {
			answered[reportedService(s)] = true
		}
	}
	macs := map[string]string{}
	for _, s := range statuses {
		if answered[reportedService(s)] {
			continue
		}
		for _, c := range s.Status.Conflicts {
			macs[c.Address] = max(macs[c.Address], c.MAC) // the same choice in any order
		}
	}
	return macs
}

// partialConflicts returns the IPs that foreign hosts use, for the Services whose owners announce their other IPs.
func partialConflicts(statuses []*v1beta1.ServiceL2Status) map[model.ServiceKey][]netip.Addr {
	out := map[model.ServiceKey][]netip.Addr{}
	for _, s := range statuses {
		if len(s.Status.Interfaces) == 0 {
			continue // the node answers for none of the IPs
		}
		key := reportedService(s)
		for _, c := range s.Status.Conflicts {
			if ip, err := netip.ParseAddr(c.Address); err == nil {
				out[key] = append(out[key], ip)
			}
		}
	}
	return out
}
