// SPDX-License-Identifier: Apache-2.0

package report

import (
	"strings"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// l2Reports returns a status for each part of a Service (see model.Part) whose VIPs the node announces, or would
// announce but for an address conflict. A VIP whose conflict detection is still running has none.
func (r *Reporter) l2Reports(key model.ServiceKey, conflicts conflictsByVIP) (reports []v1beta1.ServiceL2StatusStatus) {
	n, unit := r.in.Node, r.in.Plan.Of(key)
	for _, part := range unit.Parts(key) {
		svc, _ := unit.Service(part)
		report := v1beta1.ServiceL2StatusStatus{ServiceName: key.Name, ServiceNamespace: key.Namespace}
		if part.IP.IsValid() {
			report.Address = part.IP.String()
		}
		for _, ip := range svc.Assigned {
			if vip := n.L2.VIPs.Get(ip); vip != nil {
				n.addVIP(&report, r.in.Self.Node, vip, conflicts[ip])
				addFiltering(&report, r.describeFiltering(key, vip))
			}
		}
		nothingToReport := len(report.Interfaces) == 0 && report.Reason == ""
		if nothingToReport || !isAnnounceable(unit, part) {
			continue
		}
		byName := func(a, b v1beta1.InterfaceInfo) int { return strings.Compare(a.Name, b.Name) }
		report.Interfaces = sorted.SetFunc(report.Interfaces, byName)
		reports = append(reports, report)
	}
	return reports
}

// isAnnounceable is false for a part that has no endpoints, for example. It does not count as announced even if the
// node answers for its VIP on behalf of other Services that share it.
func isAnnounceable(unit *announce.Result, part model.Part) bool {
	return unit.Verdict(announce.ProtocolL2, part).Code == ""
}

// addVIP adds the interfaces and the address conflicts of one VIP to the status of its Service.
func (n *Node) addVIP(r *v1beta1.ServiceL2StatusStatus, self model.NodeName, s *l2.VIPStatus, conflicts []l2.Conflict) {
	for _, name := range s.Interfaces {
		r.Interfaces = append(r.Interfaces, v1beta1.InterfaceInfo{Name: name})
	}
	if len(conflicts) == 0 {
		return
	}
	r.Reason = string(reason.AddressConflict)
	r.Message = n.describeConflict(self, s, conflicts)
	r.ConflictingNodes = nil
	for _, c := range conflicts {
		if node, ok := n.NodesByMAC[c.MAC]; ok {
			r.ConflictingNodes = append(r.ConflictingNodes, string(node))
		}
	}
	if len(s.Interfaces) == 0 {
		conflict := v1beta1.AddressConflict{Address: s.IP.String(), MAC: conflicts[0].MAC.String()}
		r.Conflicts = append(r.Conflicts, conflict)
	}
}

// addFiltering adds a result of describeFiltering to the status of a Service. An address conflict takes precedence.
func addFiltering(r *v1beta1.ServiceL2StatusStatus, message string) {
	if message != "" && r.Reason == "" {
		r.Reason = string(reason.ReversePathFilter)
		r.Message = message
	}
}
