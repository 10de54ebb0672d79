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

// mostOfMachine is how many addresses one machine may keep from the pools. If it has more, it
// probably answers for every address, as a router with proxy ARP does, and other addresses
// would be no better: the Services keep theirs, and say what is wrong.
const mostOfMachine = 4

// mostOfPool bounds what a pool sets aside, so that nobody can use it up by pretending to be
// many machines.
const mostOfPool = 16

// conflicts records in the status of the pools which of their addresses other machines use,
// as the speakers report it. The loop for addresses reads it there, and so does the next
// leader. They are given out again after the time that setAside says. It also returns how
// long it is until the first of them is.
func conflicts(objs snapshot.Objects, pools []model.Pool, setAside time.Duration, now time.Time) (writes []status.Write, again time.Duration) {
	// If a node answers for a Service, that is the machine that another node has found: their speakers do not understand each
	// other, as in some upgrades.
	answered := map[model.ServiceKey]bool{}
	for _, s := range objs.L2Statuses {
		if len(s.Status.Interfaces) > 0 && len(s.Status.Conflicts) == 0 {
			answered[model.ServiceKey{Namespace: s.Status.ServiceNamespace, Name: s.Status.ServiceName}] = true
		}
	}
	reported := map[string]string{} // address -> machine
	for _, s := range objs.L2Statuses {
		if setAside <= 0 || answered[model.ServiceKey{Namespace: s.Status.ServiceNamespace, Name: s.Status.ServiceName}] {
			continue
		}
		for _, c := range s.Status.Conflicts {
			reported[c.Address] = max(reported[c.Address], c.MAC)
		}
	}
	over := func(c v1beta1.AddressConflict) bool { return c.Until == nil || !c.Until.After(now) }
	machines := map[string]int{} // how many addresses each keeps
	for _, obj := range objs.Pools {
		for _, c := range obj.Status.Conflicts {
			if !over(c) {
				machines[c.MAC]++
				delete(reported, c.Address) // known
			}
		}
	}
	until := metav1.NewTime(now.Add(setAside).Truncate(time.Second))
	for _, obj := range objs.Pools {
		i := slices.IndexFunc(pools, func(p model.Pool) bool { return p.Name == obj.Name })
		if i < 0 || obj.DeletionTimestamp != nil {
			continue
		}
		want := slices.DeleteFunc(slices.Clone(obj.Status.Conflicts), over)
		for _, address := range slices.Sorted(maps.Keys(reported)) {
			machine := reported[address]
			a, err := netip.ParseAddr(address)
			if err != nil || !pools[i].Contains(a) || machines[machine] >= mostOfMachine || len(want) >= mostOfPool {
				continue
			}
			machines[machine]++
			want = append(want, v1beta1.AddressConflict{Address: address, MAC: machine, Until: &until})
		}
		for _, c := range want {
			again = kube.Sooner(again, c.Until.Sub(now))
		}
		if w, ok := status.PoolConflicts(obj, want); ok {
			writes = append(writes, w)
		}
	}
	return writes, again
}

// partlyTaken returns the addresses that other machines have, of Services whose owners announce their other addresses.
func partlyTaken(objs snapshot.Objects) map[model.ServiceKey][]netip.Addr {
	out := map[model.ServiceKey][]netip.Addr{}
	for _, s := range objs.L2Statuses {
		key := model.ServiceKey{Namespace: s.Status.ServiceNamespace, Name: s.Status.ServiceName}
		for _, c := range s.Status.Conflicts {
			if ip, err := netip.ParseAddr(c.Address); err == nil && len(s.Status.Interfaces) > 0 {
				out[key] = append(out[key], ip)
			}
		}
	}
	return out
}
