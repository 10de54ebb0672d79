// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"testing"

	"github.com/heraldlb/herald/internal/driver/netlink"
)

func TestLinkRestored(t *testing.T) {
	t.Parallel()
	sessions := &fakeBGP{}
	r := Routes{sessions: sessions}
	for _, step := range []struct {
		name            string
		uplinkUp, podUp bool
		want            int32
	}{
		{"a Pod's interface is created", true, false, 0},
		{"it comes up", true, true, 0},
		{"the uplink goes down", false, true, 0},
		{"it comes back", true, true, 1},
		{"the Pod stops", true, false, 0},
	} {
		r.updateLinks([]netlink.Device{{Index: 2, Up: step.uplinkUp}, {Index: 3, Up: step.podUp}})
		if got := sessions.linksRestored.Swap(0); got != step.want {
			t.Errorf("%s: %d calls of LinkRestored, want %d", step.name, got, step.want)
		}
	}
}
