// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"os/signal"
	"syscall"
)

// CancelOnHangup returns a context that is canceled when the terminal closes, so that commands can remove temporary
// files such as Helm's kubeconfig. Under nohup, SIGHUP stays ignored.
func CancelOnHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, func() {}
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}
