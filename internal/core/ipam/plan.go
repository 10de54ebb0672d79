// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Plan decides the allocation of every Service in the snapshot. It never fails, it depends
// on nothing but s, and it does not modify s.
func Plan(s model.Snapshot) Result { return newPlanner(s).plan(&s) }

// plan makes both passes over the snapshot that p was made for.
func (p *planner) plan(s *model.Snapshot) Result {
	for _, memo := range s.Remembered {
		p.remember(memo)
	}
	p.rememberRestored()
	p.keepAll()
	p.rememberCleared()
	p.planReservations(s.Reservations)
	p.returnFormerIPs()
	p.restoreAll()
	for i := range p.services {
		p.choose(&p.services[i])
	}
	return p.result()
}

// planner is the state of one run of Plan.
type planner struct {
	pools        *poolIndex
	ledger       *ledger
	namespaces   map[string]*namespace
	services     []service      // oldest first
	reservations []*reservation // oldest first

	former map[model.ServiceKey]formerIPs
}

// service is a Service of the snapshot or a subrequest of one, with what the planner has decided for it so far. A
// Service that may get several IPs of one family is split into one subrequest per IP (see subrequests.go).
type service struct {
	// original is the Service as it appears in the snapshot, and spec is the version that is planned. In spec,
	// Request.Addresses also includes requestedExternal, and a subrequest sees only its own IPs.
	original *model.Service
	spec     *model.Service
	age      int // position in planner.services: lower is older
	ns       *namespace
	families []model.Family // the families in which it needs an IP, in the Service's order
	request  request
	has      [2]allocation // indexed by family
	// namedBy are the reservations without selectors that list the Service by name.
	namedBy []*reservation
	// requestedExternal are the entries of spec.externalIPs that count as a request, because they lie in a pool.
	requestedExternal []netip.Addr
	// isSubrequest means that the Service was split. Its subrequests are adjacent in planner.services.
	isSubrequest bool
	// served indicates, by family, whether any subrequest of the Service has an allocation. They all point to the same
	// array. It is nil unless the Service was split.
	served *[2]bool
	// keepOnly means that a subrequest may keep or restore an IP, but is not assigned a new one and does not need one.
	keepOnly bool

	// sharing contains the Service's current sharing key, ports, and other properties that affect sharing.
	sharing model.SharingProperties
	// edited means that sharing differs from what was recorded when the Service got its IPs.
	edited bool
	// superseded means that Herald has recorded one of the Service's IPs on another Service more recently. For example,
	// the IP moved from a to b, and then another controller wrote the old status of a back. If the two cannot share the
	// IP, b keeps it.
	superseded bool

	// untouched means that the plan leaves the Service's IPs as they are, because another load balancer manages them or
	// because there are no pools at all. A cluster without pools is more likely to be in the middle of a reinstallation
	// than to want all its IPs revoked.
	untouched bool
	// intruder marks an untouched Service to which another controller has given an IP that Herald assigned to a
	// different Service. Herald must not adopt that assignment: it would become the most recent record for the IP, and
	// a later plan would evict the rightful user.
	intruder bool
	cleared  []Cleared
}

// allocation is a resource that a Service keeps or gets. The zero value means none.
type allocation struct {
	resource
	pool  *pool // nil for an untouched Service
	added bool  // allocated in this plan, as opposed to kept
}

// newAllocation returns the allocation of an IP that a Service does not have yet.
func newAllocation(ip netip.Addr, from *pool) allocation {
	return allocation{resource: resource{ip: ip}, pool: from, added: true}
}

func newPlanner(s model.Snapshot) *planner {
	pools := indexPools(s.Pools, s.Occupied)
	pools.addAdvertisements(&s)
	p := &planner{
		pools:      pools,
		ledger:     newLedger(pools, len(s.Services)),
		namespaces: make(map[string]*namespace, len(s.Namespaces)),
		services:   make([]service, 0, len(s.Services)),
		former:     map[model.ServiceKey]formerIPs{},
	}
	p.ledger.hosts = s.Hosts()
	for _, l := range s.Listings {
		p.ledger.listed[l.IP] = true
	}
	for _, ns := range s.Namespaces {
		p.namespaces[ns.Name] = &namespace{Namespace: ns, known: true}
	}
	for _, spec := range oldestFirst(s.Services) {
		p.add(spec, &s)
	}
	for i := range p.services {
		svc := &p.services[i]
		svc.age = i
		if len(s.Reservations) > 0 {
			svc.ns.services = append(svc.ns.services, svc)
		}
	}
	return p
}

