// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// chartValue is a key of values.yaml with a comment that begins with "# --".
type chartValue struct {
	path    string // such as "speaker.image.tag"
	value   string // in JSON
	comment string
}

// chartValues lists the values of the chart. docs is the URL of the docs directory, absolute or relative to the page.
func chartValues(speakerFlags []flag, docs string) (string, error) {
	text, err := os.ReadFile(root + "charts/herald/values.yaml")
	if err != nil {
		return "", err
	}
	daemonSet, err := os.ReadFile(root + "charts/herald/templates/speaker/daemonset.yaml")
	if err != nil {
		return "", err
	}
	values, err := parseValues(string(text))
	if err != nil {
		return "", err
	}
	flags := flagsOfValues(string(daemonSet), speakerFlags)
	rows := map[string]string{}
	for _, v := range values {
		row, err := v.row(flags[v.path])
		if err != nil {
			return "", err
		}
		rows[v.heading()] += linkDocs(row, docs)
	}
	var b strings.Builder
	for _, heading := range []string{"General", "Speaker", "Controller", "Monitoring"} {
		fmt.Fprintf(&b, "\n## %s values\n\n| Value | Default | Description |\n|---|---|---|\n", heading)
		b.WriteString(rows[heading])
	}
	return b.String(), nil
}

// parseValues returns the documented keys in the order of the file. It fails if a value has no comment, neither on
// its own key nor on a key above it.
func parseValues(text string) ([]chartValue, error) {
	var tree any
	if err := yaml.Unmarshal([]byte(text), &tree); err != nil {
		return nil, err
	}
	key := regexp.MustCompile(`^( *)([\w./-]+):( \S)?`)
	var out []chartValue
	var keys []string
	var comment string
	for line := range strings.Lines(text) {
		if words, ok := strings.CutPrefix(strings.TrimSpace(line), "#"); ok {
			if comment != "" || strings.HasPrefix(words, " -- ") {
				comment += words
			}
			continue
		}
		m := key.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		keys = append(keys[:min(len(keys), len(m[1])/2)], m[2])
		path := strings.Join(keys, ".")
		isAbove := func(v chartValue) bool { return strings.HasPrefix(path, v.path+".") }
		switch {
		case comment != "":
			out = append(out, chartValue{path, jsonAt(tree, keys), strings.TrimPrefix(comment, " -- ")})
		case m[3] != "" && !slices.ContainsFunc(out, isAbove):
			return nil, fmt.Errorf(`values.yaml: %s has no comment that begins with "# --"`, path)
		}
		comment = ""
	}
	return out, nil
}

// jsonAt returns the value below the keys, in one line with spaces at which a table can wrap it.
func jsonAt(tree any, keys []string) string {
	for _, key := range keys {
		object, _ := tree.(map[string]any)
		tree = object[key]
	}
	text, _ := json.MarshalIndent(tree, "", "") // cannot fail: the tree was decoded from JSON
	return strings.NewReplacer(",\n", ", ", "\n", "").Replace(string(text))
}

// flagsOfValues returns the flag that each value of the speaker sets, by the value's path. In the template of the
// DaemonSet, that is the next flag after the value.
func flagsOfValues(template string, flags []flag) map[string]flag {
	out := map[string]flag{}
	var path string
	for _, m := range regexp.MustCompile(`\$s\.([\w.]+)|- (--[\w-]+)`).FindAllStringSubmatch(template, -1) {
		if m[1] != "" {
			path = "speaker." + m[1]
			continue
		}
		if i := slices.IndexFunc(flags, func(f flag) bool { return f.name == m[2] }); i >= 0 {
			out[path] = flags[i]
		}
		path = ""
	}
	return out
}

// row returns the line of the table. If the value is unset, the chart does not pass the flag f, so the row shows the
// default of that flag. The comment must name the same default, for those who read values.yaml.
func (v chartValue) row(f flag) (string, error) {
	unset := map[string]string{`""`: "Empty", "null": "Null"}[v.value]
	if unset == "" || f.value == "" {
		return fmt.Sprintf("| `%s` | %s | %s |\n", v.path, code(v.value), oneLine(v.comment)), nil
	}
	ending := fmt.Sprintf(" %s: %s.", unset, f.value)
	comment, ok := strings.CutSuffix(v.comment, ending)
	if !ok {
		return "", fmt.Errorf("values.yaml: end the comment of %s with %q, the default of %s", v.path, ending, f.name)
	}
	return fmt.Sprintf("| `%s` | %s | %s Sets `%s`. |\n", v.path, code(f.value), oneLine(comment), f.name), nil
}

// heading returns the section that lists the value.
func (v chartValue) heading() string {
	first, _, _ := strings.Cut(v.path, ".")
	headings := map[string]string{
		"speaker": "Speaker", "controller": "Controller", "prometheus": "Monitoring", "tls": "Monitoring",
	}
	return cmp.Or(headings[first], "General")
}
