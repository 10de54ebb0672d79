// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/ctl"
)

func TestTakeoverWarnings(t *testing.T) {
	t.Parallel()
	const file = "testdata/takeover.txtar"
	got := strings.Join(ctl.NewView(readCase(t, file)).TakeoverWarnings(), "\n") + "\n"
	if diff := cmp.Diff(readSection(t, file, "warnings"), got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
