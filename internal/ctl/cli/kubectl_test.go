// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/charts"
)

func TestDryRunValues(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"install", "upgrade", "migrate", "l2 balance"} {
		for arg, want := range map[string]bool{
			"--dry-run":        true,
			"--dry-run=client": true,
			"--dry-run=server": true,
			"--dry-run=none":   false,
		} {
			cmd, _, err := New(charts.Build{}).Find(strings.Fields(name))
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.ParseFlags([]string{arg}); err != nil {
				t.Fatalf("%s %s: %v", name, arg, err)
			}
			if got, err := cmd.Flags().GetBool("dry-run"); err != nil || got != want {
				t.Errorf("%s %s: dry run = %t, %v; want %t", name, arg, got, err, want)
			}
		}
	}
	if err := new(dryRunValue).Set("maybe"); err == nil {
		t.Error("an unknown value was accepted")
	}
}

func TestServiceKeyWithKind(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ namespace, arg, want string }{
		{"shop", "svc/web", "shop/web"},
		{"shop", "service/web", "shop/web"},
		{"shop", "svc", "shop/svc"},
		{"svc", "svc/web", "svc/web"},
		{"", "services/web", "services/web"},
	} {
		s := &source{namespace: tt.namespace}
		if got, err := s.serviceKey(tt.arg); err != nil || got.String() != tt.want {
			t.Errorf("-n %q %s = %s, %v; want %s", tt.namespace, tt.arg, got, err, tt.want)
		}
	}
}
