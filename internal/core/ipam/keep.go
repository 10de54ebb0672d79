// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// headless is why a headless Service has no LoadBalancer IP.
const headless = "the Service has no ClusterIP"

// precedence decides which of two Services keeps an IP that both have in their status but cannot share. The lower value
// wins, and the older Service wins a tie.
//
// The Service that caused the conflict loses, regardless of its age. For example, a and b share an IP, and the owner of
// a adds a port that b already uses. Service a now counts as edited and loses the IP, even if it is older. Otherwise
// one tenant could evict another by editing their own Service. If b is edited too while a is waiting to lose the IP,
// the conflict is still the fault of a.
type precedence int

const (
	unedited        precedence = iota
	superseded                 // Herald has since assigned one of its IPs to another Service
	uneditedForeign            // another controller may have written its IPs
	edited                     // its model.SharingProperties differ from the recorded ones
	editedFirst                // and it is already Losing an IP
	editedForeign
)

func (svc *service) precedence() precedence {
	switch {
	case svc.edited && svc.spec.Foreign:
		return editedForeign
	case svc.edited && svc.spec.Losing:
		return editedFirst
	case svc.edited:
		return edited
	case svc.spec.Foreign:
		return uneditedForeign
	case svc.superseded:
		return superseded
	}
	return unedited
}

// keepAll is the first pass: it decides which of their assigned IPs the Services keep.
func (p *planner) keepAll() {
	p.compareRecords()
	for turn := unedited; turn <= editedForeign; turn++ {
		for i := range p.services {
			if svc := &p.services[i]; !svc.untouched && svc.precedence() == turn {
				p.keep(svc)
			}
		}
	}
	// Untouched Services, whose IPs the plan leaves as they are (another load balancer's, for example), come last, so
	// that no Service loses an IP to them.
	for i := range p.services {
		if svc := &p.services[i]; svc.untouched {
			for _, ip := range svc.spec.Assigned {
				p.ledger.take(svc, resource{ip: ip}, nil)
			}
		}
	}
	for i := range p.services {
		svc := &p.services[i]
		for j := range svc.cleared {
			svc.cleared[j].Urgent = p.intercepts(svc, svc.cleared[j].Address)
		}
	}
}

// intercepts reports whether svc, which loses ip, receives traffic on it that is meant for the IP's rightful user.
func (p *planner) intercepts(svc *service, ip netip.Addr) bool {
	if s := p.ledger.slots[ip]; s != nil && s.usesPortOf(svc) {
		return true
	}
	pl := cmp.Or(p.pools.poolOf(ip), p.pools.frozenPoolOf(ip))
	if pl == nil {
		return false
	}
	if o := pl.occupant(ip); o != nil {
		return svc.yieldsTo(o, ip)
	}
	return pl.whyNodeNeedsPort(svc, ip) != ""
}

// compareRecords finds the Services whose status has an IP that Herald has since assigned to another Service, and marks
// them as superseded or, if they are untouched and another controller wrote the IP, as intruders. It compares the times
// at which Herald recorded each assignment.
func (p *planner) compareRecords() {
	latest := make(map[netip.Addr]time.Time, len(p.services)) // when Herald last assigned each IP
	for i := range p.services {
		spec := p.services[i].spec
		if spec.Foreign {
			continue
		}
		for _, ip := range spec.Assigned {
			at := spec.RecordOf(ip).Since
			if !at.Before(latest[ip]) {
				latest[ip] = at
			}
		}
	}
	for i := range p.services {
		svc := &p.services[i]
		for _, ip := range svc.spec.Assigned {
			at, recorded := latest[ip]
			switch {
			case svc.spec.Foreign && svc.untouched && recorded:
				svc.intruder = true
			case !svc.spec.Foreign && svc.spec.RecordOf(ip).Since.Before(at):
				svc.superseded = true
			}
		}
	}
}

// keep lets svc keep each assigned IP that the configuration allows, and clears the others.
func (p *planner) keep(svc *service) {
	for i, ip := range svc.spec.Assigned {
		if slices.Contains(svc.spec.Assigned[:i], ip) {
			continue // listed twice
		}
		from, why := p.poolOfAssigned(svc, i)
		displaced := why != "" || svc.leftRequestedPool(from)
		if why == "" {
			why = svc.whyUndesired(ip, from)
		}
		if s := p.ledger.slots[ip]; why == "" && s != nil {
			why = s.whyEvicted(svc)
			displaced = true
		}
		if why != "" {
			svc.cleared = append(svc.cleared, Cleared{Address: ip, Why: truncate(why), Displaced: displaced})
			continue
		}
		p.give(svc, allocation{resource: resource{ip: ip}, pool: from})
	}
}

