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
	path := ruleset.Path{Traffic: ruleset.TrafficDraining, Family: model.IPv6}
	var firewall ruleset.Firewall
	for _, step := range []struct {
		name   string
		counts map[ruleset.Path]ruleset.Count
		blamed bool
	}{
		{"some packets pass", map[ruleset.Path]ruleset.Count{path: {Entered: 100, Left: 1}}, false},
		{"two are lost", map[ruleset.Path]ruleset.Count{path: {Entered: 2}}, false},
		{"a third is lost", map[ruleset.Path]ruleset.Count{path: {Entered: 1}}, true},
		{"the clients have given up", map[ruleset.Path]ruleset.Count{path: {}}, true},
		{"one passes", map[ruleset.Path]ruleset.Count{path: {Entered: 9, Left: 1}}, false},
		{"all are lost", map[ruleset.Path]ruleset.Count{path: {Entered: 9}}, true},
		{"the rule has ended", nil, false},
	} {
		firewall.Observe(step.counts)
		problems := strings.Join(firewall.Problems(), "\n")
		if strings.Contains(problems, "draining fails, because a firewall drops the IPv6 packets") != step.blamed {
			t.Errorf("%s: got %q", step.name, problems)
		}
	}
}

func TestFirewallBlocksDraining(t *testing.T) {
	t.Parallel()
	for traffic, want := range map[ruleset.Traffic]bool{
		ruleset.TrafficDraining: true,
		ruleset.TrafficTunnel:   true,
		ruleset.TrafficEgress:   false,
	} {
		var firewall ruleset.Firewall
		firewall.Observe(map[ruleset.Path]ruleset.Count{{Traffic: traffic}: {Entered: 10}})
		if firewall.BlocksDraining() != want {
			t.Errorf("with %q: want %v", firewall.Problems(), want)
		}
	}
}
