// SPDX-License-Identifier: Apache-2.0

// Package drain implements heraldctl drain. It checks that other nodes can take over a node's VIPs and routes, sets
// the annotation that takes the node out of service, and reports the progress.
package drain

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// maxNamedServices is how many Services one error names.
const maxNamedServices = 5

// SetDrained takes a node out of service or, if drained is false, puts it back.
func SetDrained(ctx context.Context, c client.Client, node string, drained bool) error {
	var value *string
	if drained {
		value = new("true")
	}
	obj := &corev1.Node{Name: node}
	err := cluster.SetAnnotation(ctx, c, obj, api.AnnotationDrain, value)
	if apierrors.IsForbidden(err) {
		err = fmt.Errorf("%w (requires permission to patch Nodes)", err)
	}
	if err != nil {
		return fmt.Errorf("change the %s annotation of node %q: %w", api.AnnotationDrain, node, err)
	}
	return nil
}

// Drain checks whether one node can be taken out of service, and follows its progress. It changes nothing.
type Drain struct {
	view *ctl.View
	node model.NodeName
}

// New returns the drain of a node, which need not have started.
func New(v *ctl.View, node string) Drain { return Drain{view: v, node: model.NodeName(node)} }

// started reports whether the node has the annotation that SetDrained sets.
func (d Drain) started() bool {
	return slices.ContainsFunc(d.view.Snapshot.Nodes, func(n model.Node) bool { return n.Name == d.node && n.Drained })
}

// Check returns an error if draining the node would leave a Service unannounced. With wait, it also returns one if
// connection handoff does not work on the nodes involved. That feature keeps TCP connections alive: the nodes that take
// over forward their packets to the drained node.
func (d Drain) Check(wait bool) error {
	node := string(d.node)
	if !d.view.HasNode(node) {
		return fmt.Errorf("there is no node %q", node)
	}
	if wait {
		if err := checkCountsConnections(d.view, node); err != nil {
			return err
		}
	}
	if d.started() {
		return nil // its Services are leaving already
	}
	switchovers := slices.Concat(d.l2Switchovers(), d.bgpSwitchovers())
	if err := checkSuccessors(d.node, switchovers); err != nil || !wait {
		return err
	}
	if why := d.view.ExceededHandoffLimit(d.node); why != "" {
		return fmt.Errorf("%s. To drain anyway, omit --wait", why)
	}
	for _, s := range switchovers {
		if why := s.whyBreaks(); why != "" {
			return fmt.Errorf("the connections of Service %s would break: %s. To drain anyway, omit --wait",
				s.service, why)
		}
	}
	return nil
}

// switchover is what happens to a Service that a node announces with one protocol, when the node is drained.
type switchover struct {
	service model.ServiceKey
	// orphaned means that no other node can announce it with that protocol.
	orphaned bool
	// whyBreaks says why its established TCP connections would break. It returns "" if they would be handed off.
	whyBreaks func() string
}

// checkSuccessors returns an error that names the Services that only the node can announce, if there are any.
func checkSuccessors(node model.NodeName, switchovers []switchover) error {
	var orphans []model.ServiceKey
	for _, s := range switchovers {
		if s.orphaned {
			orphans = append(orphans, s.service)
		}
	}
	if len(orphans) == 0 {
		return nil
	}
	slices.SortFunc(orphans, model.ServiceKey.Compare)
	orphans = slices.Compact(orphans)
	return fmt.Errorf("only node %q can announce Service %s. To see why, run heraldctl explain service %s. "+
		"With externalTrafficPolicy Local, first start a Pod on another node, beside those of any Service that shares "+
		"its IP. "+
		"To accept the outage, run kubectl annotate node %[1]s %[4]s=true",
		node, render.Enumerate(orphans, maxNamedServices), orphans[0], api.AnnotationDrain)
}

// ownedGroups returns the VIP groups (IPs that move together) that the node owns. It omits groups that have only the
// node's own IPs.
func (d Drain) ownedGroups() (groups []*announce.Group) {
	for i := range d.view.Announce.Groups {
		g := &d.view.Announce.Groups[i]
		owners, _ := d.view.GroupOwners(g)
		if slices.Contains(owners, string(d.node)) && d.needsSuccessor(g.Addresses) {
			groups = append(groups, g)
		}
	}
	return groups
}

// l2Switchovers returns a switchover for each Service of the groups that the node owns.
func (d Drain) l2Switchovers() (out []switchover) {
	successions := map[*ctl.Servers]succession{}
	for _, g := range d.ownedGroups() {
		servers := d.view.Servers(g)
		next, cached := successions[servers]
		if !cached {
			next = d.successionOf(servers)
			successions[servers] = next
		}
		for _, key := range g.Services {
			svc, _ := d.view.Service(key)
			orphaned := len(next.nodes) == 0 || d.cutsOff(svc, next.nodes)
			out = append(out, switchover{service: key, orphaned: orphaned, whyBreaks: next.whyBreaks})
		}
	}
	return out
}

// succession describes the nodes that may take over a VIP group. It is the same for all groups with the same Servers.
type succession struct {
	nodes     []model.NodeName
	whyBreaks func() string
}

func (d Drain) successionOf(servers *ctl.Servers) succession {
	isDrained := func(c announce.Candidate) bool { return c.Node == d.node }
	nodes := ctl.MostPreferred(slices.DeleteFunc(slices.Clone(servers.Candidates), isDrained))
	// The speakers choose one of these, so each of them must be able to forward the connections.
	whyBreaks := sync.OnceValue(func() string { return ctl.FirstReason(nodes, d.view.WhyNodeCannotHandOff) })
	return succession{nodes: nodes, whyBreaks: whyBreaks}
}

