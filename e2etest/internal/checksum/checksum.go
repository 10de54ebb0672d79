// SPDX-License-Identifier: Apache-2.0

// Package checksum computes the checksum of the packets that the lab crafts.
package checksum

import "encoding/binary"

// Internet returns the Internet checksum (RFC 1071) of the parts, each padded with zero to an even length. It is 0
// for data that contains its correct checksum.
func Internet(parts ...[]byte) uint16 {
	var sum uint32
	for _, part := range parts {
		for ; len(part) >= 2; part = part[2:] {
			sum += uint32(binary.BigEndian.Uint16(part))
		}
		if len(part) == 1 {
			sum += uint32(part[0]) << 8
		}
	}
	sum = sum>>16 + sum&0xffff
	return ^uint16(sum + sum>>16)
}
