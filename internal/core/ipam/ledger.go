// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// ledger records which Services and reservations have which IPs. Each run of Plan builds a new one, and only adds to
// it.
type ledger struct {
	pools *poolIndex
	slots map[netip.Addr]*slot // the IPs in use; a pending lease has its slot in newLease
	// shared indexes the slots that have a sharing key.
	shared map[sharingKey]*sharedSlots

	reserved map[netip.Addr]*reservedIP
	// formerUsers are the Services that have given up an IP, and may come back for it.
	formerUsers map[netip.Addr][]model.ServiceKey
	// claimedSince maps the former IPs of Services to when they became free; see claims.go.
	claimedSince map[netip.Addr]time.Time
	// listed contains the IPs that Services list in spec.externalIPs without having been assigned them.
	listed map[netip.Addr]bool
	// hosts maps the IPs that belong to nodes to those nodes.
	hosts map[netip.Addr][]model.NodeName

	omitted omitted
}

// slot is an IP or a pending DHCP lease, with the Services that have it.
type slot struct {
	resource
	pool   *pool                   // nil if the plan manages none of the users; see service.untouched
	key    string                  // the sharing key of the users
	users  []*service              // in the order in which they kept or got it
	oldest *service                // the oldest of the users
	ports  map[model.Port]*service // the user of each port; nil if key is empty

	nodeIP    bool // the IP is a node's own
	local     bool // a user has externalTrafficPolicy Local
	mixedPods bool // the users do not all have the same Pods
	// mixedSelectors means that the users are not all Local with equal selectors, whatever their namespaces.
	mixedSelectors bool
	// needsSamePods means that a user does not consent to different Pods.
	needsSamePods bool
	// limitsNamespaces means that a user does not share with all namespaces.
	limitsNamespaces bool
}

func compareSlots(a, b *slot) int { return a.compare(b.resource) }

// sharingKey is a Service's sharing key in one family.
type sharingKey struct {
	key    string
	family model.Family
}

// sharedSlots are the slots with the same sharingKey.
type sharedSlots struct {
	slots []*slot // in the order of allocation
	// firstFree maps a port to the index of the first slot on which it may be free. Ports are never released during a
	// plan, so the index only grows. Without it, 10,000 Services with the same key and port would each scan the slots
	// of all the others.
	firstFree map[model.Port]int
}

// newLedger returns an empty ledger with room for a number of Services.
func newLedger(pools *poolIndex, services int) *ledger {
	return &ledger{
		pools:        pools,
		slots:        make(map[netip.Addr]*slot, services),
		shared:       map[sharingKey]*sharedSlots{},
		reserved:     map[netip.Addr]*reservedIP{},
		formerUsers:  map[netip.Addr][]model.ServiceKey{},
		claimedSince: map[netip.Addr]time.Time{},
		listed:       map[netip.Addr]bool{},
	}
}

// slotOf returns the slot of r, or nil if no Service has r.
func (l *ledger) slotOf(r resource) *slot {
	if r.lease != nil {
		return r.lease.slot
	}
	return l.slots[r.ip]
}

// taken reports whether a Service has ip, or a reservation holds it.
func (l *ledger) taken(ip netip.Addr) bool {
	return l.slots[ip] != nil || l.reserved[ip] != nil || l.omitted.used.has(ip)
}

// reservedForOthers reports whether ip is held by a reservation that does not admit svc.
func (l *ledger) reservedForOthers(ip netip.Addr, svc *service) bool {
	reserved := l.reserved[ip]
	return reserved != nil && !reserved.by.admits(svc)
}

// users returns the Services that have ip.
func (l *ledger) users(ip netip.Addr) []*service {
	if s := l.slots[ip]; s != nil {
		return s.users
	}
	return nil
}

// take records that svc has r from a pool, which may be nil. The caller has checked that
// r is free, or that svc may share it.
func (l *ledger) take(svc *service, r resource, from *pool) {
	s := l.slotOf(r)
	if s == nil {
		s = l.newSlot(svc, r, from)
	}
	if s.pool == nil && from != nil { // the pool was not known for the first user
		s.pool = from
		from.assigned[r.family()]++
	}
	from.chargeQuota(svc.ns, r)
	s.users = append(s.users, svc)
	if svc.age < s.oldest.age {
		s.oldest = svc
	}
	if s.key == "" {
		return
	}
	for _, port := range svc.spec.Ports {
		s.ports[port] = svc
	}
	s.local = s.local || svc.spec.Local
	s.mixedPods = s.mixedPods || !svc.spec.SamePods(s.users[0].spec)
	s.mixedSelectors = s.mixedSelectors || !equalLocalSelectors(svc, s.users[0])
	s.needsSamePods = s.needsSamePods || !svc.spec.DifferentPods
	s.limitsNamespaces = s.limitsNamespaces || len(svc.spec.SharingNamespaces) > 0
}

// newSlot creates the slot for the first user of r, and counts r as used.
func (l *ledger) newSlot(svc *service, r resource, from *pool) *slot {
	s := &slot{resource: r, pool: from, key: svc.spec.SharingKey, oldest: svc, nodeIP: l.hosts[r.ip] != nil}
	if r.lease != nil {
		r.lease.slot = s
		from.pendingLeases++
		from.space[r.family()].used++
	} else {
		l.slots[r.ip] = s
		l.countUsed(r.ip, from)
	}
	if s.key != "" {
		s.ports = make(map[model.Port]*service, len(svc.spec.Ports))
		l.indexShared(s)
	}
	return s
}

// countUsed updates the counters for an IP that gets its first user. The pool that the IP was allocated from may be nil
// or frozen (invalid, for example), and so differ from the valid pool that contains the IP.
func (l *ledger) countUsed(ip netip.Addr, from *pool) {
	f := model.FamilyOf(ip)
	if from != nil {
		from.assigned[f]++
	}
	p := l.pools.poolOf(ip)
	switch {
	case p == nil:
	case p.occupant(ip) != nil:
		p.space[f].total++ // the total did not include it
		p.space[f].used++
	case !p.excludes(ip):
		p.space[f].used++
		if l.reserved[ip] != nil {
			p.space[f].reserved--
		}
	}
}

// indexShared lets other Services with the same sharing key find the slot.
func (l *ledger) indexShared(s *slot) {
	key := sharingKey{key: s.key, family: s.family()}
	shared := l.shared[key]
	if shared == nil {
		shared = &sharedSlots{firstFree: map[model.Port]int{}}
		l.shared[key] = shared
	}
	shared.slots = append(shared.slots, s)
}

// shareable returns the slots that svc may be able to join in a family.
func (l *ledger) shareable(svc *service, f model.Family) []*slot {
	shared := l.shared[sharingKey{key: svc.spec.SharingKey, family: f}]
	if shared == nil {
		return nil
	}
	first := 0
	for _, port := range svc.spec.Ports {
		n := shared.firstFree[port]
		for n < len(shared.slots) && shared.slots[n].ports[port] != nil {
			n++
		}
		shared.firstFree[port] = n
		first = max(first, n)
	}
	return shared.slots[first:]
}
