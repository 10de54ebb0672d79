// SPDX-License-Identifier: Apache-2.0

package churn

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// WantEqual ends the test unless a daemon's value equals that of the plain planners, including unexported fields.
func WantEqual[T any](t *testing.T, what string, plain, daemon T) {
	t.Helper()
	if reflect.DeepEqual(plain, daemon) { // much faster than cmp.Diff
		return
	}
	diff := cmp.Diff(plain, daemon,
		cmp.Exporter(func(reflect.Type) bool { return true }),
		cmpopts.EquateEmpty(),
		cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}, netip.AddrPort{}))
	if diff != "" {
		t.Fatalf("%s (-plain +daemon):\n%s", what, diff)
	}
}

// Decisions returns what a plan has decided about each part of a Service, and why each node may or may not announce it.
func Decisions(plan *announce.Result, key model.ServiceKey, nodes []model.Node) (decisions []any) {
	for _, part := range plan.Parts(key) {
		group, _ := plan.Group(part)
		decisions = append(decisions, part, group)
		for _, protocol := range []string{announce.ProtocolL2, announce.ProtocolBGP} {
			decisions = append(decisions, plan.Verdict(protocol, part))
			for i := range nodes {
				decisions = append(decisions, plan.Explain(protocol, part, nodes[i].Name))
			}
		}
	}
	return decisions
}
