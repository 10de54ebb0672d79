// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Intents and operations for reservations and quotas.

type storedReservation = stored[*v1alpha1.IPReservation, reservationIntent]

// reservationIntent describes an IPReservation: either specific IPs, or a number of IPs from a pool.
type reservationIntent struct {
	ns, name string
	addrs    []netip.Addr
	pool     string
	counts   [2]int // by familyIndex

	services, tiers []string
}

func (in *reservationIntent) key() string { return in.ns + "/" + in.name }

// admits reports whether the reservation is for a Service.
func (in *reservationIntent) admits(s *svcIntent) bool {
	return in.ns == s.ns &&
		(len(in.services)+len(in.tiers) == 0 || slices.Contains(in.services, s.name) ||
			(s.tier != "" && slices.Contains(in.tiers, s.tier)))
}

// desired returns the number of IPs that the reservation requests.
func (in *reservationIntent) desired() int { return len(in.addrs) + in.counts[0] + in.counts[1] }

func (in *reservationIntent) object() *v1alpha1.IPReservation {
	r := &v1alpha1.IPReservation{ObjectMeta: metav1.ObjectMeta{Namespace: in.ns, Name: in.name}}
	r.Spec = v1alpha1.IPReservationSpec{Services: in.services, ServiceSelectors: tierSelectors(in.tiers), Pool: in.pool}
	for _, a := range in.addrs {
		r.Spec.Addresses = append(r.Spec.Addresses, a.String())
	}
	if in.pool != "" {
		r.Spec.IPv4 = new(int32(in.counts[0]))
		r.Spec.IPv6 = new(int32(in.counts[1]))
	}
	return r
}

// reservedIPs returns the IPs in the status of a reservation.
func reservedIPs(v storedReservation) []netip.Addr {
	var out []netip.Addr
	for _, a := range v.obj.Status.Addresses {
		out = append(out, netip.MustParseAddr(a.Address))
	}
	return out
}

// quotaIntent describes a per-namespace quota. A limit of -1 means unlimited.
type quotaIntent struct {
	namespaces []string
	tiers      []string // namespace selectors on the tier label
	limit      [2]int   // by familyIndex
}

func (q *quotaIntent) object() v1beta1.NamespaceQuota {
	out := v1beta1.NamespaceQuota{Namespaces: q.namespaces, NamespaceSelectors: tierSelectors(q.tiers)}
	for i, field := range []**int32{&out.IPv4, &out.IPv6} {
		if q.limit[i] >= 0 {
			*field = new(int32(q.limit[i]))
		}
	}
	return out
}

// limit returns how many IPs a namespace may hold, or -1 if it is unlimited. labels is nil if the namespace is not
// cached.
func (in *poolIntent) limit(ns string, labels *nsIntent, f model.Family) int {
	if labels == nil && len(in.quotas) > 0 {
		return 0 // until the namespace is cached
	}
	limits := [3]int{-1, -1, -1} // by name, by labels, for all
	for i := range in.quotas {
		q := &in.quotas[i]
		n := q.limit[familyIndex(f)]
		if n < 0 {
			continue
		}
		for i, applies := range []bool{
			slices.Contains(q.namespaces, ns),
			labels.tier != "" && slices.Contains(q.tiers, labels.tier),
			len(q.namespaces)+len(q.tiers) == 0,
		} {
			if applies && (limits[i] < 0 || n < limits[i]) {
				limits[i] = n
			}
		}
	}
	for _, n := range limits {
		if n >= 0 {
			return n
		}
	}
	return -1
}

func (a *apiServer) putReservation(in *reservationIntent) {
	next := in.object()
	if old, ok := a.reservations.live[in.key()]; ok {
		next.ObjectMeta = *old.obj.ObjectMeta.DeepCopy()
		next.Status = *old.obj.Status.DeepCopy()
		next.Generation++
	}
	a.stamp(&next.ObjectMeta)
	a.reservations.put(in.key(), storedReservation{next, in})
}

