// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"os"
	"testing"

	"github.com/go-logr/logr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"
)

// TestMain disables the reflectors' error handlers, whose rate limiter does not use the tests' fake clock.
func TestMain(m *testing.M) {
	utilruntime.ErrorHandlers = nil //nolint:reassign // there is no other way
	ctrllog.SetLogger(logr.Discard())
	os.Exit(m.Run())
}
