// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"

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
		model.ConnectionHandoff: {"ToNext", "ToHead", "ToEntryNode", "DropUnsettled", "RelayOnly", "PathProbes"},
		model.PolicyRouting:     {"DropUntranslated", "Gateways"},
		model.EgressIP:          {"Egress", "Nodes", "ClusterPrefixes"},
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
