// SPDX-License-Identifier: Apache-2.0

// Package internal_test checks the documentation and the scripts, which belong to no Go package.
package internal_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^```.*?^```|^    .*?$|`[^`\n]*`")
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInSlug = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks finds links in Markdown files to files and headings that do not exist, and pages of docs that nobody finds
// because no index lists them.
func TestLinks(t *testing.T) {
	t.Parallel()
	tree := os.DirFS("..")
	pages := markdownPages(t, tree)
	linked := map[string]bool{}
	for name, text := range pages {
		for _, m := range link.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(m[1], "#")
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
			}
			if _, err := fs.Stat(tree, target); err != nil {
				t.Errorf("%s: link to %s: %v", name, m[1], err)
			} else if anchor != "" && !hasHeading(pages[target], anchor) {
				t.Errorf("%s: link to %s: no such heading", name, m[1])
			}
			linked[name+" "+target] = true
		}
	}
	for name := range pages {
		index := "docs/README.md"
		if strings.HasPrefix(name, "docs/development/decisions/0") {
			index = "docs/development/decisions/README.md"
		}
		if strings.HasPrefix(name, "docs/") && name != index && !linked[index+" "+name] {
			t.Errorf("%s does not list %s", index, name)
		}
	}
}

// markdownPages returns the text of all Markdown files, by path.
func markdownPages(t *testing.T, tree fs.FS) map[string]string {
	t.Helper()
	pages := map[string]string{}
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if d != nil && d.IsDir() {
			if d.Name() == "node_modules" || d.Name() == ".git" || name == "bin" {
				return fs.SkipDir
			}
		}
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		text, err := fs.ReadFile(tree, name)
		pages[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// hasHeading computes anchors as GitHub does.
func hasHeading(text, anchor string) bool {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		slug := notInSlug.ReplaceAllString(strings.ToLower(strings.TrimSpace(m[1])), "")
		if strings.ReplaceAll(slug, " ", "-") == anchor {
			return true
		}
	}
	return false
}
