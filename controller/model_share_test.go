// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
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
	then := find(s, api.ConditionPrefixSharing+snapshot.RecordOf(s.obj).SharingDigest).Message
	return then != "" && then != sharingOf(s.in)
}

func sharingOf(in *svcIntent) string {
	if in.sharing == "" {
		return ""
	}
	policy := ""
	if in.local {
		policy = ", externalTrafficPolicy Local"
	}
	var ports []string
	for _, p := range in.ports {
		ports = append(ports, fmt.Sprintf("%s/%d", p.Protocol, p.Number))
	}
	slices.Sort(ports)
	return fmt.Sprintf("sharing key %q%s, selector app=%s, ports %s",
		in.sharing, policy, in.selector, strings.Join(ports, " "))
}

// first reports whether t keeps an address rather than s, if they cannot share it.
func first(t, s svc) bool {
	if changed(t) != changed(s) {
		return changed(s)
	}
	return older(t, s) < 0
}

// compatible reports whether s changes nothing for those who have a, and for those who have
// another address of theirs: with policy Local all need the same Pods, and nobody
// connects Services that were not connected.
func (o *oracle) compatible(s svc, a netip.Addr, counts func(t svc, a netip.Addr) bool) bool {
	there := o.connected(s, a, counts)
	if len(there) == 0 {
		return true
	}
	local := s.in.local || slices.ContainsFunc(there, func(t svc) bool { return t.in.local })
	if local && slices.ContainsFunc(there, func(t svc) bool { return !samePods(t.in, s.in) }) {
		return false
	}
	d := o.decisions[s.in.key()]
	if d == nil {
		return true
	}
	for _, b := range d.Addresses {
		if model.FamilyOf(b) == model.FamilyOf(a) {
			continue
		}
		here := o.connected(s, b, counts)
		if (len(here) == 0 && slices.Contains(assigned(s), b)) || o.ties(s, a, b, counts) {
			return false
		}
	}
	return true
}

// ties reports whether s would connect Services that were not connected, if it had both addresses.
func (o *oracle) ties(s svc, a, b netip.Addr, counts func(t svc, a netip.Addr) bool) bool {
	there := o.connected(s, a, counts)
	here := o.connected(s, b, counts)
	return len(there) > 0 && len(here) > 0 &&
		!slices.ContainsFunc(there, func(t svc) bool { return t.uid() == here[0].uid() })
}

// connected lists those who have a, or another address of one of those; without s.
func (o *oracle) connected(s svc, a netip.Addr, counts func(t svc, a netip.Addr) bool) []svc {
	var out []svc
	addrs := []netip.Addr{a}
	for grown := true; grown; {
		grown = false
		for _, t := range o.ages {
			d := o.decisions[t.in.key()]
			if d == nil || t.uid() == s.uid() ||
				slices.ContainsFunc(out, func(u svc) bool { return u.uid() == t.uid() }) {
				continue
			}
			if slices.ContainsFunc(d.Addresses, func(b netip.Addr) bool {
				return slices.Contains(addrs, b) && counts(t, b)
			}) {
				out = append(out, t)
				addrs = append(addrs, d.Addresses...)
				grown = true
			}
		}
	}
	return out
}
