// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// When a pool edit is undone, the Services that it displaced are planned as if they had been restored from a backup:
// they name their former IPs, and lack the ones that they got instead. Only a plan can tell whether quotas,
// reservations and sharing let a Service return. If they do not, the plan is repeated, and it keeps what it has.

// maxUndoAttempts limits those repetitions. Each one can block the return of another Service.
const maxUndoAttempts = 3

// undo is the return of one Service to the IPs that it had in one family.
type undo struct {
	service      int          // index in Snapshot.Services
	former       []netip.Addr // the lost IPs that are in a pool again, oldest first
	replacements []netip.Addr // the IPs that it releases if it gets one of those
}

// Displacements returns what to remember about a Service of the planned snapshot, so that it can get back the IPs that
// the pools no longer allow. IPs that Herald has not assigned do not count.
func (r *Result) Displacements(svc *model.Service) (out []model.Remembered) {
	if svc.Foreign || svc.Deleting {
		return nil
	}
	cleared := r.DecisionOf(svc.Key).Cleared
	for _, f := range svc.Families {
		inOtherFamily := func(ip netip.Addr) bool { return model.FamilyOf(ip) != f }
		if slices.ContainsFunc(cleared, func(c Cleared) bool { return c.ByPool && !inOtherFamily(c.Address) }) {
			had := slices.DeleteFunc(slices.Clone(svc.Assigned), inOtherFamily)
			out = append(out, model.Remembered{Key: svc.Key, Addresses: had, Displaced: true})
		}
	}
	return out
}

// findUndos returns the undos that are worth trying.
func findUndos(s *model.Snapshot) (undos []undo) {
	had := map[model.ServiceKey][]netip.Addr{}
	for _, r := range s.Remembered {
		if r.Displaced {
			had[r.Key] = append(had[r.Key], r.Addresses...)
		}
	}
	if len(had) == 0 {
		return nil
	}
	pools := indexPools(s.Pools, s.Occupied)
	for i := range s.Services {
		svc := &s.Services[i]
		for _, f := range svc.Families {
			former := slices.DeleteFunc(slices.Clone(had[svc.Key]), func(ip netip.Addr) bool {
				return model.FamilyOf(ip) != f || slices.Contains(svc.Assigned, ip) || !pools.allocatable(ip)
			})
			if len(former) == 0 {
				continue
			}
			undos = append(undos, undo{service: i, former: former, replacements: replacements(svc, f, had[svc.Key])})
		}
	}
	return undos
}

// replacements returns the IPs of a family that a Service neither requests, nor had before it was displaced.
func replacements(svc *model.Service, f model.Family, had []netip.Addr) []netip.Addr {
	wanted := slices.Concat(had, svc.Request.Addresses, svc.Request.ExternalIPs)
	return slices.DeleteFunc(appendMissing(nil, svc.Assigned...), func(ip netip.Addr) bool {
		return model.FamilyOf(ip) != f || slices.Contains(wanted, ip)
	})
}

// planWithUndos returns a plan in which a Service releases a replacement only in exchange for a former IP.
func planWithUndos(s model.Snapshot, undos []undo) Result {
	for range maxUndoAttempts {
		r := allocate(withUndos(s, undos))
		complete := true
		for i := range undos {
			u := &undos[i]
			if !u.reportExchange(r.DecisionOf(s.Services[u.service].Key)) {
				u.replacements = nil
				complete = false
			}
		}
		if complete {
			return r
		}
	}
	for i := range undos {
		undos[i].replacements = nil
	}
	return allocate(withUndos(s, undos))
}

// withUndos returns a copy of s in which Services ask for their former IPs, and have released the replacements.
func withUndos(s model.Snapshot, undos []undo) model.Snapshot {
	returning := map[netip.Addr]bool{}
	for _, u := range undos {
		for _, ip := range u.former {
			returning[ip] = true
		}
	}
	isReturning := func(ip netip.Addr) bool { return returning[ip] }
	s.Services = slices.Clone(s.Services)
	for i := range s.Services { // any user can claim to have had these IPs before a backup
		svc := &s.Services[i]
		svc.RestoredIPs = slices.DeleteFunc(slices.Clone(svc.RestoredIPs), isReturning)
	}
	for _, u := range undos {
		svc := &s.Services[u.service]
		svc.RestoredIPs = slices.Concat(u.former, svc.RestoredIPs)
		svc.Assigned = slices.DeleteFunc(slices.Clone(svc.Assigned), u.releases)
	}
	return s
}

func (u undo) releases(ip netip.Addr) bool { return slices.Contains(u.replacements, ip) }

// reportExchange adds the replacements to d.Cleared. It returns false if the Service has released them in vain.
func (u undo) reportExchange(d *Decision) bool {
	if len(u.replacements) == 0 {
		return true
	}
	i := slices.IndexFunc(d.Added, func(ip netip.Addr) bool { return slices.Contains(u.former, ip) })
	if i < 0 || slices.ContainsFunc(d.Added, u.releases) {
		return false
	}
	why := fmt.Sprintf("the Service gets %s back", d.Added[i])
	for _, ip := range u.replacements {
		d.Cleared = append(d.Cleared, Cleared{Address: ip, Why: why, Exchanged: true})
	}
	return true
}
