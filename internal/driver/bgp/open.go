// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"

	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/heraldlb/herald/internal/core/bgp"
)

const (
	// openFixedSize is the size of the fields of an OPEN that precede the length of its optional parameters.
	openFixedSize = 9
	// extendedMarker takes the place of the first parameter type in an extended OPEN.
	extendedMarker = 255
)

var errTruncatedOpen = errors.New("router sent an OPEN that cannot be parsed: a field is truncated")

// isExtendedOpen reports whether the body of an OPEN has optional parameters with two-byte lengths. The one-byte length
// may have any value but 0 (RFC 9072, section 2).
func isExtendedOpen(body []byte) bool {
	return len(body) > openFixedSize+1 && body[openFixedSize] != 0 && body[openFixedSize+1] == extendedMarker
}

// decodeOpen decodes the body of an OPEN in either format. It does not use the library, which lacks the extended
// format, and silently drops all capabilities after one that it considers malformed.
func decodeOpen(body []byte) (bgp.Message, error) {
	capabilities, ok := capabilitiesOf(body)
	if !ok {
		return nil, errTruncatedOpen
	}
	o := bgp.Open{
		Version:            body[0],
		AS:                 uint32(binary.BigEndian.Uint16(body[1:])),
		Hold:               time.Duration(binary.BigEndian.Uint16(body[3:])) * time.Second,
		RouterID:           netip.AddrFrom4([4]byte(body[5:])),
		ExtendedParameters: isExtendedOpen(body),
	}
	var families []packet.RouteFamily
	for _, c := range capabilities { // unknown and malformed ones are ignored
		switch code := packet.BGPCapabilityCode(c.code); {
		case code == packet.BGP_CAP_MULTIPROTOCOL && len(c.value) == 4:
			families = append(families, packet.AfiSafiToRouteFamily(binary.BigEndian.Uint16(c.value), c.value[3]))
		case code == packet.BGP_CAP_FOUR_OCTET_AS_NUMBER && len(c.value) == 4:
			o.FourByteAS = true
			o.AS = binary.BigEndian.Uint32(c.value)
		case code == packet.BGP_CAP_EXTENDED_NEXTHOP && allowsIPv4OverIPv6(c.value):
			o.ExtendedNextHop = true
		case code == packet.BGP_CAP_GRACEFUL_RESTART && len(c.value) >= 2:
			o.RestartHelper = true
		}
	}
	// Without the multiprotocol capability, the router speaks IPv4 (RFC 4760, section 8).
	o.V4 = len(families) == 0 || slices.Contains(families, packet.RF_IPv4_UC)
	o.V6 = slices.Contains(families, packet.RF_IPv6_UC)
	return o, nil
}

// allowsIPv4OverIPv6 reports whether the value of an extended next hop capability allows IPv4 unicast routes with an
// IPv6 next hop (RFC 8950).
func allowsIPv4OverIPv6(value []byte) bool {
	want := []byte{0, packet.AFI_IP, 0, packet.SAFI_UNICAST, 0, packet.AFI_IP6}
	for entry := range slices.Chunk(value, len(want)) {
		if slices.Equal(entry, want) {
			return true
		}
	}
	return false
}

// capabilitiesOf returns the capabilities (RFC 5492) in all optional parameters of an OPEN. It reports false if any
// field of the body is truncated.
func capabilitiesOf(body []byte) ([]tlv, bool) {
	if len(body) < openFixedSize {
		return nil, false
	}
	data := body[openFixedSize:]
	lengthSize := 1
	if isExtendedOpen(body) {
		data = data[2:] // the one-byte length and extendedMarker
		lengthSize = 2
	}
	data, _, ok := cutValue(data, lengthSize)
	if !ok {
		return nil, false
	}
	parameters, ok := splitTLVs(data, lengthSize)
	if !ok {
		return nil, false
	}
	var all []tlv
	for _, p := range parameters {
		if p.code != packet.BGP_OPT_CAPABILITY {
			continue
		}
		capabilities, ok := splitTLVs(p.value, 1)
		if !ok {
			return nil, false
		}
		all = append(all, capabilities...)
	}
	return all, true
}

// appendExtendedOpen is encoder.encode for an OPEN in the extended format. It rewrites the ordinary encoding, which has
// exactly one optional parameter.
func appendExtendedOpen(buf []byte, o bgp.Open) ([]byte, int, error) {
	const (
		markerSize          = 16
		fixedEnd            = packet.BGP_HEADER_LENGTH + openFixedSize
		capabilitiesStart   = fixedEnd + 3 // after the total length, and the parameter's type and length
		parameterHeaderSize = 3
	)
	ordinary, _, err := appendMessages(nil, openMessage(o))
	if err != nil {
		return buf, 0, err
	}
	capabilities := ordinary[capabilitiesStart:]
	msg := slices.Concat(ordinary[:fixedEnd], []byte{extendedMarker, extendedMarker})
	msg = binary.BigEndian.AppendUint16(msg, uint16(parameterHeaderSize+len(capabilities)))
	msg = append(msg, packet.BGP_OPT_CAPABILITY)
	msg = binary.BigEndian.AppendUint16(msg, uint16(len(capabilities)))
	msg = append(msg, capabilities...)
	binary.BigEndian.PutUint16(msg[markerSize:], uint16(len(msg)))
	return append(buf, msg...), 1, nil
}

// tlv is an optional parameter or a capability. Both are encoded as type, length and value.
type tlv struct {
	code  uint8
	value []byte
}

// splitTLVs splits data into TLVs whose lengths have one or two bytes. It reports false if the last is truncated.
func splitTLVs(data []byte, lengthSize int) ([]tlv, bool) {
	var out []tlv
	for len(data) > 0 {
		value, rest, ok := cutValue(data[1:], lengthSize)
		if !ok {
			return nil, false
		}
		out = append(out, tlv{code: data[0], value: value})
		data = rest
	}
	return out, true
}

// cutValue splits off a value that is prefixed with its length, in one or two bytes. It reports false if data is too
// short.
func cutValue(data []byte, lengthSize int) (value, rest []byte, ok bool) {
	if len(data) < lengthSize {
		return nil, nil, false
	}
	length := int(data[0])
	if lengthSize == 2 {
		length = int(binary.BigEndian.Uint16(data))
	}
	data = data[lengthSize:]
	if len(data) < length {
		return nil, nil, false
	}
	return data[:length], data[length:], true
}
