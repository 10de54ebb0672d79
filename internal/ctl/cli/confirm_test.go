// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/cobra"
)

// TestConfirm: only "y" goes on, and Ctrl-C does not wait for Enter.
func TestConfirm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		s := shell{Command: &cobra.Command{}}
		s.SetContext(ctx)
		s.SetOut(io.Discard)
		for typed, want := range map[string]bool{"y\n": true, "n\n": false, "": false} {
			s.SetIn(strings.NewReader(typed))
			if got := s.confirm(); got != want {
				t.Errorf("%q: confirmed = %v", typed, got)
			}
		}
		in, keyboard := io.Pipe()
		defer keyboard.Close()
		s.SetIn(in)
		interrupt()
		if s.confirm() {
			t.Error("Ctrl-C confirmed")
		}
	})
}