// patchReservation applies a status patch.
func (a *apiServer) patchReservation(w *status.Write) (storedReservation, error) {
	key := w.Object.GetNamespace() + "/" + w.Object.GetName()
	old, ok := a.reservations.live[key]
	if !ok {
		return storedReservation{}, errNotFound
	}
	var p patchBody
	if err := decodeStrict(w.Patch, &p); err != nil {
		return storedReservation{}, err
	}
	if p.Metadata.UID != string(old.uid()) {
		return storedReservation{}, errConflict
	}
	next := old.obj.DeepCopy()
	if err := mergeStatus(w, next.ResourceVersion, &next.Status); err != nil {
		return storedReservation{}, err
	}
	a.stamp(&next.ObjectMeta)
	v := storedReservation{next, old.intent}
	a.reservations.put(key, v)
	return v, nil
}

// writeReservation sends a write to a reservation, and returns the error that the replica receives.
func (r *replica) writeReservation(w *world, write *status.Write, f delivery) error {
	switch f {
	case refused:
		return errRefused
	case dropped:
		return errNoResponse
	case delayed:
		w.delay(r, write)
		return errNoResponse
	}
	after, err := w.patchReservation(write)
	if err != nil {
		return err
	}
	w.tracef("%s writes reservation %s: holds %v", r.name, after.intent.key(), reservedIPs(after))
	if f == responseLost {
		return errNoResponse
	}
	r.reservations.advanceTo(&w.reservations, after)
	return nil
}

// User operations.

func (w *world) doReservationOp(action string, r randomizer) {
	ns := pick(r, nsNames())
	name := pick(r, []string{"r0", "r1"})
	pool := pick(r, poolNames())
	v, exists := w.reservations.live[ns+"/"+name]
	p, has := w.pools.live[pool]
	switch {
	case action == "return":
		w.recreateDeleted(r)
	case action == "reserve":
		in := reservationIntent{ns: ns, name: name}
		if exists {
			in = *v.intent
		}
		if !exists || r.oneIn(2) {
			in.setAddresses(r)
		}
		if !exists || r.oneIn(2) {
			in.setSelectors(r)
		}
		w.tracef("reservation %s: %+v", in.key(), in)
		w.putReservation(&in)
	case action == "drop reservation" && exists:
		w.tracef("reservation %s is deleted", v.intent.key())
		w.reservations.remove(v.intent.key())
	case action == "quota" && has:
		in := *p.intent
		in.setQuotas(r)
		w.tracef("pool %s: quotas %+v", in.name, in.quotas)
		w.putPool(&in)
	}
}

// recreateDeleted recreates a deleted Service with its last spec.
func (w *world) recreateDeleted(r randomizer) {
	gone := values(w.deleted)
	if len(gone) == 0 {
		return
	}
	in := *pick(r, gone)
	delete(w.deleted, in.key())
	if _, exists := w.services.live[in.key()]; !exists {
		in.deleting = false
		w.tracef("Service %s is recreated: %+v", in.key(), in)
		w.putService(&in)
	}
}

func (in *reservationIntent) setAddresses(r randomizer) {
	in.addrs = nil
	in.pool = ""
	in.counts = [2]int{}
	if r.oneIn(2) {
		in.pool = pick(r, poolNames())
		in.counts[0] = r.IntN(3)
		in.counts[1] = r.IntN(2)
		if in.counts[0]+in.counts[1] == 0 {
			in.counts[r.IntN(2)] = 1
		}
		return
	}
	for range 1 + r.IntN(2) {
		if a := r.address(r.family()); !slices.Contains(in.addrs, a) {
			in.addrs = append(in.addrs, a)
		}
	}
}

func (in *reservationIntent) setSelectors(r randomizer) {
	in.services = nil
	in.tiers = nil
	if !r.oneIn(3) {
		in.services = subset(r, serviceNames())
	}
	if r.oneIn(4) {
		in.tiers = subset(r, []string{"web", "db"})
	}
}

func (in *poolIntent) setQuotas(r randomizer) {
	in.quotas = nil
	for range r.IntN(3) {
		q := quotaIntent{limit: [2]int{r.IntN(4), r.IntN(4)}}
		if x := r.IntN(4); x < 2 {
			q.limit[x] = -1
		}
		switch r.IntN(3) {
		case 0:
			q.namespaces = subset(r, nsNames())
		case 1:
			q.tiers = subset(r, []string{"web", "db"})
		}
		in.quotas = append(in.quotas, q)
	}
}
