// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// User operations on Services, pools and namespaces.

func (w *world) doUserOp(action string, r randomizer) {
	ns := pick(r, nsNames())
	name := pick(r, serviceNames())
	pool := pick(r, poolNames())
	key := ns + "/" + name
	s, exists := w.services.live[key]
	switch {
	case action == "pool":
		w.editPool(pool, r)
	case action == "drop pool":
		w.deletePool(pool, r)
	case action == "wipe":
		w.tracef("all pools are deleted")
		for _, p := range w.pools.sorted() {
			w.pools.remove(p.intent.name)
		}
	case action == "namespace":
		in := &nsIntent{ns, pick(r, tiers())}
		w.tracef("namespace %+v", *in)
		w.putNamespace(in)
	case action == "drop namespace" && w.namespaces.live[ns].intent != nil:
		w.tracef("namespace %s is deleted", ns)
		w.namespaces.remove(ns)
	case action == "edit" && exists:
		w.editService(s.intent, r)
	case action == "edit", action == "recreate" && exists:
		if exists {
			w.services.remove(key)
		}
		in := newService(ns, name, r)
		w.tracef("Service %s is created: %+v", key, *in)
		w.putService(in)
	case action == "delete" && exists:
		w.deleteService(s, r)
	case action == "retype" && exists:
		in := *s.intent
		in.loadBalancer = !in.loadBalancer
		in.otherClass = false
		w.tracef("Service %s: load balancer %v", key, in.loadBalancer)
		w.putService(&in)
	case action == "announce" && exists && s.intent.managed():
		w.tracef("the Announced condition of %s is updated", key)
		w.announce(s)
	default:
		w.doReservationOp(action, r)
	}
}

func serviceNames() []string { return []string{"a", "b", "c", "d", "e"} }

func nsNames() []string   { return []string{"blue", "green", "red"} }
func poolNames() []string { return []string{"p0", "p1", "p2", "p3", "p4"} }
func tiers() []string     { return []string{"", "web", "db"} }

func newService(ns, name string, r randomizer) *svcIntent {
	in := &svcIntent{
		ns:           ns,
		name:         name,
		loadBalancer: !r.oneIn(12),
		families:     []model.Family{r.family()},
		policy:       model.SingleStack,
		selector:     "x",
	}
	in.otherClass = in.loadBalancer && r.oneIn(25)
	in.headless = r.oneIn(25)
	in.tier = pick(r, tiers())
	in.setPorts(r)
	if r.oneIn(3) {
		in.setSharing(r)
	}
	if r.oneIn(3) {
		in.setPolicy(r)
	}
	if r.oneIn(4) {
		in.setRequest(r)
	}
	in.local = r.oneIn(3)
	in.selector = pick(r, []string{"x", "y"})
	return in
}

// editService changes one thing.
func (w *world) editService(old *svcIntent, r randomizer) {
	in := *old
	switch r.IntN(8) {
	case 0, 1:
		in.setRequest(r)
	case 2:
		in.requestedIPs = nil
		in.requestedPool = ""
		in.invalid = false
	case 3:
		in.setPolicy(r)
	case 4:
		in.setSharing(r)
	case 5:
		in.setPorts(r)
	case 6:
		in.tier = pick(r, tiers())
	case 7:
		in.local = r.oneIn(2)
		in.selector = pick(r, []string{"x", "y"})
	}
	w.tracef("Service %s is edited: %+v", in.key(), in)
	w.putService(&in)
}

func (in *svcIntent) setPorts(r randomizer) {
	in.ports = subset(r, []model.Port{
		{Protocol: "TCP", Number: 80},
		{Protocol: "TCP", Number: 443},
		{Protocol: "UDP", Number: 53},
	})
	if len(in.ports) == 0 {
		in.ports = []model.Port{{Protocol: "TCP", Number: uint16(1000 + r.IntN(3))}}
	}
}

func (in *svcIntent) setSharing(r randomizer) {
	in.sharingKey = pick(r, []string{"", "k1", "k1", "k2"})
}

