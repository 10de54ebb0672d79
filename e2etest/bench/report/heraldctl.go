// SPDX-License-Identifier: Apache-2.0

package report

import "fmt"

// ClusterSize is the size of a cluster in the heraldctl benchmark.
type ClusterSize struct{ Services, Nodes int }

// ClusterSizes returns the sizes at which heraldctl is measured.
func ClusterSizes() []ClusterSize {
	return []ClusterSize{{Services: 1000, Nodes: 100}, {Services: 10000, Nodes: 1000}}
}

// Source is where heraldctl reads the cluster from.
type Source string

// The sources.
const (
	Live Source = "live"
	Dump Source = "dump"
)

// Command is a command line of heraldctl. SERVICE, NODE and FILE stand for arguments.
type Command struct {
	Line string
	// LiveOnly means that the command has no --from flag.
	LiveOnly bool
	// Server means that the command prints one line when it is ready, and then runs until it is interrupted.
	Server bool
}

// Sources returns the sources that the command can read.
func (c Command) Sources() []Source {
	if c.LiveOnly {
		return []Source{Live}
	}
	return []Source{Live, Dump}
}

// Commands returns the commands that are measured in a mode.
func Commands(mode Mode) []Command {
	commands := []Command{
		{Line: "status"},
		{Line: "addresses"},
		{Line: "explain SERVICE"},
		{Line: "diff -f FILE"},
		{Line: "ui", Server: true},
		{Line: "dump", LiveOnly: true},
		{Line: "drain NODE --dry-run", LiveOnly: true},
	}
	if mode == L2 {
		return append(commands, Command{Line: "l2 owners"}, Command{Line: "l2 balance --dry-run", LiveOnly: true})
	}
	return append(commands, Command{Line: "bgp sessions"}, Command{Line: "bgp explain SERVICE"},
		Command{Line: "bgp routes SERVICE"}, Command{Line: "bgp routes"})
}

const (
	commandTime   Metric = "heraldctl_cpu_seconds"
	commandMemory Metric = "heraldctl_memory_megabytes"
)

// Metrics returns the metrics for the CPU time and the peak memory of a command.
func (c Command) Metrics(mode Mode, size ClusterSize, source Source) (cpu, memory Metric) {
	qualifier := fmt.Sprintf("%s/%dx%d/%s/%s", mode, size.Services, size.Nodes, source, c.Line)
	return commandTime.under(qualifier), commandMemory.under(qualifier)
}

// commandTable returns a table with the CPU time and the peak memory of each command, for each size and source.
func (rs Results) commandTable(mode Mode) string {
	table := [][]string{{string(mode) + " mode"}}
	for _, size := range ClusterSizes() {
		table[0] = append(table[0], thousands(size.Services)+" × "+thousands(size.Nodes), "with `--from`")
	}
	for _, c := range Commands(mode) {
		cells := []string{"`" + c.Line + "`"}
		for _, size := range ClusterSizes() {
			cells = append(cells, rs.commandCell(c, mode, size, Live), rs.commandCell(c, mode, size, Dump))
		}
		table = append(table, cells)
	}
	return markdown(table)
}

func (rs Results) commandCell(c Command, mode Mode, size ClusterSize, source Source) string {
	if c.LiveOnly && source == Dump {
		return "-"
	}
	cpu, memory := c.Metrics(mode, size, source)
	return rs.pairCell(Default, cpu, memory)
}
