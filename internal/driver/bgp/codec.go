// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// restartSeconds is how long a router keeps the routes of a speaker that restarts (RFC 4724).
const restartSeconds = 120

// decode reads a message of a router, except UPDATE. If the library panics, only
// this session ends.
func decode(t bgp.MessageType, body []byte) (msg bgp.Message, err error) {
	defer func() {
		if r := recover(); r != nil {
			msg, err = nil, fmt.Errorf("router sent %s that cannot be read", t)
		}
	}()
	if t == bgp.TypeKeepalive {
		return bgp.Keepalive{}, nil
	}
	header := &packet.BGPHeader{Len: uint16(packet.BGP_HEADER_LENGTH + len(body)), Type: uint8(t)}
	m, err := packet.ParseBGPBody(header, body)
	if err != nil {
		return nil, fmt.Errorf("router sent %s that cannot be read: %w", t, err)
	}
	switch body := m.Body.(type) {
	case *packet.BGPOpen:
		return openFrom(body), nil
	case *packet.BGPNotification:
		return bgp.Notification{Code: body.ErrorCode, Subcode: body.ErrorSubcode, Data: body.Data}, nil
	case *packet.BGPRouteRefresh:
		if body.AFI == packet.AFI_IP6 {
			return bgp.Refresh{Family: model.IPv6}, nil
		}
		return bgp.Refresh{Family: model.IPv4}, nil
	}
	return nil, errors.New("router sent a message of an unknown type")
}

func openFrom(body *packet.BGPOpen) bgp.Open {
	o := bgp.Open{Version: body.Version, AS: uint32(body.MyAS), Hold: time.Duration(body.HoldTime) * time.Second}
	o.RouterID, _ = netip.AddrFromSlice(body.ID)
	multiprotocol := false
	for _, p := range body.OptParams {
		param, ok := p.(*packet.OptionParameterCapability)
		if !ok {
			continue
		}
		for _, c := range param.Capability {
			switch c := c.(type) {
			case *packet.CapMultiProtocol:
				multiprotocol = true
				o.V4 = o.V4 || c.CapValue == packet.RF_IPv4_UC
				o.V6 = o.V6 || c.CapValue == packet.RF_IPv6_UC
			case *packet.CapFourOctetASNumber:
				o.FourByteAS, o.AS = true, c.CapValue
			case *packet.CapExtendedNexthop:
				for _, t := range c.Tuples {
					if t.NLRIAFI == packet.AFI_IP && t.NLRISAFI == packet.SAFI_UNICAST && t.NexthopAFI == packet.AFI_IP6 {
						o.ExtendedNextHop = true
					}
				}
			}
		}
	}
	if !multiprotocol {
		o.V4 = true // RFC 4760, section 8: without the capability, the router speaks IPv4
	}
	return o
}

// encoder turns messages into bytes. internal and fourByteAS are known after the
// router's OPEN.
type encoder struct {
	localAS    uint32
	internal   bool
	fourByteAS bool
}

// encode appends the bytes of a message. It returns the number of BGP messages:
// a large announcement needs several.
func (e *encoder) encode(buf []byte, m bgp.Message) ([]byte, int, error) {
	switch m := m.(type) {
	case bgp.Open:
		return appendMessages(buf, openBytes(m))
	case bgp.Keepalive:
		return appendMessages(buf, packet.NewBGPKeepAliveMessage())
	case bgp.Notification:
		return appendMessages(buf, packet.NewBGPNotificationMessage(m.Code, m.Subcode, m.Data))
	case bgp.Update:
		return appendMessages(buf, e.updates(m)...)
	}
	return buf, 0, fmt.Errorf("no bytes for a message of type %T", m)
}

func appendMessages(buf []byte, messages ...*packet.BGPMessage) ([]byte, int, error) {
	for _, m := range messages {
		b, err := m.Serialize()
		if err != nil {
			return buf, 0, fmt.Errorf("encode %s: %w", bgp.MessageType(m.Header.Type), err)
		}
		buf = append(buf, b...)
	}
	return buf, len(messages), nil
}

