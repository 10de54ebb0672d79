// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/charts"
)

func TestPrintedFlagsSelectTheClusterWithoutSecrets(t *testing.T) {
	t.Parallel()
	s := newSource(charts.Build{})
	cmd := &cobra.Command{}
	s.addGlobalFlags(cmd)
	args := []string{"--context=my lab", "--as-group=a", "--as-group=b", "--token=secret", "--user=jane", "-n=shop"}
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ program, wantText, wantWarning string }{
		{"kubectl", " --as-group=a --as-group=b --context='my lab' --user=jane", "omit --token;"},
		{"helm", " --kube-as-group=a --kube-as-group=b --kube-context='my lab'", "omit --user;"},
	} {
		got := s.printedFlagsFor(tt.program)
		if got.text != tt.wantText || !strings.Contains(strings.Join(got.warnings, "\n"), tt.wantWarning) {
			t.Errorf("got %q, want %q", got, tt)
		}
	}
}
