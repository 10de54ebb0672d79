// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/telemetry"
)

// foreignNames lists the names that look like Herald's but belong to another program.
const foreignNames = "testdata/foreign-names.txt"

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// setValue matches a chart value on a command line.
	setValue = regexp.MustCompile(`--set(?:-\w+)? ['"]?([\w.-]+)`)
	// leadingValue matches a code span such as "speaker.netAdmin" or "speaker.netAdmin: true".
	leadingValue = regexp.MustCompile(`^(\w+(?:\.[\w-]+)+)(?:$|[=:\[])`)
	// ownCommand matches one of Herald's command lines, up to the next command or comment.
	ownCommand = regexp.MustCompile("(?:heraldctl|kubectl herald|speaker vip) [^`|;&#)]*")
	flagName   = regexp.MustCompile(`(?:^|[ \x60])(--[a-z][a-z0-9-]*)`)
	metricName = regexp.MustCompile(`\b(?:herald|metallb)_[a-z0-9_]+\*?`)
	// camelCase matches a code span that could be a reason, such as "AddressConflict".
	camelCase = regexp.MustCompile(`^(?:[A-Z]+[a-z0-9]+){2,}[A-Z]*$`)
	// goString matches a Go string literal that ends in a word, such as "NodeFailed" or "heraldlb.io/Announced".
	goString = regexp.MustCompile(`["/](\w+)"`)
	goType   = regexp.MustCompile(`(?m)^type (\w+)`)
	alert    = regexp.MustCompile(`- alert: (\w+)`)
)

// TestMentionsExist checks that the chart values, flags, metrics and reasons that the pages for users mention exist.
func TestMentionsExist(t *testing.T) {
	t.Parallel()
	known := readVocabulary(t)
	foreign := readForeignNames(t)
	for name, text := range userPages(t) {
		for i, line := range strings.Split(text, "\n") {
			for _, m := range known.unknownIn(line) {
				if !foreign[m.name] {
					t.Errorf("%s:%d: there is no %s. If it is another program's, add it to internal/docgen/%s",
						name, i+1, m, foreignNames)
				}
			}
		}
	}
}

// TestUnknownMentions checks that each kind of outdated name is found, and that a current one is not.
func TestUnknownMentions(t *testing.T) {
	t.Parallel()
	known := readVocabulary(t)
	for line, want := range map[string]string{
		"`speaker.connectionDrainPort`, `speaker.netAdmin`":        "[chart value speaker.connectionDrainPort]",
		"`speaker.memberlist.port: 1`, `speaker.podAnnotations.x`": "[chart value speaker.memberlist.port]",
		"helm upgrade --set speakers.netAdmin=true --wait":         "[chart value speakers.netAdmin]",
		"heraldctl drain node1 --wait --slowly | grep --count x":   "[flag --slowly]",
		"`--drain-port 7949` or `--log-level`":                     "[flag --drain-port]",
		"rate(herald_probes_total[5m]), `herald_client_*`":         "[metric herald_probes_total]",
		"herald_sync_duration_seconds_bucket, `herald_tunnel_*`":   "[metric herald_tunnel_*]",
		"`DataPathBroken`, `AddressConflict`, `IPAddressPool`":     "[reason, kind or alert DataPathBroken]",
	} {
		if diff := cmp.Diff(want, fmt.Sprint(known.unknownIn(line))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", line, diff)
		}
	}
}

// mention is a name in a page, and the kind of thing that it appears to name.
type mention struct{ kind, name string }

func (m mention) String() string { return m.kind + " " + m.name }

// vocabulary is what the code defines.
type vocabulary struct {
	values  map[string]any // the tree of values.yaml
	flags   []string
	metrics []string
	// words are the reasons, and the other names in CamelCase: kinds, enum values, conditions, events and alerts.
	words []string
}

// unknownIn returns the names in a line of Markdown that the code does not define.
func (v vocabulary) unknownIn(line string) (unknown []mention) {
	check := func(kind string, names []string, exists func(string) bool) {
		for _, name := range names {
			if !exists(name) {
				unknown = append(unknown, mention{kind, name})
			}
		}
	}
	values := captures(setValue, line)
	flags := captures(flagName, strings.Join(ownCommand.FindAllString(line, -1), " "))
	var words []string
	for _, span := range captures(codeSpan, line) {
		first, _, _ := strings.Cut(span, ".")
		switch {
		case strings.HasPrefix(span, "--") && !setValue.MatchString(span):
			flags = append(flags, captures(flagName, span)...)
		case camelCase.MatchString(span):
			words = append(words, span)
		case v.values[first] != nil:
			values = append(values, captures(leadingValue, span)...)
		}
	}
	check("chart value", values, v.hasValue)
	check("flag", flags, func(name string) bool { return slices.Contains(v.flags, name) })
	check("metric", metricName.FindAllString(line, -1), v.hasMetric)
	check("reason, kind or alert", words, func(name string) bool { return slices.Contains(v.words, name) })
	return unknown
}