func openBytes(o bgp.Open) *packet.BGPMessage {
	var caps []packet.ParameterCapabilityInterface
	var restart []*packet.CapGracefulRestartTuple
	for _, f := range []struct {
		on     bool
		family packet.RouteFamily
	}{{o.V4, packet.RF_IPv4_UC}, {o.V6, packet.RF_IPv6_UC}} {
		if f.on {
			caps = append(caps, packet.NewCapMultiProtocol(f.family))
			// The kernel forwards traffic also while the speaker restarts.
			restart = append(restart, packet.NewCapGracefulRestartTuple(f.family, true))
		}
	}
	caps = append(caps, packet.NewCapRouteRefresh(), packet.NewCapFourOctetASNumber(o.AS))
	if o.ExtendedNextHop {
		caps = append(caps, packet.NewCapExtendedNexthop([]*packet.CapExtendedNexthopTuple{
			packet.NewCapExtendedNexthopTuple(packet.RF_IPv4_UC, packet.AFI_IP6),
		}))
	}
	if o.GracefulRestart {
		// "Restarting" tells the router not to wait for routes of this node, which never has any for it.
		caps = append(caps, packet.NewCapGracefulRestart(true, false, restartSeconds, restart))
	}
	return packet.NewBGPOpenMessage(twoBytes(o.AS), uint16(o.Hold/time.Second), o.RouterID.String(),
		[]packet.OptionParameterInterface{packet.NewOptionParameterCapability(caps)})
}

func twoBytes(as uint32) uint16 {
	if as > math.MaxUint16 {
		return bgp.TransAS
	}
	return uint16(as)
}

func routeFamily(f model.Family) packet.RouteFamily {
	if f == model.IPv4 {
		return packet.RF_IPv4_UC
	}
	return packet.RF_IPv6_UC
}

// chunks splits prefixes into parts of at most size bytes.
func chunks(prefixes []netip.Prefix, size int) [][]netip.Prefix {
	var out [][]netip.Prefix
	start, used := 0, 0
	for i, p := range prefixes {
		n := 1 + (p.Bits()+7)/8
		if used+n > size {
			out = append(out, prefixes[start:i])
			start, used = i, 0
		}
		used += n
	}
	return append(out, prefixes[start:])
}

// updates returns the messages for an Update. IPv4 routes with an IPv4 next hop are
// encoded as in RFC 4271, all others in MP_REACH_NLRI and MP_UNREACH_NLRI, which must be
// the first attribute (RFC 7606, section 5.1).
func (e *encoder) updates(u bgp.Update) []*packet.BGPMessage {
	if len(u.Prefixes) == 0 {
		return []*packet.BGPMessage{packet.NewEndOfRib(routeFamily(u.Family))}
	}
	var attrs []packet.PathAttributeInterface
	if u.NextHop.IsValid() {
		attrs = e.attributes(u)
	}
	const reach = 4 + 3 + 1 + 32 + 1 // MP_REACH_NLRI: header, family, next hops and their length, reserved
	const lengths = 4                // of prefixes and attributes
	room := packet.BGP_MAX_MESSAGE_LENGTH - packet.BGP_HEADER_LENGTH - lengths - reach
	for _, attr := range attrs {
		room -= attr.Len()
	}
	var out []*packet.BGPMessage
	for _, part := range chunks(u.Prefixes, room) {
		switch {
		case u.Family == model.IPv4 && !u.NextHop.IsValid():
			out = append(out, packet.NewBGPUpdateMessage(prefixes4(part), nil, nil))
		case u.Family == model.IPv4 && u.NextHop.Is4():
			out = append(out, packet.NewBGPUpdateMessage(nil, attrs, prefixes4(part)))
		case !u.NextHop.IsValid():
			out = append(out, packet.NewBGPUpdateMessage(nil, []packet.PathAttributeInterface{packet.NewPathAttributeMpUnreachNLRI(prefixes(u.Family, part))}, nil))
		default:
			mp := packet.NewPathAttributeMpReachNLRI(u.NextHop.String(), prefixes(u.Family, part))
			if u.LinkLocal.IsValid() {
				mp.LinkLocalNexthop = u.LinkLocal.AsSlice()
			}
			out = append(out, packet.NewBGPUpdateMessage(nil, append([]packet.PathAttributeInterface{mp}, attrs...), nil))
		}
	}
	return out
}

