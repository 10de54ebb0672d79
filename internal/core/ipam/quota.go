// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"

	"github.com/heraldlb/herald/internal/core/model"
)

// allowance is the quota of one namespace in one family: that of a pool, or its ResourceQuota. Nil means no limit.
type allowance struct {
	limit int64
	// charged is what counts against the limit: the IPs and pending DHCP leases that the namespace's Services use, or
	// its reservations hold. A shared IP counts once.
	charged map[resource]struct{}
}

func newAllowance(limit int64) *allowance {
	return &allowance{limit: limit, charged: map[resource]struct{}{}}
}

func (a *allowance) exhausted() bool { return a != nil && int64(len(a.charged)) >= a.limit }

// allows reports whether there is room for r, or r counts already.
func (a *allowance) allows(r resource) bool {
	if !a.exhausted() {
		return true
	}
	_, charged := a.charged[r]
	return charged
}

func (a *allowance) charge(r resource) {
	if a != nil {
		a.charged[r] = struct{}{}
	}
}

// allowance returns the quota of a namespace, or nil if it has no limit. If the pool has quotas, a namespace that is
// not in the cache yet gets a limit of 0.
func (p *pool) allowance(ns *namespace, f model.Family) *allowance {
	if len(p.Quotas) == 0 {
		return nil
	}
	if p.allowances[f] == nil {
		p.allowances[f] = map[*namespace]*allowance{}
	}
	a, ok := p.allowances[f][ns]
	if !ok {
		limit := p.Limit(ns.Namespace, f)
		if !ns.known { // the limit may depend on its labels
			limit = 0
		}
		if limit != model.NoLimit {
			a = newAllowance(limit)
		}
		p.allowances[f][ns] = a
	}
	return a
}

// quotaAllows reports whether the namespace may have r: it has r already, or its quota has room.
func (p *pool) quotaAllows(ns *namespace, r resource) bool {
	return p.allowance(ns, r.family()).allows(r)
}

// quotaExhausted reports whether the namespace's quota has no room for another IP of the family.
func (p *pool) quotaExhausted(ns *namespace, f model.Family) bool {
	return p.allowance(ns, f).exhausted()
}

// chargeQuota counts r against the namespace's quota in the pool, and against its ResourceQuota. The pool may be nil.
func (p *pool) chargeQuota(ns *namespace, r resource) {
	if p == nil {
		return
	}
	p.allowance(ns, r.family()).charge(r)
	ns.resourceQuota[r.family()].charge(r)
}

// whyOverQuota returns the message for a namespace whose quota is exhausted.
func (p *pool) whyOverQuota(ns *namespace, f model.Family) string {
	if !ns.known {
		return fmt.Sprintf("pool %q has quotas, and namespace %s is not known yet", p.Name, ns.Name)
	}
	a := p.allowance(ns, f)
	return fmt.Sprintf("pool %q has a quota of %d for the %s addresses of namespace %s, which holds %d",
		p.Name, a.limit, f, ns.Name, len(a.charged))
}
