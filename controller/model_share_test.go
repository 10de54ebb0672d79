// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Who may share an address, said again. There are no advertisements in the model.

// mayShare reports whether two Services can have the same address at all.
func mayShare(a, b *svcIntent) bool {
	return a.sharing != "" && a.sharing == b.sharing &&
		!slices.ContainsFunc(a.ports, func(p model.Port) bool { return slices.Contains(b.ports, p) })
}

func samePods(a, b *svcIntent) bool { return a.ns == b.ns && a.selector == b.selector }

// changed reports whether s is not what it was when it got its addresses.
func changed(s svc) bool {
	recorded := model.SharingProperties{Digest: snapshot.RecordOf(s.obj).SharingDigest}
	now := model.Service{
		SharingKey: s.in.sharing, Local: s.in.local, BackendKey: "app=" + s.in.selector, Ports: s.in.ports,
	}
	return recorded.ChangedTo(new(model.Snapshot).SharingProperties(&now))
}

// first reports whether t keeps an address rather than s, if they cannot share it.
func first(t, s svc) bool {
	if changed(t) != changed(s) {
		return changed(s)
	}
	return older(t, s) < 0
}

// compatible reports whether s changes nothing for those who have a: with policy Local all need the same Pods.
func (o *oracle) compatible(s svc, a netip.Addr, counts func(t svc, a netip.Addr) bool) bool {
	var there []svc
	for _, t := range o.ages {
		if t.uid() != s.uid() && o.decided(t, a) && counts(t, a) {
			there = append(there, t)
		}
	}
	local := s.in.local || slices.ContainsFunc(there, func(t svc) bool { return t.in.local })
	return !local || !slices.ContainsFunc(there, func(t svc) bool { return !samePods(t.in, s.in) })
}
