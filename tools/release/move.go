// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"go/format"
	"regexp"
	"strings"
)

var (
	moduleLine     = regexp.MustCompile(`(?m)^module github\.com/(\S+)$`)
	repositoryName = regexp.MustCompile(`^[\w-]+/[\w.-]+$`)
	registryName   = regexp.MustCompile(`^(localhost|[a-z0-9-]+[.:][a-z0-9.:-]+)(/[a-z0-9._-]+)+$`)
)

// location is where the project is published.
type location struct {
	repository string // OWNER/NAME on GitHub
	registry   string // HOST/PATH
}

func (l location) registryPath() string {
	_, path, _ := strings.Cut(l.registry, "/")
	return path
}

// sourceLocation returns the location that the source tree refers to.
func sourceLocation(o options) (location, error) {
	goMod, err := o.read("go.mod")
	if err != nil {
		return location{}, err
	}
	module := moduleLine.FindStringSubmatch(goMod)
	if module == nil {
		return location{}, errors.New("go.mod does not name a module on github.com")
	}
	release, err := sourceTarget(o)
	return location{repository: module[1], registry: release.registry}, err
}

// requestedLocation returns the location that the options name. The registry defaults to the owner's on GitHub.
func requestedLocation(o options) (location, error) {
	if !repositoryName.MatchString(o.repository) || strings.HasSuffix(o.repository, ".git") {
		return location{}, errors.New("set REPOSITORY to the OWNER/NAME of a GitHub repository, without .git")
	}
	owner, _, _ := strings.Cut(o.repository, "/")
	registry := cmp.Or(o.registry, "ghcr.io/"+strings.ToLower(owner))
	if !registryName.MatchString(registry) {
		return location{}, fmt.Errorf("REGISTRY=%s: use a host and path, such as quay.io/example", registry)
	}
	return location{repository: o.repository, registry: registry}, nil
}

// relocation rewrites references to one location as references to another. It never matches the owner's name alone,
// which may also be part of the API domain.
func relocation(from, to location) *strings.Replacer {
	// At each position in the text, the first pair that matches wins.
	return strings.NewReplacer(
		chartRegistry(from.registry)+"/herald", chartRegistry(to.registry)+"/herald",
		from.registry+"/charts", chartRegistry(to.registry),
		from.registry, to.registry,
		from.repository, to.repository,
		// Mirrors and the lab keep an image's path, but not its host.
		from.registryPath()+"/controller", to.registryPath()+"/controller",
		from.registryPath()+"/speaker", to.registryPath()+"/speaker",
		from.registryPath()+"/${image}", to.registryPath()+"/${image}",
	)
}

// move points the whole source tree at another GitHub repository and registry.
func move(ctx context.Context, o options) error {
	to, err := requestedLocation(o)
	if err != nil {
		return err
	}
	from, err := sourceLocation(o)
	if err != nil {
		return err
	}
	changed, err := editFiles(ctx, o, ".", relocation(from, to).Replace)
	if err != nil {
		return err
	}
	// The new names can change the order of imports, and the alignment of columns.
	if _, err := editFiles(ctx, o, "*.go", formatGo); err != nil {
		return err
	}
	fmt.Printf("updated %d files to refer to github.com/%s and %s; see git diff\n", changed, to.repository, to.registry)
	return nil
}

// formatGo formats source code as gofmt does. It leaves syntax errors for the compiler to report.
func formatGo(source string) string {
	formatted, err := format.Source([]byte(source))
	if err != nil {
		return source
	}
	return string(formatted)
}
