// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// The oracle's rules for IP sharing. The model has no advertisements.

// mayShare reports whether two Services can have the same address at all.
func mayShare(a, b *svcIntent) bool {
	return a.sharingKey != "" && a.sharingKey == b.sharingKey &&
		!slices.ContainsFunc(a.ports, func(p model.Port) bool { return slices.Contains(b.ports, p) })
}

func samePods(a, b *svcIntent) bool { return a.ns == b.ns && a.selector == b.selector }

func equalLocalSelectors(a, b *svcIntent) bool { return a.local && b.local && a.selector == b.selector }

// sharingChanged reports whether the sharing properties of s have changed since it was assigned its IPs.
func sharingChanged(s svc) bool {
	recorded := model.SharingProperties{Digest: snapshot.RecordOf(s.obj).SharingDigest}
	now := model.Service{
		SharingKey: s.intent.sharingKey, Local: s.intent.local, BackendKey: "app=" + s.intent.selector,
		Ports: s.intent.ports,
	}
	return recorded.ChangedTo(new(model.Snapshot).SharingProperties(&now))
}

// takesPrecedence reports whether t keeps an address rather than s, if they cannot share it.
func (o *oracle) takesPrecedence(t, s svc) bool {
	if sharingChanged(t) != sharingChanged(s) {
		return sharingChanged(s)
	}
	if sharingChanged(s) && o.losing.Has(keyOf(t.intent)) != o.losing.Has(keyOf(s.intent)) {
		return o.losing.Has(keyOf(s.intent))
	}
	return compareAge(t, s) < 0
}

// compatible reports whether s can join the users of a. If any has externalTrafficPolicy Local, all must select the
// same Pods, or all must be Local with equal selectors. In that case, s must have a or request it, and not be the oldest.
func (o *oracle) compatible(s svc, a netip.Addr, counts func(t svc, a netip.Addr) bool) bool {
	var users []svc
	for _, t := range o.servicesByAge {
		if t.uid() != s.uid() && o.planAssigns(t, a) && counts(t, a) {
			users = append(users, t)
		}
	}
	otherSelector := func(t svc) bool { return !equalLocalSelectors(t.intent, s.intent) }
	notNewer := func(t svc) bool { return !s.obj.CreationTimestamp.Before(&t.obj.CreationTimestamp) }
	mayJoin := slices.Contains(s.intent.requestedIPs, a) && slices.ContainsFunc(users, notNewer)
	if (mayJoin || slices.Contains(assigned(s), a)) && !slices.ContainsFunc(users, otherSelector) {
		return true
	}
	local := s.intent.local || slices.ContainsFunc(users, func(t svc) bool { return t.intent.local })
	return !local || !slices.ContainsFunc(users, func(t svc) bool { return !samePods(t.intent, s.intent) })
}
