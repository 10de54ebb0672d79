// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package need skips a test that this host cannot run, and says why. In continuous integration (CI=true), the test
// fails instead.
package need

import (
	"os"
	"testing"

	"github.com/heraldlb/herald/e2etest/lab"
)

// Lab skips the test unless a lab with Herald can be started: that needs root, and what "make lab-programs" builds.
func Lab(t *testing.T) {
	t.Helper()
	if err := lab.Check(lab.Options{}); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatalf("in CI nothing may be skipped: %v", err)
		}
		t.Skipf("NOT TESTED: %v", err)
	}
}
