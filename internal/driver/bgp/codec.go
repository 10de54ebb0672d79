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

// decode decodes the body of any message but UPDATE. It turns a panic of the library into an error, so that only this
// session ends.
func decode(t bgp.MessageType, body []byte) (msg bgp.Message, err error) {
	defer func() {
		if r := recover(); r != nil {
			msg = nil
			err = fmt.Errorf("router sent %s that cannot be parsed", t)
		}
	}()
	if t == bgp.TypeKeepalive {
		return bgp.Keepalive{}, nil
	}
	if t == bgp.TypeOpen {
		return decodeOpen(body)
	}
	header := &packet.BGPHeader{Len: uint16(packet.BGP_HEADER_LENGTH + len(body)), Type: uint8(t)}
	m, err := packet.ParseBGPBody(header, body)
	if err != nil {
		return nil, fmt.Errorf("router sent %s that cannot be parsed: %w", t, err)
	}
	switch body := m.Body.(type) {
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

// encoder encodes the messages of one session. internal and fourByteAS are known after the router's OPEN.
type encoder struct {
	localAS    uint32
	internal   bool // the session is iBGP
	fourByteAS bool // the router supports RFC 6793
}

// encode appends the encoded message to buf. It also returns the number of messages on the wire, because a large Update
// needs several.
func (e *encoder) encode(buf []byte, m bgp.Message) ([]byte, int, error) {
	switch m := m.(type) {
	case bgp.Open:
		if m.ExtendedParameters {
			return appendExtendedOpen(buf, m)
		}
		return appendMessages(buf, openMessage(m))
	case bgp.Keepalive:
		return appendMessages(buf, packet.NewBGPKeepAliveMessage())
	case bgp.Notification:
		return appendMessages(buf, packet.NewBGPNotificationMessage(m.Code, m.Subcode, m.Data))
	case bgp.Update:
		return appendMessages(buf, e.updates(m)...)
	}
	return buf, 0, fmt.Errorf("cannot encode a message of type %T", m)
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

// openMessage returns the OPEN to send, with its capabilities.
func openMessage(o bgp.Open) *packet.BGPMessage {
	var families []packet.RouteFamily
	if o.V4 {
		families = append(families, packet.RF_IPv4_UC)
	}
	if o.V6 {
		families = append(families, packet.RF_IPv6_UC)
	}
	var caps []packet.ParameterCapabilityInterface
	for _, family := range families {
		caps = append(caps, packet.NewCapMultiProtocol(family))
	}
	caps = append(caps, packet.NewCapRouteRefresh(), packet.NewCapFourOctetASNumber(o.AS))
	if o.ExtendedNextHop {
		caps = append(caps, packet.NewCapExtendedNexthop([]*packet.CapExtendedNexthopTuple{
			packet.NewCapExtendedNexthopTuple(packet.RF_IPv4_UC, packet.AFI_IP6),
		}))
	}
	caps = append(caps, restartCapability(o, families))
	return packet.NewBGPOpenMessage(twoBytes(o.AS), uint16(o.Hold/time.Second), o.RouterID.String(),
		[]packet.OptionParameterInterface{packet.NewOptionParameterCapability(caps)})
}

// restartCapability returns the graceful restart capability (RFC 4724, section 3). Every OPEN has one, because a
// restarting router waits only for the routes of neighbors that send it.
func restartCapability(o bgp.Open, families []packet.RouteFamily) *packet.CapGracefulRestart {
	if !o.GracefulRestart {
		return packet.NewCapGracefulRestart(false, false, 0, nil)
	}
	var preserved []*packet.CapGracefulRestartTuple
	for _, family := range families {
		preserved = append(preserved, packet.NewCapGracefulRestartTuple(family, o.Forwarding))
	}
	return packet.NewCapGracefulRestart(o.Restarted, false, uint16(o.RestartTime/time.Second), preserved)
}

// twoBytes returns an AS number for a field of two bytes, which is AS_TRANS if it does not fit (RFC 6793).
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

// chunks splits prefixes into parts whose encoding has at most size bytes.
func chunks(prefixes []netip.Prefix, size int) [][]netip.Prefix {
	var out [][]netip.Prefix
	var start, used int
	for i, p := range prefixes {
		n := 1 + (p.Bits()+7)/8
		if used+n > size {
			out = append(out, prefixes[start:i])
			start = i
			used = 0
		}
		used += n
	}
	return append(out, prefixes[start:])
}

// updates returns the messages for an Update, as many as its prefixes need. An Update without a next hop is a
// withdrawal, and one without prefixes is End-of-RIB.
func (e *encoder) updates(u bgp.Update) []*packet.BGPMessage {
	if len(u.Prefixes) == 0 {
		return []*packet.BGPMessage{packet.NewEndOfRib(routeFamily(u.Family))}
	}
	var attrs []packet.PathAttributeInterface
	if u.NextHop.IsValid() {
		attrs = e.attributes(u)
	}
	const (
		reachOverhead = 4 + 3 + 1 + 32 + 1 // MP_REACH_NLRI: header, family, next hops and their length, reserved
		lengthFields  = 4                  // of the withdrawn routes and of the attributes
	)
	room := packet.BGP_MAX_MESSAGE_LENGTH - packet.BGP_HEADER_LENGTH - lengthFields - reachOverhead
	for _, attr := range attrs {
		room -= attr.Len()
	}
	var out []*packet.BGPMessage
	for _, part := range chunks(u.Prefixes, room) {
		out = append(out, updateMessage(u, attrs, part))
	}
	return out
}

// updateMessage returns one UPDATE for part of the prefixes of u. IPv4 withdrawals and IPv4 routes with an IPv4 next
// hop are encoded as in RFC 4271. All others go into MP_REACH_NLRI or MP_UNREACH_NLRI (RFC 4760), which must be the
// first attribute (RFC 7606, section 5.1).
func updateMessage(u bgp.Update, attrs []packet.PathAttributeInterface, part []netip.Prefix) *packet.BGPMessage {
	withdraw := !u.NextHop.IsValid()
	switch {
	case u.Family == model.IPv4 && withdraw:
		return packet.NewBGPUpdateMessage(prefixes4(part), nil, nil)
	case u.Family == model.IPv4 && u.NextHop.Is4():
		return packet.NewBGPUpdateMessage(nil, attrs, prefixes4(part))
	case withdraw:
		unreach := packet.NewPathAttributeMpUnreachNLRI(prefixes(u.Family, part))
		return packet.NewBGPUpdateMessage(nil, []packet.PathAttributeInterface{unreach}, nil)
	}
	reach := packet.NewPathAttributeMpReachNLRI(u.NextHop.String(), prefixes(u.Family, part))
	if u.LinkLocal.IsValid() {
		reach.LinkLocalNexthop = u.LinkLocal.AsSlice()
	}
	return packet.NewBGPUpdateMessage(nil, append([]packet.PathAttributeInterface{reach}, attrs...), nil)
}

// attributes returns all path attributes but MP_REACH_NLRI, sorted by their type codes.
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
		communities := []packet.ExtendedCommunityInterface{e.bandwidth(a.Bandwidth)}
		attrs = append(attrs, packet.NewPathAttributeExtendedCommunities(communities))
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

// path returns the AS_PATH: the local AS repeated length times, or nothing for iBGP.
func (e *encoder) path(length int) []packet.AsPathParamInterface {
	switch {
	case e.internal:
		return nil
	case e.fourByteAS:
		return []packet.AsPathParamInterface{e.path4(length)}
	}
	sequence := slices.Repeat([]uint16{twoBytes(e.localAS)}, length)
	return []packet.AsPathParamInterface{packet.NewAsPathParam(packet.BGP_ASPATH_ATTR_TYPE_SEQ, sequence)}
}

// path4 returns an AS_SEQUENCE of four-byte AS numbers: the local AS repeated length times.
func (e *encoder) path4(length int) *packet.As4PathParam {
	return packet.NewAs4PathParam(packet.BGP_ASPATH_ATTR_TYPE_SEQ, slices.Repeat([]uint32{e.localAS}, length))
}

// bandwidth returns the link bandwidth community. On an eBGP session it must be of the transitive type, or some
// routers ignore it.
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

// prefixes4 converts IPv4 prefixes for the NLRI and withdrawn routes fields of RFC 4271.
func prefixes4(list []netip.Prefix) []*packet.IPAddrPrefix {
	out := make([]*packet.IPAddrPrefix, len(list))
	for i, p := range list {
		out[i] = packet.NewIPAddrPrefix(uint8(p.Bits()), p.Addr().String())
	}
	return out
}

// prefixes converts prefixes of a family for MP_REACH_NLRI and MP_UNREACH_NLRI.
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