// hasValue reports whether values.yaml has a dotted path. A map that is empty there accepts any key.
func (v vocabulary) hasValue(dotted string) bool {
	var node any = v.values
	for key := range strings.SplitSeq(dotted, ".") {
		object, isMap := node.(map[string]any)
		if isMap && len(object) == 0 {
			return true
		}
		child, ok := object[key]
		if !ok {
			return false
		}
		node = child
	}
	return true
}

// hasMetric reports whether a metric exists. A name that ends in "*" or "_" is a prefix.
func (v vocabulary) hasMetric(name string) bool {
	if strings.HasSuffix(name, "*") || strings.HasSuffix(name, "_") {
		prefix := strings.TrimSuffix(name, "*")
		return slices.ContainsFunc(v.metrics, func(metric string) bool { return strings.HasPrefix(metric, prefix) })
	}
	return slices.Contains(v.metrics, name)
}

func readVocabulary(t *testing.T) (v vocabulary) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(readFiles(t, "charts/herald/values.yaml")), &v.values); err != nil {
		t.Fatal(err)
	}
	// The flags come from the generated pages, which make verify keeps up to date.
	for _, name := range []string{"docs/reference/flags.md", "docs/reference/heraldctl.md"} {
		_, generated, _ := strings.Cut(readFiles(t, name), marker)
		v.flags = append(v.flags, captures(flagName, generated)...)
	}
	v.flags = append(v.flags, "--help")
	controller := telemetry.NewControllerMetrics(nil)
	speaker := telemetry.NewSpeakerMetrics(telemetry.Sources{})
	for _, d := range slices.Concat(controller.Definitions, speaker.Definitions) {
		v.metrics = append(v.metrics, d.Name)
		if d.Type == "histogram" {
			v.metrics = append(v.metrics, d.Name+"_bucket", d.Name+"_sum", d.Name+"_count")
		}
	}
	for _, info := range reason.All() {
		v.words = append(v.words, string(info.Code))
	}
	v.words = append(v.words, captures(goType, readFiles(t, "api/*/*.go"))...)
	v.words = append(v.words, captures(alert, readFiles(t, "charts/herald/templates/*.yaml"))...)
	// The reasons of events and of the audit log, and the values of status fields, are strings in these packages.
	for _, dir := range []string{"api", "api/*", "controller", "speaker/audit", "internal/core/*"} {
		v.words = append(v.words, captures(goString, readFiles(t, dir+"/*.go"))...)
	}
	return v
}

// userPages returns the hand-written text of the pages for users, by path. The pages for contributors
// name Go identifiers and the flags of test tools.
func userPages(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{}
	for _, pattern := range []string{"README.md", "SECURITY.md", "docs/*.md", "docs/*/*.md", "examples/*/*.md"} {
		for _, name := range glob(t, pattern) {
			if path.Dir(name) != "docs/development" {
				pages[name], _, _ = strings.Cut(readFiles(t, name), marker)
			}
		}
	}
	return pages
}

// readForeignNames returns the names in foreignNames.
func readForeignNames(t *testing.T) map[string]bool {
	t.Helper()
	entries := map[string]bool{}
	for line := range strings.Lines(readFiles(t, "internal/docgen/"+foreignNames)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			entries[line] = true
		}
	}
	return entries
}

// readFiles returns the concatenated text of the files that match a pattern, without Go tests.
func readFiles(t *testing.T, pattern string) string {
	t.Helper()
	var all strings.Builder
	for _, name := range glob(t, pattern) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(root + name)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}

// glob returns the files that match a pattern, relative to the top of the repository. There must be at least one.
func glob(t *testing.T, pattern string) []string {
	t.Helper()
	names, err := fs.Glob(os.DirFS(root), pattern)
	if len(names) == 0 {
		t.Fatalf("no file matches %s (error: %v)", pattern, err)
	}
	return names
}

// captures returns the first group of each match.
func captures(pattern *regexp.Regexp, text string) (groups []string) {
	for _, m := range pattern.FindAllStringSubmatch(text, -1) {
		groups = append(groups, m[1])
	}
	return groups
}
