// SPDX-License-Identifier: Apache-2.0

// Package internal_test checks the documentation and the scripts, which belong to no Go package.
package internal_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^```.*?^```|^    .*?$|`[^`\n]*`")
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
	namedPage = regexp.MustCompile(`\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	notInSlug = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks finds links in Markdown files to files and headings that do not exist, and pages of docs that nobody finds
// because no index lists them.
func TestLinks(t *testing.T) {
	t.Parallel()
	tree := os.DirFS("..")
	pages := readFiles(t, tree, ".md")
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
	const index = "docs/README.md"
	for name := range pages {
		if strings.HasPrefix(name, "docs/") && name != index && !linked[index+" "+name] {
			t.Errorf("%s does not list %s", index, name)
		}
	}
}

// TestNamedPages checks the pages that messages, alerts, chart values and comments name, such as docs/bgp.md#bfd.
func TestNamedPages(t *testing.T) {
	t.Parallel()
	tree := os.DirFS("..")
	pages := readFiles(t, tree, ".md")
	sources := readFiles(t, tree, ".go", ".yaml", ".yml", ".tpl", ".txt", ".txtar", ".json", ".sh", ".mk", ".js")
	found := 0
	for name, text := range sources {
		for _, m := range namedPage.FindAllStringSubmatch(text, -1) {
			found++
			page, exists := pages[m[1]]
			if !exists {
				t.Errorf("%s names %s, which does not exist", name, m[1])
			} else if m[2] != "" && !hasHeading(page, m[2]) {
				t.Errorf("%s names %s, which has no heading #%s", name, m[1], m[2])
			}
		}
	}
	if found == 0 {
		t.Error("no file names a page")
	}
}

// readFiles returns the text of all files with one of the extensions, by path.
func readFiles(t *testing.T, tree fs.FS, extensions ...string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if d != nil && d.IsDir() {
			if d.Name() == "node_modules" || d.Name() == ".git" || name == "bin" {
				return fs.SkipDir
			}
		}
		if err != nil || !slices.Contains(extensions, path.Ext(name)) {
			return err
		}
		text, err := fs.ReadFile(tree, name)
		files[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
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
