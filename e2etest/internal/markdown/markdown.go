// SPDX-License-Identifier: Apache-2.0

// Package markdown reads the fenced code blocks of the documentation, for the tests that apply or run them.
package markdown

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Page is a Markdown file.
type Page struct {
	// Path is relative to the repository root.
	Path   string
	Text   string
	Blocks []Block
}

// Block is a fenced code block, or a here-document in one.
type Block struct {
	Path string
	// Line is the number of the first line of Text in the file.
	Line     int
	Language string
	Text     string
	// Marks are the HTML comments directly before the block, each of the form "NAME" or "NAME: VALUE".
	Marks map[string]string
	// Section is the last second-level heading above the block.
	Section string
}

// String returns the position of the block as FILE:LINE.
func (b Block) String() string { return fmt.Sprintf("%s:%d", b.Path, b.Line) }

// Has reports whether the block has a mark with this name.
func (b Block) Has(mark string) bool {
	_, ok := b.Marks[mark]
	return ok
}

// Section returns the blocks below a second-level heading. It fails if there are none.
func (p Page) Section(heading string) ([]Block, error) {
	blocks := slices.DeleteFunc(slices.Clone(p.Blocks), func(b Block) bool { return b.Section != heading })
	if len(blocks) == 0 {
		return nil, fmt.Errorf("%s has no code block in a section called %q", p.Path, heading)
	}
	return blocks, nil
}

var hereDocument = regexp.MustCompile(`<<-? *['"]?(\w+)`)

// HereDocuments returns the here-documents of a shell script. They inherit its marks.
func (b Block) HereDocuments() []Block {
	var found []Block
	delimiter := ""
	for i, line := range strings.Split(b.Text, "\n") {
		switch m := hereDocument.FindStringSubmatch(line); {
		case delimiter == "" && m != nil:
			delimiter = m[1]
			found = append(found, Block{Path: b.Path, Line: b.Line + i + 1, Marks: b.Marks})
		case strings.TrimSpace(line) == delimiter:
			delimiter = ""
		case delimiter != "":
			found[len(found)-1].Text += line + "\n"
		}
	}
	return found
}

// ReadAll reads README.md and all pages below docs, charts and examples. root is the repository root.
func ReadAll(root string) ([]Page, error) {
	var pages []Page
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		page, err := Read(root, path)
		pages = append(pages, page)
		return err
	}
	var errs []error
	for _, top := range []string{"README.md", "docs", "charts", "examples"} {
		errs = append(errs, fs.WalkDir(os.DirFS(root), top, visit))
	}
	return pages, errors.Join(errs...)
}

// Read reads the page at path, which is relative to root.
func Read(root, path string) (Page, error) {
	text, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		return Page{}, fmt.Errorf("read page: %w", err)
	}
	return Parse(path, string(text))
}

var (
	openingFence = regexp.MustCompile("^( *)(```+) *(\\w*)[^`]*$")
	comment      = regexp.MustCompile(`^ *<!-- *([^:]*?)(?:: *(.*?))? *-->$`)
)

// Parse finds the blocks of a page. A block may be indented, as in a list.
func Parse(path, text string) (Page, error) {
	page := Page{Path: path, Text: text}
	marks := map[string]string{}
	var open Block
	var indent, fence, section string
	for i, line := range strings.Split(text, "\n") {
		opening := openingFence.FindStringSubmatch(line)
		mark := comment.FindStringSubmatch(line)
		switch {
		case fence != "" && strings.TrimSpace(line) == fence:
			page.Blocks = append(page.Blocks, open)
			fence = ""
		case fence != "":
			open.Text += strings.TrimPrefix(line, indent) + "\n"
		case opening != nil:
			indent = opening[1]
			fence = opening[2]
			open = Block{Path: path, Line: i + 2, Language: opening[3], Marks: marks, Section: section}
			marks = map[string]string{}
		case mark != nil:
			marks[mark[1]] = mark[2]
		case strings.HasPrefix(line, "## "):
			section = strings.TrimPrefix(line, "## ")
			clear(marks)
		case strings.TrimSpace(line) != "":
			clear(marks)
		}
	}
	if fence != "" {
		return page, fmt.Errorf("%s: unterminated code block", open)
	}
	return page, nil
}
