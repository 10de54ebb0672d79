// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// explainFailover says what happens if a node that announces the Service fails, and how long an L2 failover takes.
func (e *explanation) explainFailover() {
	var lines []string
	var redundant []model.NodeName // the owners that have a backup, and those backups
	for _, p := range e.view.Parts(e.key) {
		if owners := e.view.Owners(p.ID); len(owners) == 1 {
			owner := model.NodeName(owners[0].Node)
			backups := e.backupsOf(p, owner)
			lines = append(lines, describeL2Failure(p, owner, backups))
			if len(backups) > 0 {
				redundant = append(append(redundant, owner), backups...)
			}
		}
		if nodes := e.advertisersOf(p); len(nodes) > 0 {
			lines = append(lines, describeBGPFailure(p, nodes))
		}
		if e.view.SoleNode(p.ID) != "" && e.view.Announced(p.ID) {
			e.adviseFor(reason.NoBackup)
		}
	}
	e.addSection("If a node fails", lines)
	e.addSection("Failover time", ctl.FailoverLines(e.view.FailoverTimes(sorted.Set(redundant))))
}

// backupsOf returns the nodes that could take over a part from its owner, and serve it.
func (e *explanation) backupsOf(p ctl.Part, owner model.NodeName) (nodes []model.NodeName) {
	group, ok := e.view.Announce.Group(p.ID)
	if !ok {
		return nil
	}
	for _, c := range e.view.Servers(group).Candidates {
		if c.Node != owner && e.couldServe(string(c.Node)) {
			nodes = append(nodes, c.Node)
		}
	}
	return nodes
}

// advertisersOf returns the nodes that advertise a part with BGP.
func (e *explanation) advertisersOf(p ctl.Part) (nodes []model.NodeName) {
	for _, path := range e.view.BGPPaths[p.ID] {
		if path.Announces() {
			nodes = append(nodes, path.Node)
		}
	}
	return nodes
}

// describeL2Failure returns the line about the owner of a part.
func describeL2Failure(p ctl.Part, owner model.NodeName, backups []model.NodeName) string {
	ips := render.Enumerate(p.Assigned, 2)
	if len(backups) == 0 {
		return fmt.Sprintf("%s\tno other node can answer for %s", owner, ips)
	}
	successor := string(backups[0])
	if len(backups) > 1 {
		successor = "one of " + render.Enumerate(backups, 3)
	}
	return fmt.Sprintf("%s\t%s takes over %s%s", owner, successor, ips, lostPodsSuffix(p, []model.NodeName{owner}))
}

// describeBGPFailure returns the line about the nodes that advertise a part.
func describeBGPFailure(p ctl.Part, nodes []model.NodeName) string {
	ips := render.Enumerate(p.Assigned, 2)
	if len(nodes) == 1 {
		return fmt.Sprintf("%s\tno other node advertises %s", nodes[0], ips)
	}
	return fmt.Sprintf("%s\trouters use the remaining routes to %s once the session times out%s",
		render.Abbreviate(nodes, 3), ips, lostPodsSuffix(p, nodes))
}

// lostPodsSuffix points out that a failover does not help if all Pods of a part run on one of the given nodes.
func lostPodsSuffix(p ctl.Part, nodes []model.NodeName) string {
	serving := slices.DeleteFunc(slices.Clone(p.Endpoints), func(e model.NodeEndpoints) bool { return e.Count == 0 })
	if p.Everywhere || len(serving) != 1 || !slices.Contains(nodes, serving[0].Node) {
		return ""
	}
	return fmt.Sprintf(", but all Pods are on %s", serving[0].Node)
}
