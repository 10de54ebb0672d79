// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

const (
	// maxText bounds every sentence. Conditions may have 32 KiB and events 1 KiB;
	// nobody reads more than this.
	maxText = 1000
	// mostNamed bounds the pools that one sentence names.
	mostNamed = 8
)

// bound cuts a text that is too long.
func bound(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "..."
}

// because is reason.New for a text that is ready.
func because(code reason.Code, text string) reason.Reason {
	return reason.Reason{Code: code, Text: bound(text)}
}

// reason puts the outcome into words. It is called when all addresses have
// been given, so that it says the same when nothing changes until next time.
func (p *planner) reason(w *work) reason.Reason {
	missing := w.missing()
	switch {
	case w.left && len(p.pools.all) > 0:
		return because(reason.OtherLoadBalancer, "another load balancer has given "+list(w.svc.Assigned)+", and no pool is for the Service")
	case w.left && len(w.svc.Assigned) > 0:
		return because(reason.AddressKept, "keeps "+list(w.svc.Assigned)+": there is no IPAddressPool to check against")
	case w.svc.Deleting && len(missing) > 0:
		return because(reason.ServiceDeleting, "the Service is being deleted, so it gets no address"+w.keeps())
	case len(w.want) == 0:
		return because(reason.HeadlessService, headless)
	case w.ask.refused() && !w.content():
		return because(w.ask.bad.Code, w.ask.bad.Text+w.keeps())
	case w.left:
		return because(reason.NoPools, "there is no IPAddressPool in Herald's own namespace; those of other namespaces do not count")
	case len(missing) == 0 && slices.ContainsFunc(w.want, func(f model.Family) bool { return w.have[f].home.keepsOnly() }):
		return because(reason.AddressKept, w.describe())
	case len(missing) == 0:
		return because(reason.AddressAssigned, w.describe())
	}
	code, why := p.shortage(w, missing)
	if len(missing) < len(w.want) && !w.bothOrNothing() && (len(w.svc.Request.Addresses) > 1 || !slices.ContainsFunc(missing, w.asks)) {
		return because(reason.SecondFamilyMissing, w.describe()+"; "+why)
	}
	return because(code, why+w.keeps())
}

// content reports whether w has all that it asks for, although nobody could be
// given that now: its pool is frozen.
func (w *work) content() bool {
	req := &w.svc.Request
	for _, f := range w.want {
		h := &w.have[f]
		if !h.addr.IsValid() || slices.ContainsFunc(req.Addresses, func(a netip.Addr) bool { return model.FamilyOf(a) == f && a != h.addr }) ||
			(req.Pool != "" && (h.home == nil || h.home.Name != req.Pool)) {
			return false
		}
	}
	return w.ask.bad.Code != reason.InvalidRequest && w.ask.bad.Code != reason.FamilyMismatch
}

// describe lists what w has.
func (w *work) describe() string {
	var parts []string
	for _, f := range w.want {
		h := &w.have[f]
		switch {
		case !h.addr.IsValid():
		case h.home == nil:
			parts = append(parts, h.addr.String()+" from a pool that cannot be read now")
		case h.home.Frozen:
			parts = append(parts, fmt.Sprintf("%s from pool %q, which is invalid now", h.addr, h.home.Name))
		default:
			parts = append(parts, fmt.Sprintf("%s from pool %q", h.addr, h.home.Name))
		}
	}
	return strings.Join(parts, " and ")
}

// keeps is the end of a sentence of bad news.
func (w *work) keeps() string {
	if text := w.describe(); text != "" {
		return "; keeps " + text
	}
	return ""
}

// shortage says why w lacks addresses that it could have been given.
func (p *planner) shortage(w *work, missing []model.Family) (reason.Code, string) {
	if !slices.ContainsFunc(missing, w.asks) {
		return p.unshared(w, missing)
	}
	for _, f := range slices.DeleteFunc(slices.Clone(missing), func(f model.Family) bool { return !w.asks(f) }) {
		a := w.ask.addrs[f]
		if h := p.ledger.holds[a]; h != nil && !h.by.isFor(w) {
			return reason.AddressReserved, fmt.Sprintf("%s is reserved by IPReservation %s for other Services", a, h.by.Key)
		}
		if s := p.ledger.slots[a]; s != nil {
			if r := s.refuses(w, true); r.code != "" {
				return r.code, fmt.Sprintf("%s belongs to Service %s, which %s", a, r.by.svc.Key, r.why)
			}
		}
		if x := p.pools.poolOf(a); !x.allows(w.ns, a) {
			return reason.QuotaExceeded, fmt.Sprintf("%s cannot be given: %s", a, x.overQuota(w.ns, f))
		}
	}
	return reason.SharingRefused, fmt.Sprintf("%s are not announced together: ask for two addresses that the same Services share, or for free ones", list(w.svc.Request.Addresses))
}

