// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// node is a row in the list of nodes.
type node struct {
	row
	Name string `json:"name"`
	// Load says how many VIPs the node announces, and why if it is left out.
	Load    string `json:"load"`
	Problem string `json:"problem,omitempty"`
	Drained bool   `json:"drained,omitempty"`

	sortKey string
	ips     []netip.Addr
}

// listNodes returns the rows of all nodes: the faulty ones first, then the drained ones, and otherwise by name.
func listNodes(v *ctl.View, services []*service, findings []*finding) []*node {
	vips := countVIPs(services)
	lostRouters := map[string][]string{}
	for _, f := range findings {
		if f.router != "" && !f.isWarning {
			lostRouters[f.node] = append(lostRouters[f.node], f.router)
		}
	}
	digits := regexp.MustCompile(`\d+`)
	padded := func(digits string) string { return fmt.Sprintf("%020s", digits) } // sorts node2 before node10

	rows := make([]*node, len(v.Snapshot.Nodes))
	for i := range v.Snapshot.Nodes {
		n := &v.Snapshot.Nodes[i]
		name := string(n.Name)
		rows[i] = &node{
			row:     row{Key: name},
			Name:    name,
			Load:    describeLoad(v, n, vips[name]),
			Problem: nodeProblem(v, n.Name, lostRouters[name]),
			Drained: n.Drained,
			sortKey: digits.ReplaceAllStringFunc(name, padded),
			ips:     slices.Concat(n.Addresses, n.ExternalAddresses),
		}
	}
	slices.SortFunc(rows, func(a, b *node) int {
		return cmp.Or(
			sorted.CompareBools(a.Problem == "", b.Problem == ""),
			sorted.CompareBools(b.Drained, a.Drained),
			cmp.Compare(a.sortKey, b.sortKey),
		)
	})
	return rows
}

// countVIPs counts the IPs that each node announces. An IP that Services share counts once.
func countVIPs(services []*service) map[string]int {
	announcers := map[netip.Addr]*nodeSet{}
	for _, s := range services {
		for _, ip := range s.IPs {
			if known := announcers[ip]; known == nil || len(s.announcers.names) > len(known.names) {
				announcers[ip] = s.announcers
			}
		}
	}
	bySet := map[*nodeSet]int{}
	for _, set := range announcers {
		bySet[set]++
	}
	byNode := map[string]int{}
	for set, ips := range bySet {
		for _, name := range set.names {
			byNode[name] += ips
		}
	}
	return byNode
}

// describeLoad returns the value of node.Load.
func describeLoad(v *ctl.View, n *model.Node, vips int) string {
	if vips == 0 && v.LacksSpeaker(n.Name) {
		return "no speaker"
	}
	text := count(vips, "VIP")
	if n.Drained {
		text = "drained, " + text
	} else if n.Departure != "" {
		text = "leaving, " + text
	}
	rules := v.SpeakerState(string(n.Name)).Rules
	if rules != nil && rules.Connections > 0 && v.WhyStale(n.Name) == "" {
		text += ", " + count(int(rules.Connections), "handed-off connection")
	}
	return text
}

// nodeProblem says in a few words what is wrong with a node, its speaker or its BGP sessions. It returns "" if nothing
// is. A node that is not meant to run a speaker is fine without one.
func nodeProblem(v *ctl.View, name model.NodeName, lostRouters []string) string {
	if fault := v.Faults[name]; fault.Harmful() {
		return "fails a health check: " + string(fault.Code)
	}
	if why := v.WhyStale(name); why != "" && (v.Dead[name] || !v.LacksSpeaker(name)) {
		return why
	}
	if v.OnlyKubeletLost(name) {
		return "its kubelet is not responding"
	}
	if len(lostRouters) > 0 {
		return "no BGP session with " + render.Enumerate(lostRouters, 3)
	}
	return ""
}

func (n *node) matches(q *search) bool { return q.matches(n.Name) || q.matchesIP(n.ips) }