// setPolicy upgrades or downgrades. The first family stays, as in Kubernetes.
func (in *svcIntent) setPolicy(r randomizer) {
	in.policy = pick(r, []model.FamilyPolicy{model.SingleStack, model.PreferDualStack, model.RequireDualStack})
	in.families = in.families[:1:1]
	if in.policy == model.RequireDualStack || (in.policy == model.PreferDualStack && !r.oneIn(4)) {
		in.families = append(in.families, model.IPv4+model.IPv6-in.families[0])
	}
}

func (in *svcIntent) setRequest(r randomizer) {
	in.requestedIPs = nil
	in.requestedPool = ""
	in.invalid = r.oneIn(12)
	in.legacy = r.oneIn(4)
	in.viaSpec = r.oneIn(2)
	if r.oneIn(3) {
		in.requestedPool = pick(r, poolNames())
	}
	if in.requestedPool != "" && !r.oneIn(3) {
		return
	}
	for _, f := range in.families {
		if !r.oneIn(10) {
			in.requestedIPs = append(in.requestedIPs, r.address(f))
		}
	}
}

func (w *world) deleteService(s svc, r randomizer) {
	if !s.intent.deleting && r.oneIn(4) {
		in := *s.intent
		in.deleting = true
		w.tracef("Service %s is being deleted", s.intent.key())
		w.putService(&in)
		return
	}
	w.tracef("Service %s is deleted", s.intent.key())
	w.deleted[s.intent.key()] = s.intent
	w.services.remove(s.intent.key())
}

func (w *world) deletePool(name string, r randomizer) {
	p, ok := w.pools.live[name]
	if !ok {
		return
	}
	if !p.intent.deleting && r.oneIn(4) {
		in := *p.intent
		in.deleting = true
		w.tracef("pool %s is being deleted", name)
		w.putPool(&in)
		return
	}
	w.tracef("pool %s is deleted", name)
	w.pools.remove(name)
}

func (w *world) editPool(name string, r randomizer) {
	p, ok := w.pools.live[name]
	in := poolIntent{name: name}
	if ok {
		in = *p.intent
	} else {
		in.setRanges(r)
		in.manual = r.oneIn(5)
		in.avoidBuggyIPs = r.oneIn(3)
		if r.oneIn(3) {
			in.setQuotas(r)
		}
	}
	switch x := r.IntN(10); {
	case !ok && x > 4:
	case x < 2: // other addresses
		in.setRanges(r)
	case x == 2: // grows
		in.ranges = slices.Clone(in.ranges)
		in.addRange(r)
	case x == 3 && len(in.ranges) > 1: // shrinks
		in.ranges = in.ranges[1:]
	case x == 4:
		in.setAllocateTo(r)
	case x == 5:
		in.allocateTo = nil
	case x == 6:
		in.manual = !in.manual
	case x == 7:
		in.avoidBuggyIPs = !in.avoidBuggyIPs
	default:
		in.malformed = !in.malformed && r.oneIn(2)
	}
	w.tracef("pool %s: %v %+v, serviceAllocation %+v", name, in.ranges, in, in.allocateTo)
	w.putPool(&in)
}

func (in *poolIntent) setRanges(r randomizer) {
	in.ranges = nil
	for range 1 + r.IntN(3) {
		in.addRange(r)
	}
}

// addRange adds a range of one to four IPs, unless it overlaps another range of the pool, which the API server would
// reject.
func (in *poolIntent) addRange(r randomizer) {
	s := ipRange{family: r.family(), cidr: r.oneIn(2)}
	size := 1 + r.IntN(4)
	s.from = r.IntN(maxHost - 3)
	if s.cidr {
		size = 1 << r.IntN(3)
		s.from -= s.from % size
	}
	s.to = s.from + size - 1
	if !slices.ContainsFunc(in.ranges, s.overlaps) {
		in.ranges = append(in.ranges, s)
	}
}

func (in *poolIntent) setAllocateTo(r randomizer) {
	in.allocateTo = &allocationIntent{priority: r.IntN(3)}
	if r.oneIn(2) {
		in.allocateTo.namespaces = subset(r, nsNames())
	}
	if r.oneIn(2) {
		in.allocateTo.nsTiers = subset(r, []string{"web", "db"})
	}
	if r.oneIn(2) {
		in.allocateTo.tiers = subset(r, []string{"web", "db"})
	}
}

// managed reports whether the Service is a load balancer of Herald's class.
func (in *svcIntent) managed() bool { return in.loadBalancer && !in.otherClass }
