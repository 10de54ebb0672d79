// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// conflict is why a Service cannot share a slot: an IP or pending DHCP lease that other Services have. The zero value
// means that it can.
type conflict struct {
	code reason.Code
	with *service // the conflicting user of the slot
	why  string   // continues the sentence "... belongs to Service X, which"
}

func (c conflict) exists() bool { return c.code != "" }

// sharingRefused returns a conflict with a Service that allows sharing, but not on these terms.
func sharingRefused(with *service, format string, args ...any) conflict {
	return conflict{code: reason.SharingRefused, with: with, why: fmt.Sprintf(format, args...)}
}

// membership indicates whether a Service is new to a slot.
type membership int

const (
	staying membership = iota // it has the IP already, but was edited since it got it
	joining                   // it does not have the IP yet
)

// keyOrPortConflict checks that svc has the slot's sharing key and uses none of the ports that are taken. These rules
// apply to all Services, no matter which had the IP first. Anyone who knows the key can join the IP, so messages must
// never reveal it.
func (s *slot) keyOrPortConflict(svc *service) conflict {
	switch {
	case s.key == "":
		return conflict{code: reason.AddressInUse, with: s.oldest, why: "does not share it"}
	case svc.spec.SharingKey == "":
		return sharingRefused(s.oldest, "shares it only with Services that have its sharing key")
	case svc.spec.SharingKey != s.key:
		return sharingRefused(s.oldest, "has a different sharing key")
	}
	for _, port := range svc.spec.Ports {
		if user := s.ports[port]; user != nil && user != svc {
			return sharingRefused(user, "uses %s/%d on it", port.Protocol, port.Number)
		}
	}
	return conflict{}
}

// usesPortOf reports whether a user of the slot has one of the ports of svc, whatever their sharing keys.
func (s *slot) usesPortOf(svc *service) bool {
	if s.key != "" {
		return slices.ContainsFunc(svc.spec.Ports, func(port model.Port) bool { return s.ports[port] != nil })
	}
	ports := make(map[model.Port]bool, len(svc.spec.Ports))
	for _, port := range svc.spec.Ports {
		ports[port] = true
	}
	return slices.ContainsFunc(s.users, func(user *service) bool {
		return slices.ContainsFunc(user.spec.Ports, func(port model.Port) bool { return ports[port] })
	})
}

// conflict checks all rules of sharing: those of keyOrPortConflict, and that svc does not change how the slot's users
// are announced. See docs/development/design.md#shared-ips.
func (s *slot) conflict(svc *service, m membership) conflict {
	if c := s.keyOrPortConflict(svc); c.exists() {
		return c
	}
	inOtherNamespace := func(user *service) bool { return user.ns != svc.ns }
	switch {
	case !s.podsCompatible(svc, m) && s.mayShareOnRequest(svc):
		return sharingRefused(s.oldest, "shares it with a Local Service in another namespace only if that requests it "+
			"and is not older: request the IP with metallb.io/loadBalancerIPs, or recreate the newer Service")
	case !s.podsCompatible(svc, m):
		return sharingRefused(s.oldest, "shares it, but with externalTrafficPolicy Local both need the same Pods: "+
			"the same namespace and the same selector, unless all set heraldlb.io/allow-different-pods to \"true\"")
	case !s.pool.announcesAlike(svc, s.oldest):
		return sharingRefused(s.oldest,
			"shares it, but is announced differently: the same advertisements must select both")
	case m == joining && s.pool.frozen():
		return conflict{code: reason.AddressInUse, with: s.oldest, why: "holds it from an invalid pool"}
	case m == joining && s.pool.NamespaceSharing && slices.ContainsFunc(s.users, inOtherNamespace):
		return sharingRefused(s.oldest,
			"shares it, but pool %q allows that within one namespace only (sharing: Namespace)", s.pool.Name)
	case m == joining:
		return s.namespaceConflict(svc)
	}
	return conflict{}
}

// namespaceConflict checks that svc and each of the slot's users allow sharing with the other's namespace.
func (s *slot) namespaceConflict(svc *service) conflict {
	if !s.limitsNamespaces && len(svc.spec.SharingNamespaces) == 0 {
		return conflict{}
	}
	for _, user := range s.users {
		if !user.spec.SharesWith(svc.spec.Key.Namespace) || !svc.spec.SharesWith(user.spec.Key.Namespace) {
			return sharingRefused(user, "shares it, but Cilium's sharing keys apply within one namespace, "+
				"unless lbipam.cilium.io/sharing-cross-namespace lists the other Service's")
		}
	}
	return conflict{}
}

// podsCompatible reports whether the Pods of svc allow it to share the slot. With externalTrafficPolicy Local, only
// nodes that run a Service's Pods can announce its IP. So if any of the Services uses that policy, all must select the
// same Pods, or consent to different ones. The oldest Service ranks highest in any case, so it can stay without
// consenting. A node's own IP is exempt, because it never moves.
func (s *slot) podsCompatible(svc *service, m membership) bool {
	anyLocal := s.local || svc.spec.Local
	samePods := !s.mixedPods && svc.spec.SamePods(s.users[0].spec)
	oldestStays := m == staying && svc.age < s.oldest.age
	consented := !s.needsSamePods && (svc.spec.DifferentPods || oldestStays)
	return s.nodeIP || !anyLocal || samePods || consented || s.sharesAcrossNamespaces(svc, m)
}

// sharesAcrossNamespaces reports whether svc may share the slot because all are Local and have equal selectors. MetalLB
// allows that even across namespaces, where the Pods differ. The oldest Service then determines the node.
//
// A Service joins only on request, or when it is restored from a backup, because it may well be unreachable. It must
// not change the node of the others, as it would if it were the oldest.
func (s *slot) sharesAcrossNamespaces(svc *service, m membership) bool {
	if m == staying {
		return s.hasEqualSelectors(svc)
	}
	requested := s.ip.IsValid() && svc.request.ips[s.family()] == s.ip
	restored := slices.Contains(svc.spec.RestoredIPs, s.ip)
	isOldest := svc.spec.Created.Before(s.oldest.spec.Created)
	return s.mayShareOnRequest(svc) && (requested || restored) && !isOldest
}

// mayShareOnRequest reports whether svc has the same selector as the slot's users, and would not end their unanimous
// consent to different Pods, which could change their node.
func (s *slot) mayShareOnRequest(svc *service) bool {
	endsConsent := s.mixedPods && !s.needsSamePods
	return s.hasEqualSelectors(svc) && !endsConsent
}

// hasEqualSelectors reports whether svc and the slot's users are all Local, and have equal selectors.
func (s *slot) hasEqualSelectors(svc *service) bool {
	return !s.mixedSelectors && equalLocalSelectors(svc, s.users[0])
}

func equalLocalSelectors(a, b *service) bool {
	bothLocal := a.spec.Local && b.spec.Local
	return bothLocal && a.spec.BackendKey != "" && a.spec.BackendKey == b.spec.BackendKey
}
