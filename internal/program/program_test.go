// SPDX-License-Identifier: Apache-2.0

package program

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"
)

func TestControllerRuntimeLogsOnlyErrors(t *testing.T) { //nolint:paralleltest // it sets global loggers
	var out strings.Builder
	setLibraryLoggers(&out, slog.LevelDebug)
	log := ctrllog.Log.WithName("healthz")
	log.Info("a probe has failed")
	log.Error(errors.New("broken"), "a watch has failed")

	if got := out.String(); strings.Contains(got, "a probe") || !strings.Contains(got, "a watch") {
		t.Errorf("want only the error, got:\n%s", got)
	}
}
