// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Defaults of BFDProfile and BGPPeer.
const (
	defaultBFDIntervalMillis = 300
	defaultDetectMultiplier  = 3
	defaultMinimumTTL        = 254
	defaultHoldTime          = 90 * time.Second
	defaultBGPPort           = 179
	// preferredHoldTime is proposed first if a BGPPeer sets neither holdTime nor keepaliveTime.
	preferredHoldTime = 9 * time.Second
	// defaultRestartTime applies if enableGracefulRestart is unset. An L2 VIP outlives its speaker for just as long.
	defaultRestartTime = 30 * time.Second
)

// bfdProfiles converts the BFDProfiles, sorted by name. The CRD has validated them.
func (b *builder) bfdProfiles(objs []*v1beta1.BFDProfile) []model.BFDProfile {
	var out []model.BFDProfile
	for _, obj := range objs {
		x := versionsOf(KindBFDProfile, obj, &obj.Spec, obj.Status.Accepted)
		if profile, usable := inEffect(b, x, (*validator).bfdProfile); usable {
			out = append(out, profile)
		}
	}
	slices.SortFunc(out, func(a, b model.BFDProfile) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (v *validator) bfdProfile(spec *v1beta1.BFDProfileSpec) model.BFDProfile {
	return model.BFDProfile{
		Name:             v.name,
		ReceiveInterval:  bfdInterval(spec.ReceiveInterval),
		TransmitInterval: bfdInterval(spec.TransmitInterval),
		DetectMultiplier: uint8(ptr.Deref(spec.DetectMultiplier, defaultDetectMultiplier)),
		Passive:          ptr.Deref(spec.PassiveMode, false),
		MinimumTTL:       uint8(ptr.Deref(spec.MinimumTTL, defaultMinimumTTL)),
	}
}

func bfdInterval(millis *int32) time.Duration {
	return time.Duration(ptr.Deref(millis, defaultBFDIntervalMillis)) * time.Millisecond
}

// peers returns the usable BGPPeers, sorted by name. After an invalid edit, a peer falls back on its last valid spec,
// which the controller has saved in status.accepted; see inEffect. profiles are the names of the BFDProfiles.
func (b *builder) peers(objs []*v1beta2.BGPPeer, profiles []string) []model.Peer {
	var out []model.Peer
	for _, obj := range objs {
		convert := func(v *validator, spec *v1beta1.BGPPeerSpec) model.Peer {
			p := v.peer(obj, spec)
			if p.BFDProfile != "" && !slices.Contains(profiles, p.BFDProfile) {
				// Unlike fail, reject leaves the peer usable: deleting a profile must not end sessions. See bgp.Plan.
				v.reject(reason.UnknownReference, "spec.bfdProfile", p.BFDProfile,
					"%s", unknownName(KindBFDProfile, profiles))
			}
			if spec.Password != "" {
				spec.Password = omittedPassword
			}
			return p
		}
		x := versionsOf(KindPeer, obj, &obj.Spec, obj.Status.Accepted)
		hadInlinePassword := x.accepted != nil && x.accepted.Password != ""
		if hadInlinePassword {
			x.accepted = withCurrentCredentials(*x.accepted, obj)
		}
		if p, usable := inEffect(b, x, convert); usable {
			p.PasswordRejected = hadInlinePassword && b.fellBack[x.id]
			if why := b.facts.secretErrors[p.PasswordSecret]; why != "" {
				b.validatorFor(KindPeer, p.Name).report(reason.UnusableSecret, "spec.passwordSecret", "", "%s", why)
			}
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b model.Peer) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// omittedPassword replaces spec.password in status.accepted.
const omittedPassword = "(omitted)"

// withCurrentCredentials returns the accepted spec with the credentials of the current one, because status.accepted
// never contains an inline password. It returns nil if the current spec cannot be decoded, so that nodes do not connect
// without credentials.
func withCurrentCredentials(accepted v1beta1.BGPPeerSpec, obj *v1beta2.BGPPeer) *v1beta1.BGPPeerSpec {
	if obj.SpecError != "" {
		return nil
	}
	accepted.Password = obj.Spec.Password
	accepted.PasswordSecret = obj.Spec.PasswordSecret
	return &accepted
}

// peer converts one version of a BGPPeer. The CRD has validated most of its fields.
func (v *validator) peer(obj *v1beta2.BGPPeer, spec *v1beta1.BGPPeerSpec) model.Peer {
	holdTime := durationOr(spec.HoldTime, defaultHoldTime)
	p := model.Peer{
		Name:            obj.Name,
		Created:         obj.CreationTimestamp.Time,
		NodeSelectors:   v.selectors("spec.nodeSelectors", spec.NodeSelectors),
		MyASN:           spec.MyASN,
		PeerASN:         spec.PeerASN,
		DynamicASN:      string(spec.DynamicASN),
		LocalASN:        spec.LocalASN,
		Interface:       spec.Interface,
		Address:         addrOrZero(spec.PeerAddress),
		SourceAddress:   addrOrZero(spec.SourceAddress),
		Port:            cmp.Or(spec.PeerPort, defaultBGPPort),
		HoldTime:        holdTime,
		KeepaliveTime:   durationOr(spec.KeepaliveTime, holdTime/3),
		ConnectTime:     durationOr(spec.ConnectTime, 0),
		RouterID:        addrOrZero(spec.RouterID),
		Password:        spec.Password,
		PasswordSecret:  spec.PasswordSecret.Name,
		BFDProfile:      spec.BFDProfile,
		GracefulRestart: UsesGracefulRestart(spec),
		RestartTime:     durationOr(spec.GracefulRestartTime, 0),
		EBGPMultiHop:    spec.EBGPMultiHop,
		VRF:             spec.VRF,
		DualStack:       spec.DualStackAddressFamily,
	}
	if spec.HoldTime == nil && spec.KeepaliveTime == nil {
		p.PreferredHoldTime = preferredHoldTime
	}
	if p.GracefulRestart && spec.EnableGracefulRestart == nil {
		p.RestartTime = cmp.Or(p.RestartTime, defaultRestartTime)
	}
	if spec.DefaultGateways != nil {
		p.Gateways = v.defaultGateways(spec.DefaultGateways)
	}
	if from := spec.FromNode; from != nil {
		p.FromNode = model.FromNode{
			Address:       v.nodeAddress("peerAddress", from.PeerAddress),
			SourceAddress: v.nodeAddress("sourceAddress", from.SourceAddress),
			MyASN:         v.nodeASN("myASN", from.MyASN),
			PeerASN:       v.nodeASN("peerASN", from.PeerASN),
		}
	}
	v.addZone(spec, &p)
	v.checkPeerAddresses(spec, &p)
	v.checkPeerNames(spec)
	return p
}

// UsesGracefulRestart reports whether the sessions of a BGPPeer ask for graceful restart. By default they do, unless
// the peer has BFD: some routers start a graceful restart when BFD fails (RFC 5882, section 4.3), and would keep a dead
// node's routes for the restart time.
func UsesGracefulRestart(spec *v1beta1.BGPPeerSpec) bool {
	return ptr.Deref(spec.EnableGracefulRestart, spec.BFDProfile == "")
}

// addZone turns the interface of a router with a link-local address into the zone of that address. The model's
// Interface remains only for unnumbered sessions.
func (v *validator) addZone(spec *v1beta1.BGPPeerSpec, p *model.Peer) {
	if !p.Address.Is6() || !p.Address.IsLinkLocalUnicast() {
		return
	}
	if p.Interface == "" && p.VRF == "" { // binding to a device selects the link, too
		v.fail(reason.BadField, "spec.peerAddress", spec.PeerAddress,
			"a link-local address is ambiguous: also set interface to the node's interface on the router's link")
	}
	p.Address = p.Address.WithZone(p.Interface)
	p.Interface = ""
}

// checkPeerAddresses checks that a peer names a router, and that its source address has the router's IP family. An
// address that differs by node has the family of the subnets that it must be within.
func (v *validator) checkPeerAddresses(spec *v1beta1.BGPPeerSpec, p *model.Peer) {
	router := model.FamilyExample(p.Address, p.Gateways.Within, p.FromNode.Address.Within)
	source := model.FamilyExample(p.SourceAddress, p.FromNode.SourceAddress.Within)
	if !router.IsValid() && p.Interface == "" { // a connection without a destination would reach the node itself
		v.fail(reason.BadField, "spec.peerAddress", spec.PeerAddress,
			"set peerAddress to an IP address, or set interface")
	}
	if router.IsValid() && source.IsValid() && router.BitLen() != source.BitLen() {
		field := "spec.sourceAddress"
		if !p.SourceAddress.IsValid() {
			field = "spec.fromNode.sourceAddress"
		}
		v.fail(reason.BadField, field, spec.SourceAddress,
			"it is %s but the router's address is %s: use the same family",
			model.FamilyOf(source), model.FamilyOf(router))
	}
}

func (v *validator) defaultGateways(spec *v1beta1.DefaultGateways) model.Gateways {
	g := model.Gateways{Within: v.subnets("spec.defaultGateways.within", spec.Within), Interfaces: spec.Interfaces}
	// A link-local subnet does not restrict anything, because every interface is in it. Without a list of interfaces, a
	// Pod could become a BGP peer by sending router advertisements.
	linkLocal := netip.MustParsePrefix("fe80::/10")
	if len(g.Interfaces) == 0 && slices.ContainsFunc(g.Within, linkLocal.Overlaps) {
		v.fail(reason.BadField, "spec.defaultGateways.interfaces", "",
			"within allows link-local gateways, which any interface can have: list the uplinks")
	}
	return g
}

// nodeAddress converts the optional field of spec.fromNode that takes an IP from a label or annotation of the node.
func (v *validator) nodeAddress(field string, spec *v1beta1.AddressFromNode) model.NodeValue {
	if spec == nil {
		return model.NodeValue{}
	}
	v.checkName("spec.fromNode."+field+".key", spec.Key, keySyntax())
	return model.NodeValue{Key: spec.Key, Within: v.subnets("spec.fromNode."+field+".within", spec.Within)}
}

// nodeASN is like nodeAddress, for an AS number.
func (v *validator) nodeASN(field string, spec *v1beta1.ASNFromNode) model.NodeValue {
	if spec == nil {
		return model.NodeValue{}
	}
	v.checkName("spec.fromNode."+field+".key", spec.Key, keySyntax())
	return model.NodeValue{Key: spec.Key, Min: spec.Min, Max: spec.Max}
}

// subnets parses a list of CIDRs. A malformed one makes the object invalid.
func (v *validator) subnets(field string, texts []string) []netip.Prefix {
	var out []netip.Prefix
	for _, text := range texts {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			v.fail(reason.BadField, field, text, "must be a subnet such as 10.0.0.0/16")
			continue
		}
		out = append(out, p)
	}
	return out
}

// addrOrZero parses an IP. It returns the zero value for an empty or malformed text.
func addrOrZero(text string) netip.Addr {
	ip, _ := netip.ParseAddr(text)
	return ip.Unmap()
}

func durationOr(d *metav1.Duration, fallback time.Duration) time.Duration {
	if d == nil {
		return fallback
	}
	return d.Duration
}