func oldestFirst(services []model.Service) []*model.Service {
	specs := make([]*model.Service, len(services))
	for i := range services {
		specs[i] = &services[i]
	}
	byAge := (*model.Service).CompareAge
	if !slices.IsSortedFunc(specs, byAge) {
		slices.SortStableFunc(specs, byAge)
	}
	return specs
}

// add appends a Service, or its subrequests, to p.services.
func (p *planner) add(spec *model.Service, s *model.Snapshot) {
	last := len(p.services)
	p.services = append(p.services, service{original: spec, spec: spec})
	svc := &p.services[last]
	p.prepare(svc, s)
	if svc.needsSplit() {
		subs := p.split(svc)
		p.services = slices.Replace(p.services, last, last+1, subs...)
	}
}

// prepare fills in what follows from the snapshot alone, before anything is allocated.
func (p *planner) prepare(svc *service, s *model.Snapshot) {
	svc.ns = p.namespaceOf(svc.spec.Key.Namespace)
	svc.families = desiredFamilies(svc.spec)
	svc.requestedExternal = p.pools.requestedExternalIPs(svc.original)
	if len(svc.requestedExternal) > 0 {
		svc.spec = withExternalIPs(svc.original, svc.requestedExternal)
	}
	svc.request = p.pools.checkRequest(svc)
	if !svc.request.refused() && len(s.Pools) > 0 {
		svc.request.refusal = p.pools.awaitedRestore(svc)
	}
	svc.untouched = len(s.Pools) == 0 || svc.spec.Contested || p.servedByOtherLB(svc)
	if svc.untouched {
		for _, ip := range svc.spec.Assigned {
			svc.has[model.FamilyOf(ip)].ip = ip
		}
	}
	svc.sharing = s.SharingProperties(svc.spec)
	svc.edited = svc.spec.SharingProperties.ChangedTo(svc.sharing)
}

// servedByOtherLB reports whether the IPs of svc belong to another load balancer. That is the case if they lie outside
// all pools, no annotation shows that Herald allocated them, svc requests nothing from Herald, and no pool could serve
// it.
func (p *planner) servedByOtherLB(svc *service) bool {
	spec := svc.original // spec.externalIPs may be meant for the other load balancer
	if len(spec.Assigned) == 0 || len(spec.AssignedPools) > 0 {
		return false
	}
	requestsIPs := len(spec.Request.Addresses) > 0 || spec.Request.Invalid != ""
	if spec.Request.Pool != "" || (requestsIPs && !spec.Request.FromOtherLB) {
		return false
	}
	// A frozen pool may turn out to be eligible, once it is valid again.
	mayBeEligible := func(pl *pool) bool { return pl.frozen() && !pl.empty() }
	inPool := func(ip netip.Addr) bool { return p.pools.poolOf(ip) != nil }
	return len(p.candidates(svc)) == 0 &&
		!slices.ContainsFunc(p.pools.all, mayBeEligible) &&
		!slices.ContainsFunc(spec.Assigned, inPool)
}

// namespaceOf returns the named namespace. If the snapshot lacks it, the result is a placeholder with known unset.
func (p *planner) namespaceOf(name string) *namespace {
	ns := p.namespaces[name]
	if ns == nil {
		ns = &namespace{Namespace: model.Namespace{Name: name}}
		p.namespaces[name] = ns
	}
	return ns
}

// desiredFamilies returns the IP families in which the Service should have an IP.
func desiredFamilies(spec *model.Service) []model.Family {
	switch {
	case spec.Headless:
		return nil
	case spec.FamilyPolicy == model.SingleStack && len(spec.Families) > 1:
		return spec.Families[:1]
	}
	return spec.Families
}

// missing returns the desired families in which svc has no allocation yet.
func (svc *service) missing() []model.Family {
	var out []model.Family
	for _, f := range svc.families {
		if !svc.has[f].valid() {
			out = append(out, f)
		}
	}
	return out
}

// needsIP reports whether svc lacks an IP, and may get one. An untouched Service gets none: there are no pools, or
// another load balancer handles it.
func (svc *service) needsIP() bool {
	getsNothingNew := svc.request.refused() || svc.untouched || svc.spec.Deleting
	return !getsNothingNew && len(svc.missing()) > 0
}

// bothOrNothing reports whether svc requires dual stack, so that one new IP alone is of no use.
func (svc *service) bothOrNothing() bool {
	return len(svc.families) == 2 && svc.spec.FamilyPolicy == model.RequireDualStack
}
