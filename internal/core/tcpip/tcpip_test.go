// SPDX-License-Identifier: Apache-2.0

package tcpip

import (
	"net/netip"
	"testing"
)

// That kernels accept the checksums is shown by the tests of speaker/datapath.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	for _, ends := range [][2]string{{"192.0.2.1:40000", "192.0.2.9:80"}, {"[fd00::1]:40000", "[fd00::9]:443"}} {
		sent := Segment{
			Source:      netip.MustParseAddrPort(ends[0]),
			Destination: netip.MustParseAddrPort(ends[1]),
			Seq:         0xfedcba98,
			Ack:         7,
			Flags:       SYN | ACK,
		}
		packet := sent.Packet()
		if got, ok := Parse(packet); !ok || got != sent {
			t.Errorf("Parse = %+v, %v; want %+v", got, ok, sent)
		}
		for length := range packet {
			if _, ok := Parse(packet[:length]); ok {
				t.Errorf("%s: the first %d bytes are taken for a segment", ends[0], length)
			}
		}
	}
}
