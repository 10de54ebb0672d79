// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/model"
)

// The model checks, independently of the controller, that an IP is taken away only for a cause that lasts, and that it
// then rests.

// grace is how long the cause of a revocation must last.
const grace = 2 * time.Second

// progress is how far a cache, or the API server, has come in the logs of the kinds that can cause a revocation.
type progress struct{ services, pools, namespaces int }

func (p progress) includes(other progress) bool {
	return p.services >= other.services && p.pools >= other.pools && p.namespaces >= other.namespaces
}

// moment is the state of the API server after an operation.
type moment struct {
	at time.Time
	progress
}

// recordMoment adds the present to the timeline.
func (w *world) recordMoment() {
	w.timeline = append(w.timeline, moment{w.now, progress{len(w.services.log), len(w.pools.log), len(w.namespaces.log)}})
}

// progressBefore returns what the API server had stored before a time.
func (w *world) progressBefore(t time.Time) progress {
	for _, m := range slices.Backward(w.timeline) {
		if m.at.Before(t) {
			return m.progress
		}
	}
	return progress{}
}

// recordLosses notes in a view since when all plans of the replica have taken an IP from each Service. It also adds
// these IPs to what the view remembers, because they rest from this plan on.
func (r *replica) recordLosses(w *world, b *view) {
	w.plans++
	b.number = w.plans
	b.at = w.now
	b.progress = progress{r.services.position, r.pools.position, r.namespaces.position}
	b.losingSince = map[types.UID]time.Time{}
	for _, s := range values(b.services) {
		d := b.decisions[s.intent.key()]
		if d == nil {
			continue
		}
		lost := slices.DeleteFunc(assigned(s), func(a netip.Addr) bool { return slices.Contains(d.Addresses, a) })
		if len(lost) == 0 {
			continue
		}
		since, ok := r.losingSince[s.uid()]
		if !ok {
			since = w.now
		}
		b.losingSince[s.uid()] = since
		if !s.intent.deleting {
			b.remembered = append(slices.Clip(b.remembered), model.Remembered{Key: keyOf(s.intent), Addresses: lost})
		}
	}
	r.losingSince = b.losingSince
}

// checkRevocation checks a write that was planned from r, and has taken a from s. The cause must have lasted, in a view
// that had all that the API server had stored by then.
func (w *world) checkRevocation(r *view, s, after svc, a netip.Addr) {
	due := r.losingSince[s.uid()].Add(grace)
	switch {
	case !r.at.Before(due) && r.progress.includes(w.progressBefore(due)):
		w.covered["revoked after the grace period"]++
	case r.oracle.usesPortOfOther(s):
		w.covered["revoked at once, for another Service's port"]++
	case r.oracle.isAsRequested(s, after, a):
		w.covered["revoked at once, on request"]++
	case r.at.Before(due):
		w.fail("%s lost %s before the grace period ended", s.intent.key(), a)
	default:
		w.fail("%s lost %s on an unconfirmed view", s.intent.key(), a)
	}
	if !s.intent.deleting {
		w.givenUp[a] = givenUp{by: s.intent.key(), at: r.at, afterPlan: w.plans}
	}
}

// usesPortOfOther reports whether s loses an IP on which a Service that keeps it has one of its ports.
func (o *oracle) usesPortOfOther(s svc) bool {
	return slices.ContainsFunc(assigned(s), func(a netip.Addr) bool {
		return !o.planAssigns(s, a) && slices.ContainsFunc(o.servicesByAge, func(t svc) bool {
			samePort := slices.ContainsFunc(s.intent.ports, func(p model.Port) bool {
				return slices.Contains(t.intent.ports, p)
			})
			return samePort && o.planAssigns(t, a) && slices.Contains(assigned(t), a)
		})
	})
}

// isAsRequested reports whether the spec of s rules out a, although the pools do not, and s has a replacement if it
// needs one.
func (o *oracle) isAsRequested(s, after svc, a netip.Addr) bool {
	in := s.intent
	if !slices.Contains(in.wantedFamilies(), model.FamilyOf(a)) {
		return true
	}
	replaced := slices.ContainsFunc(assigned(after), func(b netip.Addr) bool { return b.Is4() == a.Is4() })
	requestsOther := in.requestsFamilyOf(a) || in.requestedPool != ""
	return replaced && requestsOther && (o.allows(in, a) || o.retains(s, a))
}

// givenUp records that a write has taken an IP from a Service.
type givenUp struct {
	by        string
	at        time.Time // when the write was planned
	afterPlan int       // the number of the last plan before the write
}

// checkRested checks a write that was planned from r, and has assigned a to s. If another Service has just given a up,
// s must have asked for it, or have had no alternative in the pool.
func (w *world) checkRested(r *view, s svc, a netip.Addr) {
	last, ok := w.givenUp[a]
	delete(w.givenUp, a)
	resting := ok && last.afterPlan < r.number && r.at.Before(last.at.Add(retention/2))
	o := r.oracle
	shared := slices.ContainsFunc(o.servicesByAge, func(t svc) bool { return t.uid() != s.uid() && o.planAssigns(t, a) })
	entitled := s.intent.requestsFamilyOf(a) || o.holder(a) != nil || o.isFormerIP(s, a) || shared
	if !resting || entitled || w.privateJournals {
		return
	}
	w.covered["given-up IP reassigned"]++
	p, _ := o.validPoolOf(a)
	for n := range maxHost + 1 {
		if b := address(model.FamilyOf(a), n); o.freeIn(p, b) && !o.isRemembered(b) {
			w.fail("%s was assigned %s, which %s may need back, although %s is free", s.intent.key(), a, last.by, b)
		}
	}
}

// isFormerIP reports whether a is remembered for s.
func (o *oracle) isFormerIP(s svc, a netip.Addr) bool {
	return slices.ContainsFunc(o.remembered, func(m model.Remembered) bool {
		return m.Key == keyOf(s.intent) && slices.Contains(m.Addresses, a)
	})
}

// returns reports whether the plan gives s a former IP back.
func (o *oracle) returns(s svc) bool {
	d := o.decisions[s.intent.key()]
	return d != nil && slices.ContainsFunc(d.Added, func(a netip.Addr) bool { return o.isFormerIP(s, a) })
}
