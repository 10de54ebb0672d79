// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// Every IP that a Service gives up is remembered for it, whatever the cause. Other Services get such an IP last
// (claims.go), and its former user gets it first. A Service never gives up a working IP for a former one.

// thisPlan is when the IPs that a plan clears become free: later than those of any memo.
func thisPlan() time.Time { return time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC) }

// formerIPs are the IPs that a Service has given up, and that a pool could assign again.
type formerIPs struct {
	ips   []netip.Addr // in the order of preference
	freed time.Time    // when it gave up the last of them
}

// remember records the former IPs of a Service.
func (p *planner) remember(r model.Remembered) {
	ns := p.namespaceOf(r.Key.Namespace)
	ns.remembered = append(ns.remembered, r)
	former := p.former[r.Key]
	for _, ip := range r.Addresses {
		if p.pools.allocatable(ip) {
			former.ips = append(former.ips, ip)
			p.ledger.formerUsers[ip] = append(p.ledger.formerUsers[ip], r.Key)
			p.ledger.claim(ip, r.Freed)
		}
	}
	if r.Freed.After(former.freed) {
		former.freed = r.Freed
	}
	p.former[r.Key] = former
}

// rememberCleared remembers the IPs that the first pass has taken away. The caller's memos include them only from the
// next plan on, by which time a newcomer or a reservation could have them.
func (p *planner) rememberCleared() {
	for i := range p.services {
		svc := &p.services[i]
		if len(svc.cleared) == 0 || !isRemembered(svc.spec) {
			continue
		}
		memo := model.Remembered{Key: svc.spec.Key, Freed: thisPlan()}
		for _, c := range svc.cleared {
			memo.Addresses = append(memo.Addresses, c.Address)
		}
		p.remember(memo)
	}
}

// isRemembered reports whether the IPs that a Service loses are remembered for it. They are not if it is being deleted,
// or if another controller may have written them.
func isRemembered(svc *model.Service) bool { return !svc.Foreign && !svc.Deleting }

// GivenUp returns the cleared IPs of a Service that the caller should remember, and pass to later plans.
func (r *Result) GivenUp(svc *model.Service) []Cleared {
	if !isRemembered(svc) {
		return nil
	}
	return r.DecisionOf(svc.Key).Cleared
}

// isFormerIP reports whether svc has given up ip.
func (p *planner) isFormerIP(svc *service, ip netip.Addr) bool {
	return slices.Contains(p.former[svc.spec.Key].ips, ip)
}

// returnFormerIPs lets the Services that can get a former IP back choose before all others. Among them, the one
// that has given up an IP most recently goes first.
//
// For example, an older Service requests the IP of web, and waits for it. A mistyped range takes the IP from web. When
// the range is corrected, web gets it back.
func (p *planner) returnFormerIPs() {
	var returning []*service
	for i := range p.services {
		if svc := &p.services[i]; len(p.former[svc.spec.Key].ips) > 0 && svc.needsIP() {
			returning = append(returning, svc)
		}
	}
	slices.SortStableFunc(returning, func(a, b *service) int {
		return p.former[b.spec.Key].freed.Compare(p.former[a.spec.Key].freed)
	})
	for _, svc := range returning {
		first, second := p.findBest(svc, svc.missing())
		returns := p.isFormerIP(svc, first.ip) || p.isFormerIP(svc, second.ip)
		if returns && !p.isClaimedByOther(svc, first.ip) && !p.isClaimedByOther(svc, second.ip) {
			p.choose(svc)
		}
	}
}

// isClaimedByOther reports whether another Service may come back for ip, and svc has no such claim. A dual-stack
// Service that returns to one IP must not jump the queue for such an IP in the other family.
func (p *planner) isClaimedByOther(svc *service, ip netip.Addr) bool {
	if !ip.IsValid() || p.isFormerIP(svc, ip) {
		return false
	}
	_, claimed := p.ledger.claimedSince[ip]
	return claimed || p.ledger.omitted.claimed.has(ip)
}
