// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/ctl/check"
	"github.com/heraldlb/herald/internal/program"
)

// A script gets the steps as JSON, and an exit code. The Service has no address, so nothing is sent.
func TestCheckJSONAndExitCode(t *testing.T) {
	t.Parallel()
	waiting, _, _ := strings.Cut(sampleDump, "  status:")
	file := filepath.Join(t.TempDir(), "dump.yaml")
	if err := os.WriteFile(file, []byte(waiting), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, _, err := run(t, "check", "shop/web", "--from", file, "-o", "json")
	if exit := program.Exit(0); !errors.As(err, &exit) || exit != exitProblems {
		t.Errorf("error %v, want exit code %d", err, exitProblems)
	}
	var got struct{ Checks []check.Check }
	if err := json.NewDecoder(strings.NewReader(stdout)).Decode(&got); err != nil || len(got.Checks) != 1 ||
		!got.Checks[0].Failed {
		t.Errorf("printed\n%s\nwant one failed check of shop/web; error %v", stdout, err)
	}
}
