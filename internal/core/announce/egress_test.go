// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

func TestRules(t *testing.T) {
	t.Parallel()
	mail := model.ServiceKey{Namespace: "shop", Name: "mail"}
	able := announce.Speaker{NetAdmin: true, Egress: map[model.ServiceKey]string{mail: ""}}
	lacking := func(feature model.Feature) announce.Speaker {
		speaker := able
		speaker.Unsupported = map[model.Feature]string{feature: "it needs more"}
		return speaker
	}
	here := model.Placement{Pod: "a", Node: "n2"}
	for name, tc := range map[string]struct {
		service, pool string
		rules         model.Egress
		speaker       announce.Speaker
		want          reason.Code
		text          string
	}{
		"a Pod that is not ready": {
			"local",
			"",
			model.Egress{Pods: []model.Placement{here}},
			able,
			reason.EgressApplied,
			"use the egress IP 192.0.2.1",
		},
		"the owner has no rule yet": {
			"local eps=n2",
			"",
			model.Egress{Pods: []model.Placement{here}},
			announce.Speaker{NetAdmin: true},
			reason.EgressPending,
			`"n2" does not report`,
		},
		"egress with Cilium": {
			"local eps=n2",
			"",
			model.Egress{},
			announce.Speaker{DataPlane: model.DataPlaneCilium},
			reason.NetfilterBypassed,
			"egress gateway",
		},
		"an unknown data plane": {
			"local eps=n2",
			"",
			model.Egress{Pods: []model.Placement{here}},
			announce.Speaker{NetAdmin: true, Egress: able.Egress, DataPlane: model.DataPlaneUnknown},
			reason.DataPlaneUnknown,
			"cannot tell",
		},
		"no Pod": {"local", "", model.Egress{}, able, reason.EgressPending, "no running Pod"},
		"no way out": {
			"local eps=n2",
			"",
			model.Egress{Pods: []model.Placement{here}},
			announce.Speaker{NetAdmin: true, Egress: map[model.ServiceKey]string{mail: "no gateway"}},
			reason.EgressFailed,
			`"n2": no gateway`,
		},
		"two nodes": {
			"local eps=n2",
			"",
			model.Egress{Pods: []model.Placement{here, {Pod: "b", Node: "n1"}}},
			able,
			reason.PodNotOnOwner,
			`Pod b on node "n1"`,
		},
		"no Local": {"eps=n2", "", model.Egress{}, able, reason.EgressRefused, "externalTrafficPolicy"},
		"everywhere": {
			"everywhere eps=n2",
			"",
			model.Egress{},
			able,
			reason.EgressRefused,
			"announce-without-endpoints",
		},
		"another pool": {
			"local eps=n2",
			"closed",
			model.Egress{},
			able,
			reason.EgressRefused,
			"allowEgress",
		},
		"no NET_ADMIN": {
			"local eps=n2",
			"",
			model.Egress{},
			announce.Speaker{},
			reason.NeedsNetAdmin,
			"speaker.netAdmin",
		},
		"a kernel without egress": {
			"local eps=n2",
			"",
			model.Egress{Pods: []model.Placement{here}},
			lacking(model.EgressIP),
			reason.EgressFailed,
			`"n2": it needs more`,
		},
		"a kernel without a feature that is not requested": {
			"local eps=n2",
			"",
			model.Egress{Pods: []model.Placement{here}},
			lacking(model.ConnectionHandoff),
			reason.EgressApplied,
			"use the egress IP",
		},
		"rules that fail": {
			"local eps=n2",
			"",
			model.Egress{},
			announce.Speaker{NetAdmin: true, RulesProblem: "5.8"},
			reason.EgressFailed,
			`"n2": 5.8`,
		},
	} {
		s := parse(t, "node n1\nnode n2\npool p 192.0.2.0-192.0.2.9\nl2 all\nservice shop/mail 192.0.2.1 "+tc.service)
		svc := &s.Services[0]
		svc.Egress = &tc.rules
		svc.BackendKey = "app"
		s.Pools[0].AllowEgress = tc.pool != "closed"
		plan := announce.Plan(s, "n1")
		if got := plan.Egress(svc, map[model.NodeName]*announce.Speaker{"n2": &tc.speaker}); got.Code != tc.want ||
			!strings.Contains(got.Text, tc.text) {
			t.Errorf("%s: got %v, want %s with %q", name, got, tc.want, tc.text)
		}
	}
}
