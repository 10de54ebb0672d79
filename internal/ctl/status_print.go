// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"io"
	"strings"
)

// PrintStatus writes the status as table (text for people), json or yaml.
func PrintStatus(w io.Writer, s *Status, format string) error {
	if format != "table" && format != "wide" {
		return encode(w, format, s)
	}
	text := fmt.Sprintf("Herald in namespace %s: %s\n\n", s.Namespace, s.headline()) + aligned(s.lines())
	text += findings("Problems", s.Problems) + findings("Warnings", s.Warnings)
	if s.Services.Good < s.Services.Total {
		text += "\nTo see what to do: heraldctl explain service NAMESPACE/NAME\n"
	}
	_, err := io.WriteString(w, text)
	return err
}

// headline sums up the status.
func (s *Status) headline() string {
	if len(s.Problems)+len(s.Warnings) == 0 {
		return "all is well"
	}
	var parts []string
	if n := len(s.Problems); n > 0 {
		parts = append(parts, plural(n, "problem"))
	}
	if n := len(s.Warnings); n > 0 {
		parts = append(parts, plural(n, "warning"))
	}
	return strings.Join(parts, ", ")
}

func (s *Status) lines() []string {
	leader := ""
	if s.Leader != "" {
		leader = s.Leader + " leads"
	}
	lines := []string{
		fmt.Sprintf("controller\t%s ready\t%s\t%s", s.Controller.Pods, strings.Join(s.Controller.Versions, ", "), leader),
		fmt.Sprintf("speaker\t%s ready\t%s", s.Speaker.Pods, strings.Join(s.Speaker.Versions, ", ")),
	}
	if s.ControlPlane != nil {
		lines = append(lines, "control plane\t"+s.ControlPlane.Text)
	}
	if s.Sessions.Total > 0 {
		lines = append(lines, fmt.Sprintf("BGP sessions\t%s up", s.Sessions))
	}
	lines = append(lines, fmt.Sprintf("Services\t%s announced", s.Services))
	for _, p := range s.Pools {
		var free []string
		for _, f := range []struct {
			name string
			fill FamilyFill
		}{{"IPv4", p.IPv4}, {"IPv6", p.IPv6}} {
			if f.fill.Total > 0 {
				free = append(free, fmt.Sprintf("%d of %d %s addresses free", f.fill.Free, f.fill.Total, f.name))
			}
		}
		lines = append(lines, fmt.Sprintf("pool %s\t%s", p.Name, strings.Join(free, ", ")))
	}
	return lines
}

func findings(title string, list []Finding) string {
	if len(list) == 0 {
		return ""
	}
	lines := make([]string, len(list))
	for i, f := range list {
		lines[i] = fmt.Sprintf("%s\t%s\t%s", f.About, orDash(string(f.Reason)), f.Text)
	}
	return "\n" + title + "\n" + aligned(lines)
}
