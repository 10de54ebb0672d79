// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Mode is how VIPs are announced.
type Mode string

// The modes that are measured.
const (
	BGP Mode = "BGP"
	L2  Mode = "L2"
)

// Scale describes the cluster for one step of the growth or overload benchmark.
type Scale struct {
	Mode     Mode
	Services int
	// Millicores is the CPU limit of each speaker, or 0.
	Millicores int
}

// growthSizes returns the numbers of Services at which the cost of each event is measured.
func growthSizes() []int { return []int{100, 4000, 10000} }

// GrowthScales returns each of these sizes in each mode.
func GrowthScales() []Scale {
	var scales []Scale
	for _, services := range growthSizes() {
		scales = append(scales, Scale{Mode: L2, Services: services}, Scale{Mode: BGP, Services: services})
	}
	return scales
}

// SizingScales returns the scales for which CPU requests are recommended.
func SizingScales() []Scale {
	return []Scale{{Mode: L2, Services: 1000}, {Mode: L2, Services: 10000}}
}

// OverloadScales returns the scales of the overload benchmark.
func OverloadScales() []Scale {
	return []Scale{{Mode: L2, Services: 4000, Millicores: 50}, {Mode: L2, Services: 10000, Millicores: 100}}
}

// count returns the number of Services, with a thousands separator.
func (s Scale) count() string { return thousands(s.Services) }

// thousands formats a number below a million with a thousands separator.
func thousands(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%d,%03d", n/1000, n%1000)
}

// Trigger is a disturbance in the overload benchmark.
type Trigger string

// The triggers. docs/benchmarks.md describes them.
const (
	Stall Trigger = "stall"
	Churn Trigger = "churn"
)

// The metrics of the overload benchmark. The early period lasts from the start of a trigger to the end of the recovery
// time, and the late period follows it.
const (
	EarlyMoves      Metric = "early_moves"
	EarlyUnanswered Metric = "early_unanswered_percent"
	LateMoves       Metric = "late_moves"
	LateUnanswered  Metric = "late_unanswered_percent"
)

// At qualifies a metric with a scale, as in "L2/4000/pod_moved/speaker_cpu_milliseconds".
func (m Metric) At(s Scale) Metric {
	if s.Millicores > 0 {
		m = m.under(fmt.Sprintf("%dm", s.Millicores))
	}
	return m.under(fmt.Sprintf("%s/%d", s.Mode, s.Services))
}

// After qualifies a metric with a trigger.
func (m Metric) After(t Trigger) Metric { return m.under(string(t)) }

func (m Metric) under(qualifier string) Metric { return Metric(qualifier) + "/" + m }

// unqualified returns the metric without its qualifiers.
func (m Metric) unqualified() Metric { return m[strings.LastIndex(string(m), "/")+1:] }

// CPUMetrics are the metrics of both components for one activity of the growth benchmark.
type CPUMetrics struct {
	Speaker, Controller Metric

	title string
}

func usageMetrics(activity, title string) CPUMetrics {
	return CPUMetrics{Speaker: SpeakerCPU.under(activity), Controller: ControllerCPU.under(activity), title: title}
}

func eventMetrics(event, title string) CPUMetrics {
	return CPUMetrics{Speaker: speakerTime.under(event), Controller: controllerTime.under(event), title: title}
}

// IdleCPU is the usage while nothing changes.
func IdleCPU() CPUMetrics { return usageMetrics("idle", "idle, in millicores") }

// BusyCPU is the usage under a steady mix of all events.
func BusyCPU() CPUMetrics { return usageMetrics("busy", "busy, in millicores") }

// PodReplaced is the cost of replacing the Pod of a Local Service with one on the same node.
func PodReplaced() CPUMetrics { return eventMetrics("pod_replaced", "a Pod is replaced") }

// PodMoved is the cost of replacing the Pod of a Local Service with one on another node.
func PodMoved() CPUMetrics { return eventMetrics("pod_moved", "a Pod moves") }

// ServiceAdded is the cost of a new Service.
func ServiceAdded() CPUMetrics { return eventMetrics("service_added", "a Service is created") }

// NodeLabeled is the cost of a new node label that no selector uses.
func NodeLabeled() CPUMetrics { return eventMetrics("node_labeled", "a node gets an unused label") }

