// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

const (
	// contestRevocations is how many times Herald removes another controller's IP from a Service before it backs off.
	contestRevocations = 3
	// contestPause is how long Herald then waits after each revocation. Retrying is the only way to notice that the
	// other controller is gone, as after a migration, so the Service may be unreachable for this long.
	contestPause = 15 * time.Second
	// contestMemory is how long a contest is remembered after its last revocation, or the pause that followed it.
	contestMemory = 10 * time.Minute
)

// contests keeps Herald from fighting another controller over the IPs of a Service, because each round breaks the
// Service's connections. A new leader starts without any. The zero value is ready to use.
type contests struct {
	byID map[uint64]*contest // by model.Service.ID; only Services that have recently lost an IP
}

// contest is the recent history of one Service.
type contest struct {
	// own are the IPs that Herald has planned for the Service, and not revoked since.
	own map[netip.Addr]bool
	// revocations counts the successful writes that have removed an IP that is not in own.
	revocations int
	// pausedUntil is when Herald may revoke such an IP again.
	pausedUntil time.Time
}

func (c *contest) isForeign(ip netip.Addr) bool { return !c.own[ip] }

// mark sets Contested on the Services that have another controller's IP during a pause, and clears it on all others.
// The planner leaves the IPs of a Contested Service alone. It returns how long it is until the first of these pauses
// ends, or 0 if there is none.
func (cs *contests) mark(services []model.Service, now time.Time) (expiry time.Duration) {
	maps.DeleteFunc(cs.byID, func(_ uint64, c *contest) bool { return now.Sub(c.pausedUntil) > contestMemory })
	if len(cs.byID) == 0 {
		cs.byID = nil // a loop over a map that was once large stays slow
	}
	for i := range services {
		svc := &services[i]
		c := cs.byID[svc.ID]
		svc.Contested = c != nil && now.Before(c.pausedUntil) && slices.ContainsFunc(svc.Assigned, c.isForeign)
		if svc.Contested {
			expiry = pace.Sooner(expiry, c.pausedUntil.Sub(now))
		}
	}
	return expiry
}

// follow records the IPs that a plan assigns, and hooks into its writes to count the revocations that succeed. A
// revocation is a write that only removes IPs (Revokes), or one that replaces them. The latter has a Fallback, which
// only removes them, and is sent instead if the API server rejects the replacement.
func (cs *contests) follow(services []model.Service, plan *ipam.Result, writes []status.Write, now time.Time) {
	if len(cs.byID) == 0 && !slices.ContainsFunc(plan.Services, clearsIPs) {
		return
	}
	onRevoked := map[model.ServiceKey]func(){}
	for i := range services {
		svc := &services[i]
		d := plan.DecisionOf(svc.Key)
		if svc.Contested || (cs.byID[svc.ID] == nil && len(d.Cleared) == 0) {
			continue
		}
		c := cs.of(svc.ID, now)
		for _, ip := range d.Addresses {
			c.own[ip] = true
		}
		if len(d.Cleared) > 0 {
			onRevoked[svc.Key] = func() { c.revoked(d.Cleared, now) }
		}
	}
	for i := range writes {
		w := &writes[i]
		note := onRevoked[snapshot.NameOf(w.Object)]
		if note == nil || (!w.Revokes && w.Fallback == nil) {
			continue
		}
		w.OnSuccess(note)
		if w.Fallback != nil {
			w.Fallback.OnSuccess(note)
		}
	}
}

func clearsIPs(d ipam.Decision) bool { return len(d.Cleared) > 0 }

// of returns the contest of a Service. It creates one if there is none.
func (cs *contests) of(id uint64, now time.Time) *contest {
	if cs.byID == nil {
		cs.byID = map[uint64]*contest{}
	}
	if cs.byID[id] == nil {
		cs.byID[id] = &contest{own: map[netip.Addr]bool{}, pausedUntil: now}
	}
	return cs.byID[id]
}

// revoked notes that a write has removed IPs from the Service. Calls for different Services may overlap.
func (c *contest) revoked(cleared []ipam.Cleared, now time.Time) {
	anyForeign := false
	for _, x := range cleared {
		anyForeign = anyForeign || c.isForeign(x.Address)
		delete(c.own, x.Address)
	}
	if !anyForeign {
		return
	}
	c.revocations++
	c.pausedUntil = now
	if c.revocations >= contestRevocations {
		c.pausedUntil = now.Add(contestPause)
	}
}
