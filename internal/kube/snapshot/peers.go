// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/reason"
)

func bfdProfiles(objs []*v1beta1.BFDProfile) []lb.BFDProfile {
	ms := func(v *int32, def int32) time.Duration { return time.Duration(either(v, def)) * time.Millisecond }
	var out []lb.BFDProfile
	for _, obj := range objs {
		spec := &obj.Spec
		out = append(out, lb.BFDProfile{
			Name:             obj.Name,
			ReceiveInterval:  ms(spec.ReceiveInterval, 300),
			TransmitInterval: ms(spec.TransmitInterval, 300),
			DetectMultiplier: uint8(either(spec.DetectMultiplier, 3)),
			Passive:          either(spec.PassiveMode, false),
			MinimumTTL:       uint8(either(spec.MinimumTTL, 254)),
		})
	}
	slices.SortFunc(out, func(a, b lb.BFDProfile) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (b *builder) peers(objs []*v1beta2.BGPPeer, profiles []string) []lb.Peer {
	var out []lb.Peer
	for _, obj := range objs {
		sub := b.subject(KindPeer, obj)
		p := sub.peer(obj)
		if p.BFDProfile != "" && !slices.Contains(profiles, p.BFDProfile) {
			// The peer stays in use: deleting a profile must not end sessions. See bgp.Plan.
			sub.note(reason.UnknownReference, "spec.bfdProfile", p.BFDProfile,
				"%s. Until then, BFD uses 10 x 300 ms", among(KindBFDProfile, profiles))
		}
		if !sub.bad {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b lb.Peer) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// peer relies on the rules of the CRD for most of what one object shows.
func (s *subject) peer(obj *v1beta2.BGPPeer) lb.Peer {
	spec := &obj.Spec
	hold := either(spec.HoldTime, metav1.Duration{Duration: 90 * time.Second}).Duration
	p := lb.Peer{
		Name:            obj.Name,
		NodeSelectors:   s.selectors("spec.nodeSelectors", spec.NodeSelectors),
		MyASN:           spec.MyASN,
		PeerASN:         spec.PeerASN,
		DynamicASN:      string(spec.DynamicASN),
		LocalASN:        spec.LocalASN,
		Interface:       spec.Interface,
		Address:         address(spec.PeerAddress),
		SourceAddress:   address(spec.SourceAddress),
		Port:            cmp.Or(spec.PeerPort, 179),
		HoldTime:        hold,
		KeepaliveTime:   either(spec.KeepaliveTime, metav1.Duration{Duration: hold / 3}).Duration,
		ConnectTime:     either(spec.ConnectTime, metav1.Duration{}).Duration,
		RouterID:        address(spec.RouterID),
		Password:        spec.Password,
		PasswordSecret:  spec.PasswordSecret.Name,
		BFDProfile:      spec.BFDProfile,
		GracefulRestart: spec.EnableGracefulRestart,
		EBGPMultiHop:    spec.EBGPMultiHop,
		VRF:             spec.VRF,
		DualStack:       spec.DualStackAddressFamily,
	}
	if !p.Address.IsValid() && p.Interface == "" { // a connection to nowhere reaches the node itself
		s.fail(reason.BadField, "spec.peerAddress", spec.PeerAddress, "set peerAddress to an IP address, or set interface")
	}
	if p.Address.IsValid() && p.SourceAddress.IsValid() && p.Address.BitLen() != p.SourceAddress.BitLen() {
		s.fail(reason.BadField, "spec.sourceAddress", spec.SourceAddress, "it is %s and peerAddress is %s: use one family", lb.FamilyOf(p.SourceAddress), lb.FamilyOf(p.Address))
	}
	return p
}

// address parses an optional address.
func address(text string) netip.Addr {
	a, _ := netip.ParseAddr(text)
	return a.Unmap()
}
