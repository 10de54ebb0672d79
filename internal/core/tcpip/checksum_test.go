// SPDX-License-Identifier: Apache-2.0

package tcpip_test

import (
	"testing"

	"github.com/heraldlb/herald/internal/core/tcpip"
)

func TestChecksum(t *testing.T) {
	t.Parallel()
	example := []byte{0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7} // RFC 1071 section 3
	for _, tt := range []struct {
		name  string
		parts [][]byte
		want  uint16
	}{
		{"one part", [][]byte{example}, 0x220d},
		{"two parts", [][]byte{example[:2], example[2:]}, 0x220d},
		{"odd length", [][]byte{example[:7]}, 0x2304},
		{"with its checksum", [][]byte{example, {0x22, 0x0d}}, 0},
	} {
		if got := tcpip.Checksum(tt.parts...); got != tt.want {
			t.Errorf("%s: got %#x, want %#x", tt.name, got, tt.want)
		}
	}
}
