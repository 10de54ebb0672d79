// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
)

func TestCancelOnHangup(t *testing.T) { //nolint:paralleltest // signals affect the whole process
	signal.Ignore(syscall.SIGHUP)
	_, stop := CancelOnHangup(t.Context())
	if !signal.Ignored(syscall.SIGHUP) {
		t.Error("SIGHUP is no longer ignored")
	}
	stop()

	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // undoes Ignore
	defer signal.Reset(syscall.SIGHUP)
	ctx, stop := CancelOnHangup(t.Context())
	defer stop()
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	<-ctx.Done()
}
