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

func TestFaults(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		health   announce.Health
		want     reason.Code
		wantText string
	}{
		{announce.Health{Unanswered: []health.Port{{}}, ConntrackFull: true}, "", ""},
		{announce.Health{ForwardingOff: []string{"ip_forward"}}, reason.ForwardingOff, "set ip_forward=1"},
		{announce.Health{KubeProxy: readiness.KubeProxyDown}, reason.KubeProxyDown, "not running"},
	} {
		reports := &announce.Reports{Speakers: speakers("a:", "b:")}
		reports.Speakers["a"].Health = tt.health
		if fault := reports.Faults()["a"]; fault.Code != tt.want || !strings.Contains(fault.Text, tt.wantText) {
			t.Errorf("the node has %v, want %q with %q", fault, tt.want, tt.wantText)
		}
	}
	if why := announce.Recovered("a"); why.Code != reason.NodeHealthy || !why.Good() {
		t.Errorf("a node that has recovered has %v", why)
	}
}

// Both nodes report unanswered clients. Only those that announce the Service count, and it stays announced.
func TestUnanswered(t *testing.T) {
	t.Parallel()
	const prefix = "most new TCP connections to 192.0.2.1:80 get no answer on "
	const conntrack = `; on node "b", the conntrack table is full: raise net.netfilter.nf_conntrack_max`
	up := announce.Sessions{Up: []string{"tor"}}
	for _, tt := range []struct {
		name     string
		change   func(*model.Snapshot)
		owners   []announce.Report
		sessions map[model.NodeName]announce.Sessions
		want     string
	}{
		{
			name: "L2", change: func(*model.Snapshot) {}, owners: []announce.Report{{Node: "a"}},
			want: prefix + `node "a": clients retransmit their SYNs`,
		},
		{
			name: "BGP", change: byBGP, sessions: map[model.NodeName]announce.Sessions{"a": up, "b": up},
			want: prefix + `nodes "a", "b": clients retransmit their SYNs` + conntrack,
		},
		{
			name: "BGP with one session", change: byBGP, sessions: map[model.NodeName]announce.Sessions{"b": up},
			want: prefix + `node "b": clients retransmit their SYNs` + conntrack,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			plan, key := outcomes(tt.change)
			reports := &announce.Reports{
				Speakers: speakers("a:", "b:"),
				Services: map[model.Part][]announce.Report{key.Whole(): tt.owners},
				Sessions: tt.sessions,
			}
			ports := []health.Port{{Service: key, Target: netip.MustParseAddrPort("192.0.2.1:80")}}
			reports.Speakers["a"].Health = announce.Health{Unanswered: ports}
			reports.Speakers["b"].Health = announce.Health{Unanswered: ports, ConntrackFull: true}
			all := plan.Outcomes(reports)
			if got := all.Unanswered(key).Reason; got.Code != reason.ClientsUnanswered || got.Text != tt.want {
				t.Errorf("got %v, want %q", got, tt.want)
			}
			if why := all.Outcome(key.Whole(), announce.Announcer{}).Reason; why.Code != reason.Announcing {
				t.Errorf("the outcome is %v", why)
			}
		})
	}
}
