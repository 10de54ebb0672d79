// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/markdown"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// TestDocumentedValues renders the chart with each block of the documentation that is marked <!-- values -->.
func TestDocumentedValues(t *testing.T) {
	t.Parallel()
	pages, err := markdown.ReadAll(repo.Path())
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		for _, block := range page.Blocks {
			if !block.Has("values") {
				continue
			}
			t.Run(block.String(), func(t *testing.T) {
				t.Parallel()
				file := filepath.Join(t.TempDir(), "values.yaml")
				if err := os.WriteFile(file, []byte(block.Text), 0o600); err != nil {
					t.Fatal(err)
				}
				renderAs(t, "herald", "metallb-system", "--values", file)
			})
		}
	}
}
