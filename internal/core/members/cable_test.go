// SPDX-License-Identifier: Apache-2.0

package members_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/members"
)

// TestCableBack pulls the cable of a node, and plugs it in just before the node would declare the others dead. The
// others have not heard of the suspicion, and packets flow only a moment after the link is up. So the node must give
// the others their whole time to refute again. Otherwise the node would take their addresses.
func TestCableBack(t *testing.T) {
	t.Parallel()
	const step, never = 5 * time.Millisecond, time.Hour
	// silence lets a node hear nothing. It returns when the node first suspects another one, and when it declares one dead.
	silence := func(cableBack time.Duration) (suspicion, verdict time.Duration) {
		start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		a := members.New(members.Config{Self: "a", Life: 1})
		a.Tick(start)
		a.Join("b")
		a.Join("c")
		a.Ready()
		for at := step; at < time.Minute; at += step {
			a.SetTable(0, nil, at >= cableBack)
			a.Tick(start.Add(at))
			if suspicion == 0 && !a.State().Nodes[0].Suspected.IsZero() {
				suspicion = at
			}
			if len(a.Ready().Down) > 0 {
				return suspicion, at
			}
		}
		t.Fatal("the silent nodes are never declared dead")
		return 0, 0
	}
	suspicion, verdict := silence(never)
	back := verdict - step
	if _, late := silence(back); late-back != verdict-suspicion {
		t.Errorf("the others have %v to refute after the cable is back, want %v", late-back, verdict-suspicion)
	}
}
