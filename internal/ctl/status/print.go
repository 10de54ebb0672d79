// SPDX-License-Identifier: Apache-2.0

package status

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// Print writes the status in the given format.
func Print(w io.Writer, s *Status, format render.Format) error {
	if format.Encode != nil {
		return format.Encode(w, s)
	}
	text := fmt.Sprintf("Herald in namespace %s: %s\n\n", s.Namespace, s.headline())
	text += render.Aligned(s.summaryLines())
	text += render.Section("Failover time", ctl.FailoverLines(s.Failover))
	problems := findingLines(s.Problems, format)
	warnings := findingLines(s.Warnings, format)
	text += render.Section("Problems", problems)
	text += render.Section("Warnings", warnings)
	if len(problems) < len(s.Problems) || len(warnings) < len(s.Warnings) {
		text += render.SummaryHint
	}
	if s.Services.Good < s.Services.Total {
		text += "\nFor details, run: heraldctl explain service NAMESPACE/NAME\n"
	}
	_, err := io.WriteString(w, text)
	return err
}

// headline counts the problems and warnings in words.
func (s *Status) headline() string {
	if len(s.Problems)+len(s.Warnings) == 0 {
		return "all is well"
	}
	var parts []string
	if n := len(s.Problems); n > 0 {
		parts = append(parts, render.Plural(n, "problem"))
	}
	if n := len(s.Warnings); n > 0 {
		parts = append(parts, render.Plural(n, "warning"))
	}
	return strings.Join(parts, ", ")
}

// summaryLines returns the table at the top of the status: the components, sessions, Services and pools.
func (s *Status) summaryLines() []string {
	leader := ""
	if s.Leader != "" {
		leader = s.Leader + " is the leader"
	}
	speakers := fmt.Sprintf("speaker\t%s ready\t%s", s.Speaker.Pods, strings.Join(s.Speaker.Versions, ", "))
	goal := "announced"
	if s.NoSpeakers {
		speakers = "speaker\tdisabled"
		goal = "assigned an IP"
	}
	lines := []string{
		fmt.Sprintf("controller\t%s ready\t%s\t%s",
			s.Controller.Pods, strings.Join(s.Controller.Versions, ", "), leader),
		speakers,
	}
	if len(s.DataPlanes) > 0 {
		lines = append(lines, "data plane\t"+dataPlaneText(s.DataPlanes))
	}
	if s.ControlPlane != nil {
		lines = append(lines, "control plane\t"+s.ControlPlane.Text)
	}
	if s.Sessions.Total > 0 {
		lines = append(lines, fmt.Sprintf("BGP sessions\t%s up", s.Sessions))
	}
	lines = append(lines, fmt.Sprintf("Services\t%s %s", s.Services, goal))
	return append(lines, poolLines(s.Pools)...)
}

// poolLines returns a line for each pool. If many pools are full, they share one.
func poolLines(pools []PoolFill) (lines []string) {
	others := slices.DeleteFunc(slices.Clone(pools), PoolFill.full)
	if full := len(pools) - len(others); full > maxFullPools {
		lines = append(lines, fmt.Sprintf("%d pools\tfull", full))
		pools = others
	}
	for _, p := range pools {
		var free []string
		if p.IPv4.Total > 0 {
			free = append(free, fmt.Sprintf("%d of %d IPv4 addresses free", p.IPv4.Free, p.IPv4.Total))
		}
		if p.IPv6.Total > 0 {
			free = append(free, fmt.Sprintf("%d of %d IPv6 addresses free", p.IPv6.Free, p.IPv6.Total))
		}
		lines = append(lines, fmt.Sprintf("pool %s\t%s", p.Name, strings.Join(free, ", ")))
	}
	return lines
}

// findingLines returns a line for each finding. If many have the same kind and reason, they are summarized.
func findingLines(list []Finding, format render.Format) (lines []string) {
	type topic struct {
		kind   string
		reason reason.Code
	}
	describe := func(f Finding) (topic, string) { return topic{kind: f.Kind, reason: f.Reason}, f.Text }
	for _, line := range render.Summarize(list, format, describe) {
		first := line.Findings[0]
		about := prose.Join([]string{first.About}, ", ", len(line.Findings))
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s", about, render.OrDash(string(first.Reason)), line.Text))
	}
	return lines
}

// dataPlaneText describes Status.DataPlanes. It names the nodes only if they differ.
func dataPlaneText(nodes map[model.DataPlane][]model.NodeName) string {
	var parts []string
	for _, dataPlane := range slices.Sorted(maps.Keys(nodes)) {
		text := string(dataPlane)
		if len(nodes) > 1 {
			text += " on " + render.Enumerate(nodes[dataPlane], 3)
		}
		if dataPlane.BypassesNetfilter() {
			text += " (bypasses netfilter: no connection handoff or egress IPs)"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}