// attributes returns all attributes but MP_REACH_NLRI, by type.
func (e *encoder) attributes(a bgp.Update) []packet.PathAttributeInterface {
	length := 1 + int(a.Prepend) // of the AS path
	attrs := []packet.PathAttributeInterface{
		packet.NewPathAttributeOrigin(packet.BGP_ORIGIN_ATTR_TYPE_IGP),
		packet.NewPathAttributeAsPath(e.path(length)),
	}
	if a.Family == model.IPv4 && a.NextHop.Is4() {
		attrs = append(attrs, packet.NewPathAttributeNextHop(a.NextHop.String()))
	}
	if a.MED > 0 {
		attrs = append(attrs, packet.NewPathAttributeMultiExitDisc(a.MED))
	}
	if e.internal {
		attrs = append(attrs, packet.NewPathAttributeLocalPref(a.LocalPref))
	}
	if len(a.Communities) > 0 {
		attrs = append(attrs, packet.NewPathAttributeCommunities(a.Communities))
	}
	if a.Bandwidth > 0 {
		attrs = append(attrs, packet.NewPathAttributeExtendedCommunities([]packet.ExtendedCommunityInterface{e.bandwidth(a.Bandwidth)}))
	}
	if !e.internal && !e.fourByteAS && e.localAS > math.MaxUint16 {
		attrs = append(attrs, packet.NewPathAttributeAs4Path([]*packet.As4PathParam{e.path4(length)}))
	}
	if len(a.Large) > 0 {
		large := make([]*packet.LargeCommunity, len(a.Large))
		for i, c := range a.Large {
			large[i] = packet.NewLargeCommunity(c.Global, c.Local1, c.Local2)
		}
		attrs = append(attrs, packet.NewPathAttributeLargeCommunities(large))
	}
	return attrs
}

func (e *encoder) path(length int) []packet.AsPathParamInterface {
	switch {
	case e.internal:
		return nil
	case e.fourByteAS:
		return []packet.AsPathParamInterface{e.path4(length)}
	}
	return []packet.AsPathParamInterface{packet.NewAsPathParam(packet.BGP_ASPATH_ATTR_TYPE_SEQ, slices.Repeat([]uint16{twoBytes(e.localAS)}, length))}
}

func (e *encoder) path4(length int) *packet.As4PathParam {
	return packet.NewAs4PathParam(packet.BGP_ASPATH_ATTR_TYPE_SEQ, slices.Repeat([]uint32{e.localAS}, length))
}

// bandwidth returns the link bandwidth community. Over an external session it
// must be the transitive type, or some routers ignore it.
func (e *encoder) bandwidth(bytesPerSecond float32) packet.ExtendedCommunityInterface {
	if e.internal {
		return packet.NewLinkBandwidthExtended(twoBytes(e.localAS), bytesPerSecond)
	}
	value := make([]byte, 7)
	value[0] = byte(packet.EC_SUBTYPE_LINK_BANDWIDTH)
	binary.BigEndian.PutUint16(value[1:], twoBytes(e.localAS))
	binary.BigEndian.PutUint32(value[3:], math.Float32bits(bytesPerSecond))
	return packet.NewUnknownExtended(packet.EC_TYPE_TRANSITIVE_TWO_OCTET_AS_SPECIFIC, value)
}

func prefixes4(list []netip.Prefix) []*packet.IPAddrPrefix {
	out := make([]*packet.IPAddrPrefix, len(list))
	for i, p := range list {
		out[i] = packet.NewIPAddrPrefix(uint8(p.Bits()), p.Addr().String())
	}
	return out
}

func prefixes(f model.Family, list []netip.Prefix) []packet.AddrPrefixInterface {
	out := make([]packet.AddrPrefixInterface, len(list))
	for i, p := range list {
		if f == model.IPv4 {
			out[i] = packet.NewIPAddrPrefix(uint8(p.Bits()), p.Addr().String())
		} else {
			out[i] = packet.NewIPv6AddrPrefix(uint8(p.Bits()), p.Addr().String())
		}
	}
	return out
}
