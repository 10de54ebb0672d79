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
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

func bfdProfiles(objs []*v1beta1.BFDProfile) []model.BFDProfile {
	ms := func(v *int32, def int32) time.Duration { return time.Duration(either(v, def)) * time.Millisecond }
	var out []model.BFDProfile
	for _, obj := range objs {
		spec := &obj.Spec
		out = append(out, model.BFDProfile{
			Name:             obj.Name,
			ReceiveInterval:  ms(spec.ReceiveInterval, 300),
			TransmitInterval: ms(spec.TransmitInterval, 300),
			DetectMultiplier: uint8(either(spec.DetectMultiplier, 3)),
			Passive:          either(spec.PassiveMode, false),
			MinimumTTL:       uint8(either(spec.MinimumTTL, 254)),
		})
	}
	slices.SortFunc(out, func(a, b model.BFDProfile) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (b *builder) peers(objs []*v1beta2.BGPPeer, profiles []string) []model.Peer {
	var out []model.Peer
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
	slices.SortFunc(out, func(a, b model.Peer) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// peer relies on the rules of the CRD for most of what one object shows.
func (s *subject) peer(obj *v1beta2.BGPPeer) model.Peer {
	spec := &obj.Spec
	hold := either(spec.HoldTime, metav1.Duration{Duration: 90 * time.Second}).Duration
	p := model.Peer{
		Name:            obj.Name,
		Created:         obj.CreationTimestamp.Time,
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
	if g := spec.DefaultGateways; g != nil {
		p.Gateways = s.gateways(g)
	}
	if n := spec.FromNode; n != nil {
		p.FromNode = model.FromNode{
			Address: s.nodeAddress("peerAddress", n.PeerAddress), SourceAddress: s.nodeAddress("sourceAddress", n.SourceAddress),
			MyASN: nodeASN(n.MyASN), PeerASN: nodeASN(n.PeerASN),
		}
	}
	router, source := model.FamilyExample(p.Address, p.Gateways.Within, p.FromNode.Address.Within), model.FamilyExample(p.SourceAddress, p.FromNode.SourceAddress.Within)
	if !router.IsValid() && p.Interface == "" { // a connection to nowhere reaches the node itself
		s.fail(reason.BadField, "spec.peerAddress", spec.PeerAddress, "set peerAddress to an IP address, or set interface")
	}
	if router.IsValid() && source.IsValid() && router.BitLen() != source.BitLen() {
		field := "spec.sourceAddress"
		if !p.SourceAddress.IsValid() {
			field = "spec.fromNode.sourceAddress"
		}
		s.fail(reason.BadField, field, spec.SourceAddress, "it is %s and the address of the router is %s: use one family", model.FamilyOf(source), model.FamilyOf(router))
	}
	return p
}

func (s *subject) gateways(spec *v1beta1.DefaultGateways) model.Gateways {
	g := model.Gateways{Within: s.networks("spec.defaultGateways.within", spec.Within), Interfaces: spec.Interfaces}
	// Each link has the same link-local network, also that of a Pod which sends router advertisements.
	if len(g.Interfaces) == 0 && slices.ContainsFunc(g.Within, netip.MustParsePrefix("fe80::/10").Overlaps) {
		s.fail(reason.BadField, "spec.defaultGateways.interfaces", "", "within allows link-local gateways, which any interface can have: name the uplinks")
	}
	return g
}

func (s *subject) nodeAddress(field string, spec *v1beta1.AddressFromNode) model.NodeValue {
	if spec == nil {
		return model.NodeValue{}
	}
	return model.NodeValue{Key: spec.Key, Within: s.networks("spec.fromNode."+field+".within", spec.Within)}
}

func nodeASN(spec *v1beta1.ASNFromNode) model.NodeValue {
	if spec == nil {
		return model.NodeValue{}
	}
	return model.NodeValue{Key: spec.Key, Min: spec.Min, Max: spec.Max}
}

func (s *subject) networks(field string, texts []string) (out []netip.Prefix) {
	for _, text := range texts {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			s.fail(reason.BadField, field, text, "write a network such as 10.0.0.0/16")
			continue
		}
		out = append(out, p)
	}
	return out
}

// address parses an optional address.
func address(text string) netip.Addr {
	a, _ := netip.ParseAddr(text)
	return a.Unmap()
}
