// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/heraldlb/herald/internal/core/bgp"
)

const (
	// openFixedSize is the size of the fields of an OPEN that precede the length of its optional parameters.
	openFixedSize = 9
	// extendedMarker takes the place of the first parameter type in an extended OPEN.
	extendedMarker = 255
)

var errTruncatedOpen = errors.New("router sent an OPEN with truncated extended optional parameters (RFC 9072)")

// isExtendedOpen reports whether the body of an OPEN has optional parameters with two-byte lengths. The one-byte length
// may have any value but 0 (RFC 9072, section 2).
func isExtendedOpen(body []byte) bool {
	return len(body) > openFixedSize+1 && body[openFixedSize] != 0 && body[openFixedSize+1] == extendedMarker
}

// decodeExtendedOpen decodes a body for which isExtendedOpen is true. The library does not support this format.
func decodeExtendedOpen(body []byte) (bgp.Message, error) {
	var open packet.BGPOpen
	withoutParameters := slices.Concat(body[:openFixedSize], []byte{0})
	if err := open.DecodeFromBytes(withoutParameters); err != nil {
		return nil, fmt.Errorf("router sent a malformed OPEN: %w", err)
	}
	parameters, _, ok := cutValue(body[openFixedSize+2:], 2)
	if !ok {
		return nil, errTruncatedOpen
	}
	for len(parameters) > 0 {
		value, rest, ok := cutValue(parameters[1:], 2)
		if !ok {
			return nil, errTruncatedOpen
		}
		if parameters[0] == packet.BGP_OPT_CAPABILITY {
			open.OptParams = append(open.OptParams, packet.NewOptionParameterCapability(decodeCapabilities(value)))
		}
		parameters = rest
	}
	o := openFrom(&open)
	o.ExtendedParameters = true
	return o, nil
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

// decodeCapabilities decodes the value of a capabilities parameter. As in an ordinary OPEN, a malformed capability is
// ignored.
func decodeCapabilities(data []byte) (capabilities []packet.ParameterCapabilityInterface) {
	// The library panics on longer values. No capability that Herald uses comes close.
	const maxValueSize = 253
	for len(data) > 0 {
		value, rest, ok := cutValue(data[1:], 1)
		if !ok {
			break
		}
		encoded := data[:len(data)-len(rest)]
		data = rest
		if len(value) > maxValueSize {
			continue
		}
		if c, err := packet.DecodeCapability(encoded); err == nil {
			capabilities = append(capabilities, c)
		}
	}
	return capabilities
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
