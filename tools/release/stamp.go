// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	releaseTag      = regexp.MustCompile(`^v\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$`)
	chartVersion    = regexp.MustCompile(`(?m)^version: (\S+)$`)
	speakerImage    = regexp.MustCompile(`(?m)^ +repository: (\S+)/speaker$`)
	prereleaseFlag  = regexp.MustCompile(`artifacthub.io/prerelease: "\w+"`)
	unreleasedBlock = regexp.MustCompile(`(?s)<!-- unreleased -->.*?<!-- /unreleased -->\n{0,2}`)
)

// versionPrefix matches what precedes a version in commands, URLs and manifests. It does not match prose such as "since
// v0.1.0", or the start of an IP address.
const versionPrefix = `(?i:version|tag|revision|ref|semver)(?:=|: )["']?|--(?:version|branch) |` +
	`(?:controller|speaker|herald|\$\w+|\}):|herald[-/]|/(?:download|blob|tree|tags?)/`

// target is a release that text can refer to.
type target struct {
	version  string // without "v"
	registry string
}

func (t target) isPrerelease() bool { return strings.Contains(t.version, "-") }

// sourceTarget returns the release that the source tree refers to.
func sourceTarget(o options) (target, error) {
	chart, err := o.read("charts/herald/Chart.yaml")
	if err != nil {
		return target{}, err
	}
	values, err := o.read("charts/herald/values.yaml")
	if err != nil {
		return target{}, err
	}
	version := chartVersion.FindStringSubmatch(chart)
	registry := speakerImage.FindStringSubmatch(values)
	if version == nil || registry == nil {
		return target{}, errors.New("charts/herald lacks its version or speaker.image.repository")
	}
	return target{version: version[1], registry: registry[1]}, nil
}

// stamp rewrites references to one release as references to another.
type stamp struct {
	from, to      target
	repositoryURL string
}

func newStamp(o options) (stamp, error) {
	if !releaseTag.MatchString(o.version) {
		return stamp{}, fmt.Errorf("VERSION=%s: use a version such as v1.2.3 or v1.2.3-rc.1", o.version)
	}
	from, err := sourceTarget(o)
	to := target{version: strings.TrimPrefix(o.version, "v"), registry: cmp.Or(o.registry, from.registry)}
	return stamp{from: from, to: to, repositoryURL: o.repositoryURL()}, err
}

func (s stamp) apply(text string) string {
	old := regexp.QuoteMeta(s.from.version)
	downloads := regexp.MustCompile(`https://github.com/[\w.-]+/[\w.-]+(/releases/download/v` + old + `)\b`)
	text = downloads.ReplaceAllString(text, s.repositoryURL+"$1")
	version := regexp.MustCompile(`((?:` + versionPrefix + `)v?)` + old + `\b`)
	text = version.ReplaceAllString(text, "${1}"+s.to.version)
	text = prereleaseFlag.ReplaceAllString(text, fmt.Sprintf(`artifacthub.io/prerelease: "%t"`, s.to.isPrerelease()))
	text = unreleasedBlock.ReplaceAllString(text, "")
	return s.replaceRegistry(text)
}

func (s stamp) replaceRegistry(text string) string {
	return strings.NewReplacer(
		chartRegistry(s.from.registry)+"/herald", chartRegistry(s.to.registry)+"/herald",
		s.from.registry, s.to.registry,
	).Replace(text)
}

// closeChangelog assigns the unreleased changes to the version, unless it already has a section.
func (s stamp) closeChangelog(text string) string {
	heading := "\n## v" + s.to.version + "\n"
	if strings.Contains(text, heading) {
		return text
	}
	return strings.Replace(text, "\n## Unreleased\n", "\n## Unreleased\n"+heading, 1)
}

// updateDocs points the source tree at a release.
func updateDocs(ctx context.Context, o options) error {
	s, err := newStamp(o)
	if err != nil {
		return err
	}
	if s.to.isPrerelease() {
		fmt.Println("the documentation is not updated for a pre-release")
		return nil
	}
	changed := 0
	for _, group := range []struct {
		pathspecs string
		rewrite   func(string) string
	}{
		{"README.md SECURITY.md docs :!docs/development examples charts/herald config", s.apply},
		{"CHANGELOG.md", s.closeChangelog},
		// The default registry of heraldctl, and of the tests, must match the chart's.
		{"charts/*.go cmd internal e2etest", s.replaceRegistry},
	} {
		edited, err := editFiles(ctx, o, group.pathspecs, group.rewrite)
		if err != nil {
			return err
		}
		changed += edited
	}
	fmt.Printf("updated %d files to refer to %s in %s; see git diff\n", changed, o.version, s.to.registry)
	return nil
}

// editFiles rewrites the tracked text files that match Git's pathspecs, and returns how many changed.
func editFiles(ctx context.Context, o options, pathspecs string, rewrite func(string) string) (changed int, err error) {
	listTextFiles := strings.Fields("git grep -Ilz . -- " + pathspecs)
	names, err := o.output(ctx, nil, listTextFiles...)
	if err != nil {
		return 0, err
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(names, "\x00"), "\x00") {
		edited, err := edit(filepath.Join(o.source, name), rewrite)
		if err != nil {
			return changed, err
		}
		if edited {
			changed++
		}
	}
	return changed, nil
}

func edit(path string, rewrite func(string) string) (changed bool, err error) {
	before, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	after := rewrite(string(before))
	if after == string(before) {
		return false, nil
	}
	return true, os.WriteFile(path, []byte(after), 0o644)
}
