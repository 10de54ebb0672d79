// SPDX-License-Identifier: Apache-2.0

package status

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// TestEachFactHasACondition checks that the types and reasons alone are enough to read a Record back.
func TestEachFactHasACondition(t *testing.T) {
	t.Parallel()
	tentative := []netip.Addr{netip.MustParseAddr("192.0.2.9")}
	record := snapshot.Record{
		IPs:       []netip.Addr{tentative[0], netip.MustParseAddr("192.0.2.10")},
		Tentative: tentative,
		Announcer: announce.Announcer{LastOwner: "node1"},
	}
	var svc corev1.Service
	setRecord(&svc, record, time.Unix(1e9, 0))

	got := map[string]reason.Code{}
	for i, c := range svc.Status.Conditions {
		got[c.Type] = reason.Code(c.Reason)
		svc.Status.Conditions[i].Message = ""
	}
	want := map[string]reason.Code{
		"ip.heraldlb.io/192.0.2.9":  reason.NeverAnnounced,
		"ip.heraldlb.io/192.0.2.10": reason.IPEstablished,
		"l2.heraldlb.io/node1":      reason.LastNode,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("conditions (-want +got):\n%s", diff)
	}
	inAnyOrder := cmp.Options{cmpopts.EquateComparable(netip.Addr{}), cmpopts.SortSlices(netip.Addr.Less)}
	if diff := cmp.Diff(record, snapshot.RecordOf(&svc), inAnyOrder); diff != "" {
		t.Errorf("record (-want +got):\n%s", diff)
	}
}