// PoolEdited is the cost of adding an unused range to a pool, or of removing it.
func PoolEdited() CPUMetrics { return eventMetrics("pool_edited", "a pool is edited") }

// ScaleSetups returns the setups that the growth and overload benchmarks compare.
func ScaleSetups() []Setup { return []Setup{Default, MetalLB} }

// pairTable starts a table with a column for each of ScaleSetups.
func pairTable() [][]string { return [][]string{header(ScaleSetups())} }

// pairCells returns a row of a pairTable, with two figures in each cell.
func (rs Results) pairCells(title string, first, second Metric) []string {
	cells := []string{title}
	for _, setup := range ScaleSetups() {
		cells = append(cells, rs.pairCell(setup, first, second))
	}
	return cells
}

func (rs Results) pairCell(setup Setup, first, second Metric) string {
	a, measured := rs.find(first, setup)
	if !measured {
		return notMeasured
	}
	b, _ := rs.find(second, setup)
	return a.figure() + " / " + b.figure()
}

// cpuTable returns a table with the speaker's and the controller's figure for each scale and activity.
func (rs Results) cpuTable(scales []Scale, activities ...CPUMetrics) string {
	table := pairTable()
	for _, s := range scales {
		for _, a := range activities {
			title := fmt.Sprintf("%s, %s Services: %s", s.Mode, s.count(), a.title)
			table = append(table, rs.pairCells(title, a.Speaker.At(s), a.Controller.At(s)))
		}
	}
	return markdown(table)
}

// growthTable returns the table of one mode, with a row for each activity and a column for each size.
func (rs Results) growthTable(mode Mode) string {
	titles := []string{string(mode) + " mode"}
	for _, services := range growthSizes() {
		titles = append(titles, thousands(services)+" Services")
	}
	table := [][]string{titles}
	for _, a := range []CPUMetrics{IdleCPU(), PodReplaced(), PodMoved(), ServiceAdded(), NodeLabeled(), PoolEdited()} {
		table = append(table, append([]string{"**Herald**: " + a.title}, rs.growthCells(Default, mode, a)...))
		metalLB := rs.growthCells(MetalLB, mode, a)
		if slices.ContainsFunc(metalLB, func(cell string) bool { return cell != notMeasured }) {
			table = append(table, append([]string{MetalLB.title()}, metalLB...))
		}
	}
	return markdown(table)
}

func (rs Results) growthCells(setup Setup, mode Mode, a CPUMetrics) []string {
	var cells []string
	for _, services := range growthSizes() {
		s := Scale{Mode: mode, Services: services}
		cells = append(cells, rs.pairCell(setup, a.Speaker.At(s), a.Controller.At(s)))
	}
	return cells
}

// overloadTable returns a table with the moves and the unanswered requests of one period, for each scale and trigger.
func (rs Results) overloadTable(moves, unanswered Metric) string {
	titles := map[Trigger]string{Stall: "a speaker stalls", Churn: "Pod churn"}
	table := pairTable()
	for _, s := range OverloadScales() {
		for _, t := range []Trigger{Stall, Churn} {
			title := fmt.Sprintf("%s VIPs, %d millicores: %s", s.count(), s.Millicores, titles[t])
			table = append(table, rs.pairCells(title, moves.After(t).At(s), unanswered.After(t).At(s)))
		}
	}
	return markdown(table)
}

// The rule for CPU requests in docs/benchmarks.md#cpu-requests. The minimums are the chart's defaults, in millicores.
const (
	requestHeadroom      = 2
	requestStep          = 50
	minSpeakerRequest    = 100
	minControllerRequest = 50
)

// requestTable returns a table of the recommended CPU requests.
func (rs Results) requestTable() string {
	table := [][]string{{"Services", "`speaker.resources.requests.cpu`", "`controller.resources.requests.cpu`"}}
	for _, s := range SizingScales() {
		speaker := rs.request(BusyCPU().Speaker.At(s), minSpeakerRequest)
		controller := rs.request(BusyCPU().Controller.At(s), minControllerRequest)
		table = append(table, []string{s.count(), speaker, controller})
	}
	return markdown(table)
}

func (rs Results) request(busy Metric, minimum float64) string {
	r, measured := rs.find(busy, Default)
	if !measured {
		return notMeasured
	}
	steps := math.Ceil(requestHeadroom * r.median() / requestStep)
	return fmt.Sprintf("`%.0fm`", max(minimum, steps*requestStep))
}
