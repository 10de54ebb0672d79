// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package labtest ties a lab to the lifetime of a test.
package labtest

import (
	"context"
	"testing"

	"github.com/heraldlb/herald/e2etest/lab"
)

// Up starts a lab in a temporary directory, and stops it when the test ends.
func Up(t *testing.T, o lab.Options) *lab.Lab {
	t.Helper()
	o.StateDir = t.TempDir()
	o.Progress = t.Output()
	l, err := lab.Up(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Down(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	return l
}
