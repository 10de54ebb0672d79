// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// cells is how many kinds of sessions are tested with routers: 17 with FRR, 16 with BIRD.
const cells = 33

// TestRouterMatrix checks that each cell of the router table in the scenarios' README matches a scenario step.
func TestRouterMatrix(t *testing.T) {
	t.Parallel()
	dir := repo.Path("e2etest/suites/scenarios")
	text, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for line := range strings.Lines(string(text)) {
		columns := strings.Split(line, "|")
		if len(columns) != 6 || columns[2] == " FRR " || strings.HasPrefix(line, "|-") {
			continue
		}
		cell := strings.TrimSpace(columns[1])
		for i, router := range []string{"FRR", "BIRD"} {
			file := strings.TrimSpace(columns[2+i])
			if file == "" {
				continue
			}
			found++
			a, err := txtar.ParseFile(filepath.Join(dir, file+".txtar"))
			if err != nil {
				t.Errorf("%s, %s: %v", cell, router, err)
			} else if !hasStep(string(a.Comment), cell, router) {
				t.Errorf("%s.txtar: no comment begins with %q and names %s", file, "# "+cell+",", router)
			}
		}
	}
	if found != cells {
		t.Errorf("the table has %d cells, want %d", found, cells)
	}
}

// hasStep reports whether a scenario has a comment such as "# cell, FRR and BIRD: ...".
func hasStep(scenario, cell, router string) bool {
	for line := range strings.Lines(scenario) {
		rest, ok := strings.CutPrefix(line, "# "+cell+", ")
		routers, _, _ := strings.Cut(rest, ":")
		if ok && strings.Contains(routers, router) {
			return true
		}
	}
	return false
}
