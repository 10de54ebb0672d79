// SPDX-License-Identifier: Apache-2.0

package handoffchain_test

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/handoffchain"
)

func TestWire(t *testing.T) {
	t.Parallel()
	vips := handoffchain.VIPSet{vip(2), netip.IPv6Loopback()}
	want := handoffchain.Membership{Forwarding: true, Addr: vip(1), VIPs: vips}
	if diff := cmp.Diff(want, handoffchain.Decode(want.Encode()), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"", "\x01", "\x01\x04abc", "\x02\x04abcd", "\x01\x04abcd\x04bbbb\x04aaaa"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data string) {
		if m := handoffchain.Decode(data); m.Forwarding && (m.Encode() != data || !m.VIPs.Valid()) {
			t.Errorf("%q is decoded as %+v", data, m)
		}
	})
}
