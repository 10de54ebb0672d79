// SPDX-License-Identifier: Apache-2.0

// Command stylecheck finds densely packed Go code that golangci-lint has no linter for. It only parses, so it checks
// all modules of the repository in a second.
//
//	go run ./internal/stylecheck ./...
//
// An argument is a file, a directory, or a directory followed by "/..." for all that is below it.
package main

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	count, err := run(os.Stdout, os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "stylecheck:", err)
		os.Exit(2)
	}
	if count > 0 {
		os.Exit(1)
	}
}

// run prints the findings in all files that the patterns match, and returns their number.
func run(out io.Writer, patterns []string) (count int, err error) {
	for _, pattern := range patterns {
		paths, err := goFiles(pattern)
		if err != nil {
			return 0, err
		}
		for _, path := range paths {
			source, err := os.ReadFile(path)
			if err != nil {
				return 0, err
			}
			findings, err := checkFile(path, source)
			if err != nil {
				return 0, err
			}
			for _, f := range findings {
				fmt.Fprintf(out, "%s:%d: %s\n", path, f.line, f.problem)
			}
			count += len(findings)
		}
	}
	return count, nil
}

// goFiles lists the Go files that a pattern matches.
func goFiles(pattern string) (paths []string, err error) {
	root, recursive := strings.CutSuffix(pattern, "/...")
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && path != root {
			if !recursive || holdsNoSource(entry.Name()) {
				return filepath.SkipDir
			}
		}
		if strings.HasSuffix(path, ".go") {
			paths = append(paths, path)
		}
		return nil
	})
	return paths, err
}

// holdsNoSource reports whether a directory of this name is for build results, test input or Git.
func holdsNoSource(name string) bool {
	switch name {
	case "bin", "node_modules", "testdata", ".git":
		return true
	}
	return false
}