// unshared is explain. If the pools are full and w wants to share, it first says why that is not possible.
func (p *planner) unshared(w *work, missing []model.Family) (reason.Code, string) {
	code, text := p.explain(w, missing)
	notFull := func(f model.Family) bool {
		return !slices.ContainsFunc(p.candidates(w), func(x *pool) bool { return x.space[f].total > 0 && x.space[f].full() })
	}
	if w.svc.SharingKey == "" || code != reason.PoolsExhausted && (code != reason.DualStackUnavailable || slices.ContainsFunc(missing, notFull)) {
		return code, text
	}
	mates := false
	for _, f := range missing {
		all := p.ledger.shared[sharing{w.svc.SharingKey, f}]
		for i := 0; all != nil && i < min(len(all.slots), mostNamed); i++ {
			s := all.slots[i]
			if mates = true; s.home == nil || !w.mayUse(s.home) {
				continue
			}
			if r := s.refuses(w, true); r.code == reason.SharingRefused {
				return r.code, fmt.Sprintf("%s belongs to Service %s, which %s; %s", s.addr, r.by.svc.Key, r.why, text)
			}
		}
	}
	if !mates {
		text += fmt.Sprintf("; no Service with an address has the sharing key %q", w.svc.SharingKey)
	}
	return code, text
}

// explain names each pool and says why it was of no use: first the candidates
// in the order of choice, then the others by name.
func (p *planner) explain(w *work, missing []model.Family) (reason.Code, string) {
	tried := p.candidates(w)
	fits, quota := false, false
	var texts []string
	for _, x := range tried {
		for _, f := range missing {
			fits = fits || x.space[f].total > 0
			quota = quota || !x.space[f].full() && x.spent(w.ns, f)
		}
		if len(texts) < mostNamed {
			texts = append(texts, x.shortOf(w.ns, missing...))
		}
	}
	total := len(tried)
	if w.ask.pool == nil {
		total = len(p.pools.all)
		for _, x := range p.pools.all {
			if len(texts) < mostNamed && !w.mayUse(x) {
				texts = append(texts, x.passedOver(w).Text)
			}
		}
	}
	text := strings.Join(texts, "; ")
	if total > len(texts) {
		text += fmt.Sprintf("; and %d more", total-len(texts))
	}
	switch {
	case len(tried) == 0 || (!fits && !w.bothOrNothing()):
		return reason.NoEligiblePool, text
	case quota:
		return reason.QuotaExceeded, text
	case w.bothOrNothing():
		return reason.DualStackUnavailable, text
	}
	return reason.PoolsExhausted, text
}

// shortOf says that the pool has no address of these families to give to the namespace.
func (p *pool) shortOf(ns *namespace, fs ...model.Family) string {
	var parts []string
	for _, f := range fs {
		s := &p.space[f]
		switch {
		case s.total == 0 && s.occupied != "":
			parts = append(parts, fmt.Sprintf("no %s addresses to give out, because %s", f, s.occupied))
		case s.total == 0:
			parts = append(parts, fmt.Sprintf("no %s addresses", f))
		case s.full() && s.held > 0:
			parts = append(parts, fmt.Sprintf("no free %s address (%d of %d used, %d reserved)", f, s.used, s.total, s.held))
		case s.full():
			parts = append(parts, fmt.Sprintf("no free %s address (%d of %d used)", f, s.used, s.total))
		case p.spent(ns, f):
			return p.overQuota(ns, f)
		}
	}
	if len(parts) == 0 {
		parts = append(parts, "no address that is announced together with the other one of the Service")
	}
	return fmt.Sprintf("pool %q has %s", p.Name, strings.Join(parts, " and "))
}

// passedOver says why the pool gives w nothing by itself, whatever is free.
func (p *pool) passedOver(w *work) reason.Reason {
	busy := p.busy(w, netip.Addr{})
	switch {
	case p.Frozen:
		return because(reason.PoolInvalid, fmt.Sprintf("pool %q is invalid: its condition Valid says why", p.Name))
	case !p.admits(w.ns, w.svc.Labels):
		return because(reason.PoolNotAllowed, p.notFor(w.ns))
	case busy != "":
		return because(reason.AddressOccupied, busy)
	}
	return because("", fmt.Sprintf("pool %q is given only on request (autoAssign: false)", p.Name))
}

// notFor says why the pool, which is pinned, does not admit a Service of the
// namespace.
func (p *pool) notFor(ns *namespace) string {
	what := "the labels of the Service"
	if !p.isFor(ns) {
		what = "namespace " + ns.Name
	}
	return fmt.Sprintf("pool %q does not select %s (serviceAllocation)", p.Name, what)
}

// list joins things in a sentence.
func list[T fmt.Stringer](things []T) string {
	parts := make([]string, 0, len(things))
	for _, t := range things {
		parts = append(parts, t.String())
	}
	return strings.Join(parts, " and ")
}
