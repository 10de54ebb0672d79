// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func TestRecordCache(t *testing.T) {
	t.Parallel()
	const valid = `{"version":1,"ips":["192.0.2.1"],"announcer":{"lastOwner":"n1"}}`
	var cache RecordCache
	for _, text := range []string{"", "malformed", valid} {
		want := snapshot.DecodeRecord(text)
		if diff := cmp.Diff(want, cache.Decode(text), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Errorf("%q (-want +got):\n%s", text, diff)
		}
	}
	firstIP := func() *netip.Addr { return &cache.Decode(valid).IPs[0] }
	cached := firstIP()
	cache.Trim(2)
	if firstIP() != cached {
		t.Error("a record is decoded again")
	}
	cache.Trim(1)
	if firstIP() == cached {
		t.Error("three records are kept for one Service")
	}
}
