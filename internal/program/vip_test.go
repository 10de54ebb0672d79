// SPDX-License-Identifier: Apache-2.0

package program

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
)

// The control-plane VIP has no connection handoff, so a short dead interval must be the user's choice.
func TestVIPFailoverAfter(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		args []string
		want time.Duration
	}{
		{nil, 2 * time.Second},
		{[]string{"--failover-after=250ms"}, 250 * time.Millisecond},
	} {
		var cfg controlplane.Config
		if err := VIPFlags(&cfg).Parse(tt.args); err != nil {
			t.Fatal(err)
		}
		if cfg.FailoverAfter != tt.want {
			t.Errorf("%q: the dead interval is %v, want %v", tt.args, cfg.FailoverAfter, tt.want)
		}
	}
}
