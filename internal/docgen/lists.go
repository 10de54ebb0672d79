// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/telemetry"
)

// reasons lists the reason codes, with one table for each condition or kind of event.
func reasons() string {
	var b strings.Builder
	var subject reason.Subject
	for _, i := range reason.All() {
		if i.Subject != subject {
			subject = i.Subject
			fmt.Fprintf(&b, "\n## %s\n\n| Reason | Status | Meaning | What to do |\n|---|---|---|---|\n",
				capitalize(string(subject)))
		}
		status := "False"
		if i.Good {
			status = "True"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", i.Code, status, oneLine(i.Meaning), oneLine(i.Fix))
	}
	return b.String()
}

// metrics lists the metrics in one table for each component, and one for those that both serve.
func metrics() string {
	components := map[string][]string{}
	var all []telemetry.Definition
	add := func(component string, m *telemetry.Metrics) {
		for _, d := range m.Definitions {
			if components[d.Name] == nil {
				all = append(all, d)
			}
			components[d.Name] = append(components[d.Name], component)
		}
	}
	add("controller", telemetry.NewControllerMetrics(nil))
	add("speaker", telemetry.NewSpeakerMetrics(telemetry.Sources{}))
	rows := map[string]string{}
	for _, d := range all {
		heading := strings.Join(components[d.Name], " and ")
		labels := strings.Join(d.Labels, ", ")
		rows[heading] += fmt.Sprintf("| `%s` | %s | %s | %s |\n", d.Name, d.Type, labels, oneLine(d.Help))
	}
	var b strings.Builder
	for _, heading := range []string{"controller and speaker", "controller", "speaker"} {
		fmt.Fprintf(&b, "\n## %s\n\n| Metric | Type | Labels | Description |\n|---|---|---|---|\n", capitalize(heading))
		b.WriteString(rows[heading])
	}
	return b.String()
}

// permissions lists the rules of the chart's roles. It reads them from the file that the chart's test compares with
// what Helm renders, for a release named "rel".
func permissions() (string, error) {
	text, err := os.ReadFile(root + "e2etest/suites/chart/testdata/rbac.txt")
	if err != nil {
		return "", err
	}
	// The role, the scope, the resource, the names of objects if there are any, and the verbs.
	rule := regexp.MustCompile(`^(\S+) +(everywhere|own namespace) +(\S+) +(?:(\S*[.-]\S*) +)?([a-z ]+)\n$`)
	scopes := map[string]string{"everywhere": "cluster", "own namespace": "Herald's namespace"}
	var grants []grant
	resources := map[grant][]string{}
	for line := range strings.Lines(strings.ReplaceAll(string(text), "rel-herald", "herald")) {
		m := rule.FindStringSubmatch(line)
		if m == nil {
			return "", fmt.Errorf("rbac.txt: cannot read %q", line)
		}
		g := grant{role: m[1], scope: scopes[m[2]], names: m[4], verbs: m[5]}
		if resources[g] == nil {
			grants = append(grants, g)
		}
		resources[g] = append(resources[g], code(m[3]))
	}
	var b strings.Builder
	var role string
	for _, g := range grants {
		if g.role != role {
			role = g.role
			fmt.Fprintf(&b, "\n## %s\n\n| Resources | Scope | Verbs |\n|---|---|---|\n", role)
		}
		cell := strings.Join(resources[g], ", ")
		if g.names != "" {
			cell += ", only " + strings.ReplaceAll(code(g.names), ",", "`, `")
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", cell, g.scope, strings.ReplaceAll(g.verbs, " ", ", "))
	}
	return b.String(), nil
}

// grant is what a role may do. The resources with the same grant share a row in the table of permissions.
type grant struct{ role, scope, names, verbs string }
