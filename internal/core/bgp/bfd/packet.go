// SPDX-License-Identifier: Apache-2.0

package bfd

import (
	"encoding/binary"
	"errors"
	"time"
)

// State is a session's state (RFC 5880 section 4.1), as in packets.
type State uint8

// States.
const (
	AdminDown State = iota
	Down
	Init
	Up
)

// String implements fmt.Stringer.
func (s State) String() string { return [...]string{"AdminDown", "Down", "Init", "Up"}[s] }

// Diagnostic is the reason for the last change of state (RFC 5880 section 4.1), as in packets.
type Diagnostic uint8

// The diagnostics that matter here.
const (
	NoDiagnostic         Diagnostic = 0
	DetectionExpired     Diagnostic = 1
	NeighborDown         Diagnostic = 3
	AdministrativelyDown Diagnostic = 7
)

// Packet is a control packet (RFC 5880 section 4.1). Intervals are in microseconds, as on the wire.
//
//	|Vers |  Diag   |Sta|P|F|C|A|D|M|  Detect Mult  |    Length     |
//	|                       My Discriminator                        |
//	|                      Your Discriminator                       |
//	|                    Desired Min TX Interval                    |
//	|                   Required Min RX Interval                    |
//	|                 Required Min Echo RX Interval                 |
type Packet struct {
	State      State
	Diagnostic Diagnostic
	Poll       bool
	Final      bool
	Multiplier uint8

	MyDiscriminator, YourDiscriminator uint32

	DesiredMinTx, RequiredMinRx, RequiredMinEchoRx uint32
}

// Size is the length of a packet in bytes. Packets with authentication are longer, and not supported.
const Size = 24

const (
	version = 1

	flagPoll       = 1 << 5
	flagFinal      = 1 << 4
	flagAuth       = 1 << 2
	flagMultipoint = 1 << 0
)

var errMalformed = errors.New("not a BFD packet")

// Parse decodes the payload of a UDP packet. It returns an error if the packet fails one of those checks of RFC 5880
// section 6.8.6 that need no session. It allocates nothing.
func Parse(b []byte) (Packet, error) {
	if !validHeader(b) {
		return Packet{}, errMalformed
	}
	p := Packet{
		Diagnostic: Diagnostic(b[0] & 0x1f),
		State:      State(b[1] >> 6),
		Poll:       b[1]&flagPoll != 0,
		Final:      b[1]&flagFinal != 0,
		Multiplier: b[2],

		MyDiscriminator:   binary.BigEndian.Uint32(b[4:]),
		YourDiscriminator: binary.BigEndian.Uint32(b[8:]),
		DesiredMinTx:      binary.BigEndian.Uint32(b[12:]),
		RequiredMinRx:     binary.BigEndian.Uint32(b[16:]),
		RequiredMinEchoRx: binary.BigEndian.Uint32(b[20:]),
	}
	if !p.validFields() {
		return Packet{}, errMalformed
	}
	return p, nil
}

// validHeader reports whether a packet has the right version and length, and no unsupported flag.
func validHeader(b []byte) bool {
	if len(b) < Size || b[0]>>5 != version {
		return false
	}
	length := int(b[3])
	unsupportedFlags := b[1] & (flagAuth | flagMultipoint)
	return Size <= length && length <= len(b) && unsupportedFlags == 0
}

// validFields reports whether a packet has a multiplier, and the discriminators that its state requires.
func (p *Packet) validFields() bool {
	if p.Multiplier == 0 || p.MyDiscriminator == 0 {
		return false
	}
	return p.YourDiscriminator != 0 || p.State == Down || p.State == AdminDown
}

// Append appends the encoded packet to b. It has no authentication section.
func (p *Packet) Append(b []byte) []byte {
	flags := byte(p.State) << 6
	if p.Poll {
		flags |= flagPoll
	}
	if p.Final {
		flags |= flagFinal
	}
	b = append(b, version<<5|byte(p.Diagnostic)&0x1f, flags, p.Multiplier, Size)
	b = binary.BigEndian.AppendUint32(b, p.MyDiscriminator)
	b = binary.BigEndian.AppendUint32(b, p.YourDiscriminator)
	b = binary.BigEndian.AppendUint32(b, p.DesiredMinTx)
	b = binary.BigEndian.AppendUint32(b, p.RequiredMinRx)
	return binary.BigEndian.AppendUint32(b, p.RequiredMinEchoRx)
}

// micros converts an interval to the wire format: microseconds in 32 bits, so an hour and 11 minutes at most.
func micros(d time.Duration) uint32 { return uint32(d / time.Microsecond) }

// duration is the reverse of micros.
func duration(us uint32) time.Duration { return time.Duration(us) * time.Microsecond }
