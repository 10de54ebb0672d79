// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"
	"strings"
	"testing"
)

func TestUnsetHoldTime(t *testing.T) {
	t.Parallel()
	const cluster = metalLBInMode + `
- {kind: BGPPeer, metadata: {name: tor, namespace: lb}, spec: {%s}}`
	for _, tt := range []struct {
		mode, spec  string
		wantWarning bool
	}{
		{"native", "", true},
		{"frr", "", true},
		{"native", "holdTime: 90s", false},
		{"frr", "keepaliveTime: 30s", false},
	} {
		found, err := findIn(t, fmt.Sprintf(cluster, tt.mode, tt.spec))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(found.String(), "holdTime to 90s in these BGPPeers: tor."); got != tt.wantWarning {
			t.Errorf("%+v: got %q", tt, found)
		}
	}
}
