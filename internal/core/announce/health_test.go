// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Each result of the health checks on the owner says what to do, in the fault of the node or in the Service's outcome.
func TestHealthTexts(t *testing.T) {
	t.Parallel()
	plan, key := outcomes(func(*model.Snapshot) {})
	failing := func(passesThrough model.NodeName) []health.Failure {
		target := netip.MustParseAddrPort("192.0.2.1:80")
		return []health.Failure{{Target: target, Service: key, Announced: true, PassesThrough: passesThrough}}
	}
	off := []string{"net.ipv4.ip_forward"}
	for _, tt := range []struct {
		health        announce.Health
		node, service reason.Code
		says          string
	}{
		{announce.Health{Failures: failing("b")}, reason.DataPathFailed, reason.DataPathFailed, "FORWARD policy"},
		{
			announce.Health{Failures: failing("b"), ConntrackFull: true},
			reason.DataPathFailed, reason.DataPathFailed, "raise net.netfilter.nf_conntrack_max",
		},
		{announce.Health{Failures: failing("")}, "", reason.ConnectionsUnanswered, "NetworkPolicy"},
		{
			announce.Health{Failures: failing(""), ForwardingOff: off},
			reason.ForwardingOff, reason.ConnectionsUnanswered, "set net.ipv4.ip_forward=1",
		},
		{announce.Health{KubeProxy: readiness.KubeProxyDown}, reason.KubeProxyDown, reason.Announcing, "not running"},
	} {
		reports := &announce.Reports{
			Speakers: speakers("a:", "b:"),
			Services: map[model.ServiceKey][]announce.Report{key: {{Node: "a"}}},
		}
		reports.Speakers["a"].Health = tt.health
		fault := reports.Faults()["a"]
		if fault.Code != tt.node || (tt.node != "" && !strings.Contains(fault.Text, tt.says)) {
			t.Errorf("the node has %v, want %s with %q", fault, tt.node, tt.says)
		}
		why := plan.Outcomes(reports).Outcome(key, answeredBy("a")).Reason
		advises := strings.Contains(why.Text, tt.says)
		if why.Code != tt.service || advises == why.Good() {
			t.Errorf("the Service has %v, want %s with %q", why, tt.service, tt.says)
		}
	}
	if why := announce.Recovered("a"); why.Code != reason.NodeHealthy || !why.Good() {
		t.Errorf("a node that has recovered has %v", why)
	}
}
