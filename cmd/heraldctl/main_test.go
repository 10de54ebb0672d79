// SPDX-License-Identifier: Apache-2.0

package main

import (
	"runtime/debug"
	"testing"
)

func TestVersionFromGoInstall(t *testing.T) {
	t.Parallel()
	for module, want := range map[string]string{
		"v0.2.0":       "v0.2.0",
		"v0.2.0-rc.1":  "v0.2.0-rc.1",
		"v0.2.0+dirty": "",
		"(devel)":      "",

		"v0.2.1-0.20270101120000-0123456789ab": "",
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: module}}
		if got := thisBuild(info).Version; got != want {
			t.Errorf("module version %s: version = %q, want %q", module, got, want)
		}
	}
}
