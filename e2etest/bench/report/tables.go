// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const notMeasured = "not measured"

// row describes how a metric is presented.
type row struct {
	title    string
	decimals int
	unit     string
}

// newServiceCost is the figure of the growth benchmark that the summary shows.
func newServiceCost() Metric { return ServiceAdded().Speaker.At(Scale{Mode: L2, Services: 4000}) }

func (m Metric) row() row {
	if m == newServiceCost() {
		return row{title: "Speaker CPU time for the 4,001st Service", decimals: 1, unit: " ms"}
	}
	return map[Metric]row{
		NodeFailure:        {"Outage when a node dies", 1, " s"},
		PodFailure:         {"Errors when half of the Pods die with it", 1, " s"},
		NodeHang:           {"Outage when a node hangs", 1, " s"},
		L2Rollout:          {"L2 connections broken by a rolling restart", 0, " of 12"},
		BGPRollout:         {"BGP connections broken by a rolling restart", 0, " of 100"},
		BGPNodeAdded:       {"BGP connections broken by adding a node", 0, " of 100"},
		BGPGracefulRollout: {"The same with graceful restart", 0, " of 100"},
		BGPNodeCPU:         {"Idle CPU per node with BGP, in millicores", 1, ""},
		BGPNodeMemory:      {"Idle memory per node with BGP", 0, " MB"},
		BGPNodeProcesses:   {"Daemons per node with BGP", 0, ""},
		BGPNodeFailure:     {"A node dies, with BGP: its route stays for", 1, " s"},
		BGPPodFailure:      {"Errors when half of the Pods die with it", 1, " s"},
		BFDFailure:         {"With BFD, its route stays for", 2, " s"},
		BFDRecovery:        {"Its route is back after its link", 1, " s"},
		SpeakerCPU:         {"Idle speaker CPU, in millicores", 1, ""},
		SpeakerMemory:      {"Idle speaker memory", 0, " MB"},
		ControllerCPU:      {"Idle controller CPU, in millicores", 1, ""},
		ControllerMemory:   {"Idle controller memory", 0, " MB"},
		ColdStart:          {"Cold start of 60 speakers", 0, " s"},
		ColdStartOwners:    {"Nodes that own a VIP afterwards", 0, " of 60"},

		// The tables in scale.go and heraldctl.go have their own titles.
		speakerTime:     {decimals: 1, unit: " ms"},
		controllerTime:  {decimals: 1, unit: " ms"},
		commandTime:     {decimals: 2, unit: " s"},
		commandMemory:   {unit: " MB"},
		EarlyMoves:      {unit: " moves"},
		LateMoves:       {unit: " moves"},
		EarlyUnanswered: {decimals: 1, unit: "%"},
		LateUnanswered:  {decimals: 1, unit: "%"},
	}[m.unqualified()]
}

func (m Metric) format(value float64) string {
	return strconv.FormatFloat(value, 'f', m.row().decimals, 64)
}

// figure returns the median with its unit. Noise can make the cost of a cheap event negative, which counts as zero.
func (r Result) figure() string {
	if len(r.Samples) == 0 {
		return notMeasured
	}
	text := r.Metric.format(max(0, r.median())) + r.Metric.row().unit
	if r.TimedOut {
		return "over " + text
	}
	return text
}

// figureWithRange adds the range and the number of samples, if there are several.
func (r Result) figureWithRange() string {
	if len(r.Samples) < 2 {
		return r.figure()
	}
	lowest := r.Metric.format(slices.Min(r.Samples))
	highest := r.Metric.format(slices.Max(r.Samples))
	if lowest == highest {
		return fmt.Sprintf("%s (n=%d)", r.figure(), len(r.Samples))
	}
	return fmt.Sprintf("%s (%s to %s, n=%d)", r.figure(), lowest, highest, len(r.Samples))
}

// summary returns a table of medians. MetalLB has one column, which shows its default mode wherever that was measured.
func (rs Results) summary(metrics ...Metric) string {
	herald := []Setup{Default, Fast}
	table := [][]string{append(header(herald), metalLBTitle+" (mode)")}
	for _, m := range metrics {
		r, measured := rs.find(m, FRRK8s)
		if !measured {
			r, _ = rs.find(m, MetalLB)
		}
		metalLB := fmt.Sprintf("%s (%s)", r.figure(), r.Setup.mode())
		table = append(table, append(rs.cells(m, herald, Result.figure), metalLB))
	}
	return markdown(table)
}

// details returns a table of medians with their ranges.
func (rs Results) details(setups []Setup, metrics ...Metric) string {
	table := [][]string{header(setups)}
	for _, m := range metrics {
		table = append(table, rs.cells(m, setups, Result.figureWithRange))
	}
	return markdown(table)
}

// hosts returns a paragraph for each kind of host that contributed a result.
func (rs Results) hosts() string {
	var paragraphs []string
	for _, r := range rs {
		paragraphs = append(paragraphs, fmt.Sprintf("Measured on: %s.\n", r.Host))
	}
	slices.Sort(paragraphs)
	return strings.Join(slices.Compact(paragraphs), "\n")
}

func header(setups []Setup) []string {
	cells := []string{""}
	for _, setup := range setups {
		cells = append(cells, setup.title())
	}
	return cells
}

func (rs Results) cells(m Metric, setups []Setup, format func(Result) string) []string {
	cells := []string{m.row().title}
	for _, setup := range setups {
		r, _ := rs.find(m, setup)
		cells = append(cells, format(r))
	}
	return cells
}

// markdown formats a table whose first row is the header.
func markdown(table [][]string) string {
	var b strings.Builder
	for i, cells := range table {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
		if i == 0 {
			fmt.Fprintf(&b, "|---|%s\n", strings.Repeat("--:|", len(cells)-1))
		}
	}
	return b.String()
}
