// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/status"
)

func TestUnusableSecretPreventsTheTakeover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := newFakeCluster(t, nativeMetalLB)
		c.problems = []status.Finding{{Kind: "BGPPeer", Reason: reason.UnusableSecret}}
		if err := migrateTo(c, Takeover, saved); !errors.Is(err, status.ErrUnhealthy) {
			t.Errorf("got error %v, want %v", err, status.ErrUnhealthy)
		}
		if workloadOf(c.fields(metallbSpeakerKey)).Stopped {
			t.Error("MetalLB's speakers were stopped")
		}
		c.problems = nil
		c.must(migrateTo(c, Takeover, saved))
	})
}