// leftRequestedPool reports whether an IP that svc got from its requested pool now belongs to a different pool, for
// example because an administrator moved the range. The loss of that IP is then due to the pools and not to the
// Service, so the Service counts as displaced.
func (svc *service) leftRequestedPool(now *pool) bool {
	requested := svc.request.pool
	return requested != nil && requested != now && slices.Contains(svc.spec.AssignedPools, requested.Name)
}

// whyEvicted explains why svc loses an IP that Services with higher precedence have already kept. It returns "" if svc
// can keep sharing it.
//
// An edited Service must pass the checks of Pods and advertisements again. An unedited one only needs the same sharing
// key and distinct ports, so Services that shared an IP under MetalLB keep it after a migration.
func (s *slot) whyEvicted(svc *service) string {
	c := s.keyOrPortConflict(svc)
	if !c.exists() && svc.edited {
		c = s.conflict(svc, staying)
	}
	switch {
	case !c.exists():
		return ""
	case c.with.age < svc.age:
		return fmt.Sprintf("the older Service %s, which also uses it, %s", c.with.spec.Key, c.why)
	case (svc.spec.Foreign || svc.superseded) && !svc.edited:
		return fmt.Sprintf("Herald has assigned it to Service %s, which %s", c.with.spec.Key, c.why)
	}
	return fmt.Sprintf("the Service's sharing settings have changed, and Service %s, which also uses it, %s",
		c.with.spec.Key, c.why)
}

// poolOfAssigned returns the pool of svc.spec.Assigned[i]. If no pool lets svc keep that IP, why is the explanation.
//
// A frozen pool, such as an invalid one, allocates nothing, but lets Services keep their IPs. Its ranges may be
// unknown, in which case only the ip-allocated-from-pool annotation links the IP to it. Tenants can forge that
// annotation, so it is consulted only if no valid pool lets svc keep the IP.
func (p *planner) poolOfAssigned(svc *service, i int) (_ *pool, why string) {
	ip := svc.spec.Assigned[i]
	if valid := p.pools.poolOf(ip); valid != nil {
		why = valid.whyRevoked(svc, ip)
		if why != "" || valid == svc.request.pool || valid.stillAdmits(svc) {
			return valid, why
		}
		// A valid pool contains the IP but does not admit the Service. The Service still keeps the IP if its own pool
		// is only being recreated. For example, an edit of pool a is rejected because it overlaps pool b. Deleting b
		// makes that edit valid, so a takes over the range, and b is invalid when it is created again.
		own := p.annotatedFrozenPool(svc, i)
		if own != nil && (own.Missing || own.Contains(ip)) && own.stillAdmits(svc) {
			return own, ""
		}
		return valid, valid.whyNotAdmitted(svc.ns)
	}
	containing := p.pools.frozenPoolOf(ip)
	if containing != nil {
		why = containing.whyNodeNeedsPort(svc, ip)
	}
	if frozen := cmp.Or(p.annotatedFrozenPool(svc, i), containing); frozen != nil {
		return frozen, why
	}
	return nil, "no pool contains it"
}

// annotatedFrozenPool returns the frozen pool that the ip-allocated-from-pool annotation names for
// svc.spec.Assigned[i], or nil. If there are several, it prefers one that contains the IP.
func (p *planner) annotatedFrozenPool(svc *service, i int) *pool {
	if svc.spec.RecordOf(svc.spec.Assigned[i]).Host != "" {
		// For a node's own IP, a forged annotation would bypass the check of the node's ports.
		return nil
	}
	names := svc.spec.AssignedPools
	if len(names) == len(svc.spec.Assigned) { // one name for each IP; otherwise any name may be meant
		names = names[i : i+1]
	}
	var first *pool
	for _, name := range names {
		pl := p.pools.byName[name]
		if pl == nil || !pl.frozen() {
			continue
		}
		if pl.Contains(svc.spec.Assigned[i]) {
			return pl
		}
		if first == nil {
			first = pl
		}
	}
	return first
}

// whyUndesired explains why the Service's own spec rules out an assigned IP. It returns "" if it does not. A refused
// request, such as one for an unknown pool, rules out nothing.
func (svc *service) whyUndesired(ip netip.Addr, from *pool) string {
	f := model.FamilyOf(ip)
	switch {
	case len(svc.families) == 0:
		return headless
	case !slices.Contains(svc.families, f):
		return fmt.Sprintf("the Service has no %s family", f)
	case svc.has[f].valid():
		return fmt.Sprintf("the Service already has the %s address %s", f, svc.has[f].ip)
	case svc.request.refused():
		return ""
	case svc.requestsIP(f) && svc.request.ips[f] != ip:
		return fmt.Sprintf("the Service requests %s", svc.request.ips[f])
	case svc.request.pool != nil && svc.request.pool != from:
		return fmt.Sprintf("the Service requests pool %q", svc.request.pool.Name)
	}
	return ""
}
