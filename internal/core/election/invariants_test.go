// SPDX-License-Identifier: Apache-2.0

package election

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/replication"
)

// TestCheckInvariants breaks each invariant once. The simulation relies on the check, so it must be able to fail.
func TestCheckInvariants(t *testing.T) {
	t.Parallel()
	for want, corrupt := range map[string]func(m *Machine, g *group){
		"I1": func(_ *Machine, g *group) { g.answers[0].ProxyFor = l2.MAC{2} },
		"I2": func(_ *Machine, g *group) { g.monitor.owner = "other" },
		"I3": func(_ *Machine, g *group) { g.serving = replication.Claim{} },
		"I4": func(m *Machine, _ *group) { m.sync.state = joining },
		"I5": func(m *Machine, g *group) { m.table.Merge(replication.Claim{VIP: g.Key, Epoch: 9, Owner: "other"}) },
		"I6": func(m *Machine, g *group) {
			m.table.Merge(replication.Claim{VIP: g.Key, Epoch: 9})
			g.becomeElecting(m.now)
		},
	} {
		m, g, _ := afterTakeover()
		g.timer = groupTimer{}
		m.responder.emit(&Ready{})
		if err := m.CheckInvariants(); err != nil {
			t.Fatal(err)
		}
		corrupt(m, g)
		if err := m.CheckInvariants(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a breach of %s", err, want)
		}
	}
}
