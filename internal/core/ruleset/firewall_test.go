// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

func TestFirewall(t *testing.T) {
	t.Parallel()
	path := ruleset.Path{Traffic: ruleset.TrafficEgress, Family: model.IPv6}
	var firewall ruleset.Firewall
	for _, step := range []struct {
		name   string
		counts map[ruleset.Path]ruleset.Count
		blamed bool
	}{
		{"some packets pass", map[ruleset.Path]ruleset.Count{path: {BeforeFirewall: 100, AfterFirewall: 1}}, false},
		{"two are lost", map[ruleset.Path]ruleset.Count{path: {BeforeFirewall: 2}}, false},
		{"a third is lost", map[ruleset.Path]ruleset.Count{path: {BeforeFirewall: 1}}, true},
		{"the clients have given up", map[ruleset.Path]ruleset.Count{path: {}}, true},
		{"one passes", map[ruleset.Path]ruleset.Count{path: {BeforeFirewall: 9, AfterFirewall: 1}}, false},
		{"all are lost", map[ruleset.Path]ruleset.Count{path: {BeforeFirewall: 9}}, true},
		{"the rule has ended", nil, false},
	} {
		firewall.Observe(step.counts)
		problems := strings.Join(firewall.Problems(), "\n")
		if strings.Contains(problems, "no IPv6 packet leaves with an egress IP") != step.blamed {
			t.Errorf("%s: got %q", step.name, problems)
		}
	}
}