// cutsOff reports whether a Service that the node serves would lose its traffic to a successor without its Pods. That
// happens if the successor is chosen for another Service on the same IP.
func (d Drain) cutsOff(svc *model.Service, successors []model.NodeName) bool {
	lacksPods := func(node model.NodeName) bool { return svc.EndpointsOn(node) == 0 }
	return svc.Local && !lacksPods(d.node) && slices.ContainsFunc(successors, lacksPods)
}

// bgpSwitchovers returns a switchover for each part of a Service that the node announces with BGP. A part is the whole
// Service, or one of its IPs if they are announced separately.
func (d Drain) bgpSwitchovers() (out []switchover) {
	for i := range d.view.Snapshot.Services {
		for _, p := range d.view.Parts(d.view.Snapshot.Services[i].Key) {
			paths := d.view.BGPPaths[p.ID]
			own := announce.PathOf(paths, d.node)
			if own == nil || !own.Announces() || !d.needsSuccessor(p.Assigned) {
				continue
			}
			out = append(out, switchover{
				service:   p.Key,
				orphaned:  isOnlyPath(own, paths) || d.isRoutedElsewhere(p.Service),
				whyBreaks: func() string { return d.whyRoutedConnectionsBreak(p.Service, paths) },
			})
		}
	}
	return out
}

// whyRoutedConnectionsBreak is switchover.whyBreaks for a Service with the given BGP paths.
func (d Drain) whyRoutedConnectionsBreak(svc *model.Service, paths []announce.Path) string {
	if !ctl.HasTCPPort(svc) {
		return ""
	}
	return d.view.WhyECMPGroupCannotHandOff(ctl.Announcers(paths))
}

// isRoutedElsewhere reports whether routers would send the traffic for a shared IP to a node without a Service's Pods,
// only because the node is drained.
func (d Drain) isRoutedElsewhere(svc *model.Service) bool {
	if !svc.Local {
		return false
	}
	pathsOf := func(part model.Part) []announce.Path { return d.view.BGPPaths[part] }
	anyNode := func(model.NodeName) bool { return true }
	otherNode := func(node model.NodeName) bool { return node != d.node }
	return slices.ContainsFunc(svc.Assigned, func(ip netip.Addr) bool {
		now := d.view.Announce.PreferredNextHops(ip, pathsOf, anyNode)
		afterward := d.view.Announce.PreferredNextHops(ip, pathsOf, otherNode)
		return !d.cutsOff(svc, now) && d.cutsOff(svc, afterward)
	})
}

// isOnlyPath reports whether a path announces an IP family of a Service that none of its other paths announces. A path
// describes how one node advertises the Service to its routers.
func isOnlyPath(own *announce.Path, paths []announce.Path) bool {
	for family, reached := range own.Reached {
		replaces := func(p announce.Path) bool { return p.Node != own.Node && p.Announces() && p.Reached[family] }
		if reached && !slices.ContainsFunc(paths, replaces) {
			return true
		}
	}
	return false
}

// Warnings returns the caveats of the drain: IPs that cannot move, and connections that will be reset.
func (d Drain) Warnings() (warnings []string) {
	if users := d.usersOfOwnIPs(); len(users) > 0 {
		const format = "node %q keeps receiving traffic for Service %s on its own IP, which cannot move. " +
			"Remove that IP from DNS before you shut the node down"
		warnings = append(warnings, fmt.Sprintf(format, d.node, render.Enumerate(users, maxNamedServices)))
	}
	movesTraffic := len(d.ownedGroups()) > 0 || len(d.bgpSwitchovers()) > 0
	if warning := d.view.ResetWarning(string(d.node)); movesTraffic && warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

// isOwnIP reports whether an IP belongs to the node itself.
func (d Drain) isOwnIP(ip netip.Addr) bool {
	return d.view.Announce.IsOwnIP(d.node, ip)
}

// needsSuccessor reports whether another node must take over any of the IPs. The node's own IPs stay reachable without
// Herald.
func (d Drain) needsSuccessor(ips []netip.Addr) bool {
	return slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !d.isOwnIP(ip) })
}

// usersOfOwnIPs returns the Services that use the node's own IPs.
func (d Drain) usersOfOwnIPs() (users []model.ServiceKey) {
	for i := range d.view.Snapshot.Services {
		if svc := &d.view.Snapshot.Services[i]; slices.ContainsFunc(svc.Assigned, d.isOwnIP) {
			users = append(users, svc.Key)
		}
	}
	return users
}

// checkCountsConnections returns an error unless a node's speaker can hand off connections, and report how many are
// left.
func checkCountsConnections(v *ctl.View, node string) error {
	name := model.NodeName(node)
	if v.States[node] == nil || v.Dead[name] {
		return fmt.Errorf("no speaker is reporting from node %q, so its connections are unknown: see heraldctl status",
			node)
	}
	if why := v.WhyDataPlanePreventsHandoff(name); why != "" {
		return fmt.Errorf("%s. To drain the node even though connections may break, omit --wait", why)
	}
	if v.States[node].Rules == nil {
		return errors.New("--wait requires speaker.netAdmin: true in the chart values. Without it, " +
			"draining breaks the node's connections")
	}
	if why := v.WhyNodeCannotHandOff(name); why != "" {
		return errors.New(why)
	}
	return nil
}
