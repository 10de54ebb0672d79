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

// Only "y" confirms, and Ctrl-C does not wait for Enter.
func TestConfirm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		cmd := &cobra.Command{}
		cmd.SetContext(ctx)
		cmd.SetOut(io.Discard)
		for typed, want := range map[string]bool{"y\n": true, "n\n": false, "": false} {
			cmd.SetIn(strings.NewReader(typed))
			if got := confirm(cmd); got != want {
				t.Errorf("%q: confirmed = %v", typed, got)
			}
		}
		in, keyboard := io.Pipe()
		defer keyboard.Close()
		cmd.SetIn(in)
		interrupt()
		if confirm(cmd) {
			t.Error("Ctrl-C confirmed")
		}
	})
}
