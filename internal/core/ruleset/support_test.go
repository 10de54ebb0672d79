// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// kinds returns the names of the fields that have rules.
func kinds(d ruleset.Desired) (names []string) {
	for field, value := range reflect.ValueOf(d).Fields() {
		if !value.IsZero() {
			names = append(names, field.Name)
		}
	}
	return names
}

// TestExample: each kind of rule belongs to one feature. So it is probed, and left out with that feature.
func TestExample(t *testing.T) {
	t.Parallel()
	want := map[model.Feature][]string{
		model.ConnectionHandoff: {"ToNext", "ToHead", "Returns", "Drop", "Left", "Echo", "Tunnel"},
		model.ConnectionReset:   {"Tickle", "Reset"},
		model.PolicyRouting:     {"Gateways"},
		model.Egress:            {"Egress", "Nodes", "Inside"},
	}
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		probed := 0
		for _, feature := range model.Features() {
			got := kinds(ruleset.Example(feature, family))
			probed += len(got)
			if diff := cmp.Diff(want[feature], got); diff != "" {
				t.Errorf("%s, %s (-want +got):\n%s", feature, family, diff)
			}
		}
		if all := reflect.TypeFor[ruleset.Desired]().NumField(); probed != all {
			t.Errorf("%s: %d of %d kinds of rules are probed", family, probed, all)
		}
	}
}

// TestWithoutReset: before Linux 5.9, a previous owner drains, and resets nothing.
func TestWithoutReset(t *testing.T) {
	t.Parallel()
	owner := ruleset.Hop{Interface: 1, Addr: addr("192.0.2.12")}
	in := &ruleset.Inputs{
		ResetConnections: map[netip.Addr]bool{second: true},
		Tickling:         list(second),
		Unsupported:      []ruleset.Unsupported{{Feature: model.ConnectionReset, Family: model.IPv4}},
	}
	roles := []ruleset.Role{{VIP: first, Before: members(owner)}, {VIP: second, Owner: true, Interfaces: []int{1}}}
	want := ruleset.Desired{
		ToHead:  []ruleset.Forward{{To: owner, VIPs: []netip.Addr{first}}},
		Returns: []ruleset.Return{{To: []ruleset.Hop{owner}, VIPs: list(first)}},
	}
	got, _ := ruleset.Plan(in, roles, interfaces)
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if action := ruleset.NewResetPolicy("n1", in, roles).Action("n2", second); action != (connreset.Action{}) {
		t.Errorf("without the rules for tickle ACKs, the action is %+v", action)
	}
	if ruleset.NewCensus("n1", in, roles).Needed() {
		t.Error("connections are listed for nothing")
	}
}
