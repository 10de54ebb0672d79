// SPDX-License-Identifier: Apache-2.0

// Package preflight decides whether a cluster is ready for Herald. heraldctl install collects the facts, partly by
// running "speaker preflight" on each node.
package preflight

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
)

// Severity is the outcome of a check.
type Severity string

// A Failure stops the installation. A Warning asks for confirmation. Ignored replaces either at the user's request.
const (
	Passed  Severity = "ok"
	Warning Severity = "warning"
	Failure Severity = "failed"
	Ignored Severity = "ignored"
)

// Result is the outcome of one check, for people.
type Result struct {
	Severity Severity
	Message  string
	// Fix is empty if the check passed.
	Fix string
}

// Pass returns the Result of a check that passed.
func Pass(format string, args ...any) Result {
	return Result{Severity: Passed, Message: fmt.Sprintf(format, args...)}
}

// Report is what "speaker preflight" observes on one node.
type Report struct {
	DataPlane model.DataPlane `json:"dataPlane"`
	// ProxyMode is kube-proxy's mode, or empty if it is unknown.
	ProxyMode string `json:"proxyMode,omitempty"`
	// ServicesWork is true if kube-proxy has written its rules, or the API server's ClusterIP is reachable.
	ServicesWork bool `json:"servicesWork"`
	// NeedsStrictARP is true if the kernel would answer ARP for the VIPs that kube-proxy adds to kube-ipvs0.
	NeedsStrictARP bool `json:"needsStrictARP,omitempty"`
	// Addresses are the node's own IPs, with the lengths of their subnets.
	Addresses []netip.Prefix `json:"addresses"`
	// BusyPorts are the speaker's ports on which another socket is listening.
	BusyPorts []Port `json:"busyPorts,omitempty"`
	// Probed tells which IPs are already in use, according to ARP or NDP. It is empty unless the node was given IPs to
	// probe.
	Probed Probed `json:"probed,omitzero"`
}

// Reports maps node names to their reports.
type Reports map[string]Report

// nodesWhere returns the sorted names of the matching nodes.
func (r Reports) nodesWhere(matches func(Report) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(node string) bool { return !matches(r[node]) })
}

// DataPlane checks that something forwards Service traffic on every node.
func (r Reports) DataPlane() Result {
	if nodes := r.nodesWhere(func(n Report) bool { return !n.ServicesWork }); len(nodes) > 0 {
		return Result{
			Severity: Warning,
			Message:  "no working service proxy on " + List(nodes),
			Fix:      "Herald does not forward traffic itself. Check kube-proxy, or the CNI that replaces it.",
		}
	}
	names := map[string]bool{}
	for _, n := range r {
		name := string(n.DataPlane)
		if n.ProxyMode != "" {
			name += " in " + n.ProxyMode + " mode"
		}
		names[name] = true
	}
	return Pass("%s", List(slices.Sorted(maps.Keys(names))))
}

// StrictARP checks that only the owner of a VIP will answer ARP for it. usesL2 means that L2 mode is being configured.
func (r Reports) StrictARP(usesL2 bool) Result {
	nodes := r.nodesWhere(func(n Report) bool { return n.NeedsStrictARP })
	if len(nodes) == 0 {
		return Pass("enabled, or not needed")
	}
	result := Result{
		Severity: Warning,
		Message:  "kube-proxy runs in IPVS mode without strictARP on " + List(nodes),
		Fix:      "For L2 mode, set ipvs.strictARP: true in kube-proxy's configuration, and restart kube-proxy.",
	}
	if usesL2 {
		result.Severity = Failure
	}
	return result
}

// List joins the first few items with commas, and counts the rest.
func List[T any](items []T) string {
	const shown = 4
	return prose.List(items, shown)
}
