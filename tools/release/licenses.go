// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The Mozilla Public License, which memberlist uses, requires saying where to get the source.
const licensesHeader = `Herald's programs contain code from the Go modules below. To get the source of a module,
run "go mod download MODULE@VERSION", or follow the links at https://pkg.go.dev/MODULE@VERSION.
They are unmodified.

The programs also contain the Go runtime and standard library (https://go.dev). Their copyright notice,
license and patent grant are the same as those of golang.org/x/sys, below.

The container images also contain Mozilla's root certificates (https://hg.mozilla.org/projects/nss),
under the Mozilla Public License 2.0 (https://mozilla.org/MPL/2.0/).
`

var licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents)([.-].*)?$`)

// listPackages returns a line for each third-party package that any program links on any platform: its module, the
// module's directory and its own directory, separated by tabs.
func listPackages(ctx context.Context, o options) (string, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}"
	var all strings.Builder
	for _, platform := range o.platforms {
		goos, goarch, _ := strings.Cut(platform, "/")
		programs := "./cmd/heraldctl"
		if goos == "linux" {
			programs = "./cmd/..."
		}
		env := []string{"CGO_ENABLED=0", "GOWORK=off", "GOOS=" + goos, "GOARCH=" + goarch}
		lines, err := o.output(ctx, env, "go", "list", "-buildvcs=false", "-deps", "-f", format, programs)
		if err != nil {
			return "", err
		}
		all.WriteString(lines)
	}
	return all.String(), nil
}

// thirdPartyLicenses concatenates the licenses and notices of all linked packages.
func thirdPartyLicenses(ctx context.Context, o options) (string, error) {
	packages, err := listPackages(ctx, o)
	if err != nil {
		return "", err
	}
	paths := map[string]string{} // by heading
	for line := range strings.Lines(packages) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		module, moduleDir, packageDir := fields[0], fields[1], fields[2]
		found, err := findLicenses(moduleDir, packageDir)
		if err != nil {
			return "", err
		}
		for _, name := range found {
			paths[path.Join(module, strings.TrimPrefix(name, moduleDir))] = name
		}
	}
	var b strings.Builder
	b.WriteString(licensesHeader)
	for _, heading := range slices.Sorted(maps.Keys(paths)) {
		text, err := os.ReadFile(paths[heading])
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "\n======== %s\n\n%s", heading, text)
	}
	return b.String(), nil
}

// findLicenses searches a package's directory and its parents, because code that a module has copied from elsewhere
// keeps its own license.
func findLicenses(moduleDir, packageDir string) ([]string, error) {
	var found []string
	for dir := packageDir; len(dir) >= len(moduleDir); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if licenseFile.MatchString(e.Name()) && !e.IsDir() && filepath.Ext(e.Name()) != ".go" {
				found = append(found, filepath.Join(dir, e.Name()))
			}
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%s has no license file, so it cannot be distributed", packageDir)
	}
	return found, nil
}
