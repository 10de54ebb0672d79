// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/testing/stored"
)

func TestStoredJournals(t *testing.T) {
	t.Parallel()
	stored.ForEachBuild(t, func(t *testing.T, b stored.Build) {
		server := &fakeServer{}
		if err := json.Unmarshal(b.File(t, "journal.json"), &server.have); err != nil {
			t.Fatal(err)
		}
		data := server.have.Data
		j := holder(t, server, "new leader")
		wantLines(t, data["writes"], j.InFlight())
		wantLines(t, data["remembered"], j.Remembered())
	})
}

// wantLines checks that a list has all that was stored as JSON Lines.
func wantLines[T any](t *testing.T, text string, got []T) {
	t.Helper()
	lines := slices.Collect(strings.Lines(text))
	if len(lines) == 0 || len(got) != len(lines) {
		t.Fatalf("%d lines were stored, and %d read", len(lines), len(got))
	}
	for i, line := range lines {
		stored.WantWhole(t, []byte(line), got[i])
	}
}
