// SPDX-License-Identifier: Apache-2.0

package migrate_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/migrate"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestTakeoverWarnings(t *testing.T) {
	t.Parallel()
	const file = "testdata/takeover/warnings.txtar"
	got := strings.Join(migrate.TakeoverWarnings(ctl.NewView(ctltest.ReadCase(t, file))), "\n") + "\n"
	if diff := cmp.Diff(ctltest.ReadSection(t, file, "warnings"), got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestTakeoverRefusesInvalidObject(t *testing.T) {
	t.Parallel()
	err := migrate.CheckTakeover(ctl.NewView(ctltest.ReadCase(t, "../cli/testdata/invalid-pool.txtar")))
	if err == nil || !strings.Contains(err.Error(), "invalid IPAddressPool") {
		t.Errorf("got error %v, want one about the invalid pool", err)
	}
}
