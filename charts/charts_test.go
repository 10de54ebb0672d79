// SPDX-License-Identifier: Apache-2.0

package charts_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/heraldlb/herald/charts"
)

func TestExtract(t *testing.T) {
	t.Parallel()
	release := charts.Build{Version: "v1.2.3-rc.1", Registry: "registry.example.com/lb"}
	clone := charts.Build{Version: "12345e67"}
	for _, tc := range []struct {
		build      charts.Build
		file, want string
	}{
		{release, "Chart.yaml", "\nversion: 1.2.3-rc.1\nappVersion: \"v1.2.3-rc.1\"\n"},
		{release, "values.yaml", "repository: registry.example.com/lb/speaker\n"},
		{release, "values.yaml", "repository: registry.example.com/lb/controller\n"},
		{release, "files/defaults.yaml", "repository: registry.example.com/lb/speaker\n"},
		{release, "templates/_helpers.tpl", "define"},
		{clone, "Chart.yaml", "\nappVersion: \"12345e67\"\n"},
		{clone, "values.yaml", "repository: " + charts.DefaultRegistry + "/speaker\n"},
		{charts.Build{}, "Chart.yaml", "\nappVersion: \"v"},
	} {
		dir := t.TempDir()
		if err := tc.build.Extract(dir); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(filepath.Join(dir, tc.file))
		if err != nil || !strings.Contains(string(got), tc.want) {
			t.Errorf("%+v: %s lacks %q (%v)", tc.build, tc.file, tc.want, err)
		}
	}
}
