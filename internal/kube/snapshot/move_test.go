// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

func TestMove(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for value, want := range map[string]model.Move{
		"":                                  {},
		"node2":                             {},
		"node2 soon":                        {},
		" 2026-03-01T12:00:00Z":             {},
		"node2 2026-03-01T12:00:00Z":        {To: "node2", At: at},
		" node2  2026-03-01T12:00:00Z ":     {To: "node2", At: at},
		"node2 2026-03-01T13:00:00.0+01:00": {To: "node2", At: at},
		"node2 2026-03-01T12:00:00Z ::1":    {To: "node2", At: at, IP: netip.IPv6Loopback()},
		"node2 2026-03-01T12:00:00Z all":    {},
		"node2 2026-03-01T12:00:00+24:00":   {},
		"node2 2026-03-01T12:00:00-23:60":   {},
	} {
		got := moveRequest(&corev1.Service{
			Annotations: map[string]string{api.AnnotationL2MoveTo: value},
		})
		if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Errorf("%q (-want +got):\n%s", value, diff)
		}
	}
}
