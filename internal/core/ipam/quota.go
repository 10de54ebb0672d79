// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
)

// allowance is what one namespace may hold of one pool and family, and what it
// holds: used by its Services, reserved for them, or both.
type allowance struct {
	limit int64
	has   map[netip.Addr]struct{}
}

func (a *allowance) spent() bool { return int64(len(a.has)) >= a.limit }

// allowance returns the allowance of a namespace, nil if it has no limit.
func (p *pool) allowance(ns *namespace, f model.Family) *allowance {
	if len(p.Quotas) == 0 {
		return nil
	}
	if p.allowances[f] == nil {
		p.allowances[f] = map[*namespace]*allowance{}
	}
	a, ok := p.allowances[f][ns]
	if !ok {
		n := p.Limit(ns.Namespace, f)
		if !ns.known { // its labels may matter
			n = 0
		}
		if n != model.NoLimit {
			a = &allowance{limit: n, has: map[netip.Addr]struct{}{}}
		}
		p.allowances[f][ns] = a
	}
	return a
}

// allows reports whether the namespace may hold the address of the pool: it
// does already, or its quota has room.
func (p *pool) allows(ns *namespace, a netip.Addr) bool {
	q := p.allowance(ns, model.FamilyOf(a))
	if q == nil {
		return true
	}
	_, has := q.has[a]
	return has || !q.spent()
}

// spent reports whether the quota of the namespace has no room for another
// address.
func (p *pool) spent(ns *namespace, f model.Family) bool {
	q := p.allowance(ns, f)
	return q != nil && q.spent()
}

// charge notes that the namespace holds an address of the pool.
func (p *pool) charge(ns *namespace, a netip.Addr) {
	if p == nil {
		return
	}
	if q := p.allowance(ns, model.FamilyOf(a)); q != nil {
		q.has[a] = struct{}{}
	}
}

// overQuota says that the namespace has used up its quota.
func (p *pool) overQuota(ns *namespace, f model.Family) string {
	q := p.allowance(ns, f)
	if !ns.known {
		return fmt.Sprintf("pool %q has quotas, and namespace %s is not known yet", p.Name, ns.Name)
	}
	return fmt.Sprintf("pool %q has a quota of %d for the %s addresses of namespace %s, which holds %d", p.Name, q.limit, f, ns.Name, len(q.has))
}
