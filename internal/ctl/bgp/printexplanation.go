// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"io"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// PrintExplanation writes an explanation in the given format. A table is followed by the distinct fixes,
// and by what happens to established connections.
func PrintExplanation(w io.Writer, e *Explanation, format render.Format) error {
	if format.Encode != nil {
		return format.Encode(w, e)
	}
	if err := printPaths(w, e.Paths, format); err != nil {
		return err
	}
	var fixes []string
	for _, p := range e.Paths {
		if fix := string(p.Reason) + ": " + p.Fix; p.Fix != "" && !slices.Contains(fixes, fix) {
			fixes = append(fixes, fix)
		}
	}
	var restarts []string
	for _, node := range e.Restarting {
		restarts = append(restarts, DescribeRestart(node)+".")
	}
	text := render.Section("Graceful restart", restarts)
	text += render.Section("Hold time", e.HoldTimes)
	text += render.Section("What to do", fixes)
	if slices.ContainsFunc(e.Paths, func(p Path) bool { return p.Announced }) {
		text += render.Section("Routers", []string{ctl.RouterPolicyHint})
	}
	if e.Connections != nil {
		text += render.Section("Established connections", e.Connections.Notes)
		text += render.Section("To preserve more connections", e.Connections.Remedies)
	}
	_, err := io.WriteString(w, text)
	return err
}

// printPaths writes a table of paths. If many have the same reason, they are summarized.
func printPaths(w io.Writer, paths []Path, format render.Format) error {
	type topic struct {
		address netip.Addr
		reason  reason.Code
	}
	lines := render.Summarize(paths, format, func(p Path) (topic, string) {
		return topic{address: p.Address, reason: p.Reason}, p.Text
	})
	err := render.Table[render.Summary[Path]]{
		Titles: []string{"NODE", "PEER", "REASON", "WHY"},
		Cells:  pathCells,
	}.Print(w, format, lines, nil)
	if err == nil && len(lines) < len(paths) {
		_, err = io.WriteString(w, render.SummaryHint)
	}
	return err
}

func pathCells(line *render.Summary[Path], limit int) []string {
	var nodes, peers []string
	for _, p := range line.Findings {
		nodes = append(nodes, p.Node)
		if p.Peer != "" {
			peers = append(peers, p.Peer)
		}
	}
	first := line.Findings[0]
	text := line.Text
	if first.Address.IsValid() {
		text = first.Address.String() + ": " + text
	}
	return []string{
		render.Abbreviate(sorted.Set(nodes), limit), render.Abbreviate(sorted.Set(peers), limit),
		string(first.Reason), text,
	}
}
