// SPDX-License-Identifier: Apache-2.0

// Package repo locates Herald's source tree.
package repo

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var speakerImage = regexp.MustCompile(`(?m)^ +repository: (\S+)/speaker$`)

// Root returns the absolute path of the repository root. It searches upward from the working directory, and then from
// the executable. It cannot use runtime.Caller, because -trimpath strips source paths.
func Root() (string, error) {
	var starts []string
	if dir, err := os.Getwd(); err == nil {
		starts = append(starts, dir)
	}
	if exe, err := os.Executable(); err == nil {
		starts = append(starts, filepath.Dir(exe))
	}
	for _, dir := range starts {
		for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			data, err := os.ReadFile(filepath.Join(dir, "go.mod"))
			if err == nil && bytes.HasPrefix(data, []byte("module github.com/heraldlb/herald\n")) {
				return dir, nil
			}
		}
	}
	return "", fmt.Errorf("no Herald repository found above %s", strings.Join(starts, " or "))
}

// Path joins elem to the repository root. It is meant for tests, which always run inside the repository, and panics if
// Root fails.
func Path(elem ...string) string {
	root, err := Root()
	if err != nil {
		panic(err)
	}
	return filepath.Join(root, filepath.Join(elem...))
}

// Registry returns the host and path that precede /controller and /speaker in the default values of the chart in root.
func Registry(root string) (string, error) {
	file := filepath.Join(root, "charts", "herald", "values.yaml")
	values, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read the chart's image names: %w", err)
	}
	match := speakerImage.FindSubmatch(values)
	if match == nil {
		return "", fmt.Errorf("%s lacks speaker.image.repository", file)
	}
	return string(match[1]), nil
}

// Image returns the chart's default image for "controller" or "speaker", without a tag. Like Path, it is meant for
// tests, and panics on failure.
func Image(component string) string {
	registry, err := Registry(Path())
	if err != nil {
		panic(err)
	}
	return registry + "/" + component
}
