// SPDX-License-Identifier: Apache-2.0

package internal_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestAlphaFeaturesAreSeparable: with the noalpha build tag, the speaker imports none of their packages.
// "make test-noalpha" builds that speaker, and runs the core scenarios with it.
func TestAlphaFeaturesAreSeparable(t *testing.T) {
	t.Parallel()
	for tag, wantAlpha := range map[string]bool{"": true, "noalpha": false} {
		list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-tags="+tag, "../cmd/speaker")
		list.Env = append(os.Environ(), "GOOS=linux")
		imported, err := list.Output()
		if err != nil {
			t.Fatal(err)
		}
		for _, pkg := range []string{
			"speaker/datapath", "speaker/dynamicpools", "core/handoffchain", "core/ruleset", "driver/dhcp",
		} {
			if got := strings.Contains(string(imported), pkg+"\n"); got != wantAlpha {
				t.Errorf("with tag %q, the speaker imports %s: %v", tag, pkg, got)
			}
		}
	}
}
