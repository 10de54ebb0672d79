// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// maxNamedServices is how many Services one error names.
const maxNamedServices = 5

// SetDrained takes a node out of service or, if drained is false, puts it back.
func SetDrained(ctx context.Context, c client.Client, node string, drained bool) error {
	var value *string
	if drained {
		value = new("true")
	}
	err := setAnnotation(ctx, c, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node}}, api.AnnotationDrain, value)
	if apierrors.IsForbidden(err) {
		err = fmt.Errorf("%w (you need a role that allows patch for Nodes)", err)
	}
	if err != nil {
		return fmt.Errorf("change the annotation %s of node %q: %w", api.AnnotationDrain, node, err)
	}
	return nil
}

// IsDrained reports whether a node has the annotation that SetDrained sets.
func (v *View) IsDrained(node string) bool {
	return slices.ContainsFunc(v.snap.Nodes, func(n model.Node) bool { return string(n.Name) == node && n.Drained })
}

// CheckDrain returns an error if draining a node would leave a Service unannounced. With wait, it also returns one if
// connection draining does not work on the nodes involved.
func (v *View) CheckDrain(node string, wait bool) error {
	if !v.hasNode(node) {
		return fmt.Errorf("there is no node %q", node)
	}
	if wait {
		if err := v.checkCountsConnections(node); err != nil {
			return err
		}
	}
	if v.IsDrained(node) {
		return nil // its Services are leaving already
	}
	name := model.NodeName(node)
	handovers := slices.Concat(v.l2Handovers(name), v.bgpHandovers(name))
	if err := checkSuccessors(name, handovers); err != nil || !wait {
		return err
	}
	if why := v.whyChainTooLong(name); why != "" {
		return fmt.Errorf("%s. To accept that, leave out --wait", why)
	}
	for _, h := range handovers {
		if h.whyBreaks != "" {
			return fmt.Errorf("the connections of Service %s would break: %s. To accept that, leave out --wait",
				h.service, h.whyBreaks)
		}
	}
	return nil
}

// checkCountsConnections returns an error unless a node's speaker can drain connections, and report how many are left.
func (v *View) checkCountsConnections(node string) error {
	name := model.NodeName(node)
	if v.states[node] == nil || v.dead[name] {
		return fmt.Errorf("no speaker reports from node %q, so its connections are not known: see heraldctl status",
			node)
	}
	if why := v.whyDataPlaneCannotDrain(name); why != "" {
		return fmt.Errorf("%s. To drain the node although connections may break, leave out --wait", why)
	}
	if v.states[node].Rules == nil {
		return errors.New("--wait needs speaker.netAdmin: true in the values of the chart. " +
			"Without it, a drain breaks the connections of the node")
	}
	if why := v.whyNoDraining(name); why != "" {
		return errors.New(why)
	}
	return nil
}

// handover is what happens to a Service that a node announces with one protocol, when the node is drained.
type handover struct {
	service model.ServiceKey
	// orphaned means that no other node can announce it with that protocol.
	orphaned bool
	// whyBreaks says why its established TCP connections would break. It is empty if they would be drained.
	whyBreaks string
}

// checkSuccessors returns an error that names the Services that only the node can announce, if there are any.
func checkSuccessors(node model.NodeName, handovers []handover) error {
	var orphans []model.ServiceKey
	for _, h := range handovers {
		if h.orphaned {
			orphans = append(orphans, h.service)
		}
	}
	if len(orphans) == 0 {
		return nil
	}
	slices.SortFunc(orphans, model.ServiceKey.Compare)
	orphans = slices.Compact(orphans)
	return fmt.Errorf("only node %q can announce Service %s. To see why, run heraldctl explain service %s. "+
		"With externalTrafficPolicy Local, first start a Pod on another node. "+
		"To accept the outage, run kubectl annotate node %[1]s %[4]s=true",
		node, enumerate(orphans, maxNamedServices), orphans[0], api.AnnotationDrain)
}

// l2Handovers returns a handover for the oldest Service of each VIP group that a node owns.
func (v *View) l2Handovers(node model.NodeName) (out []handover) {
	for i := range v.announce.Groups {
		g := &v.announce.Groups[i]
		if !slices.Contains(v.ownership(g).Nodes, string(node)) {
			continue
		}
		// The speakers choose one of these, so each of them must be able to forward the connections.
		successors := mostPreferred(g, func(c announce.Candidate) bool { return v.canTakeOver(g, c, node) })
		out = append(out, handover{
			service:   g.Services[0],
			orphaned:  len(successors) == 0,
			whyBreaks: firstReason(successors, v.whyNoDraining),
		})
	}
	return out
}

// canTakeOver reports whether clients would reach the VIPs of a group on a candidate, in place of their owner.
func (v *View) canTakeOver(g *announce.Group, c announce.Candidate, owner model.NodeName) bool {
	if c.Node == owner || v.dead[c.Node] || !v.canServe(g, c.Node) {
		return false
	}
	speaker := v.speakers[c.Node]
	if speaker == nil {
		return true // nothing is known about its interfaces
	}
	if g.IdleReason(c.Node, speaker).Code == reason.NodeNoInterface {
		return false
	}
	outsideSubnet := func(vip netip.Addr) bool { return v.hasSubnetOf(owner, vip) && !v.hasSubnetOf(c.Node, vip) }
	return c.Interfaces != nil || !slices.ContainsFunc(g.Addresses, outsideSubnet)
}

// hasSubnetOf reports whether a node reports an interface in the subnet of an IP.
func (v *View) hasSubnetOf(node model.NodeName, ip netip.Addr) bool {
	return anyContains(v.speakerState(string(node)).Subnets, ip)
}

// bgpHandovers returns a handover for each Service that a node announces with BGP.
func (v *View) bgpHandovers(node model.NodeName) (out []handover) {
	for i := range v.snap.Services {
		svc := &v.snap.Services[i]
		paths := v.bgpPaths[svc.Key]
		own := announce.PathOf(paths, node)
		if own == nil || !own.Announces() {
			continue
		}
		h := handover{service: svc.Key, orphaned: isOnlyPath(own, paths)}
		if hasTCPPort(svc) {
			h.whyBreaks = v.whyNoChain(announcers(paths))
		}
		out = append(out, h)
	}
	return out
}

// isOnlyPath reports whether a path announces an IP family of a Service that none of its other paths announces.
func isOnlyPath(own *announce.Path, paths []announce.Path) bool {
	for family, reached := range own.Reached {
		replaces := func(p announce.Path) bool { return p.Node != own.Node && p.Announces() && p.Reached[family] }
		if reached && !slices.ContainsFunc(paths, replaces) {
			return true
		}
	}
	return false
}

// DrainProgress is the state of a node that is being drained.
type DrainProgress struct {
	// Withdrawn means that the node has given up its VIPs and routes.
	Withdrawn bool
	// Done means that there is nothing more to wait for.
	Done bool
	// Text describes the state in a sentence.
	Text string
}

// DrainProgress returns the state of a node after SetDrained. With wait, it is done only when the node serves no
// connection. It returns an error if the node is no longer drained, or if wait cannot be kept.
func (v *View) DrainProgress(node string, wait bool) (DrainProgress, error) {
	if !v.IsDrained(node) {
		return DrainProgress{}, fmt.Errorf("node %q was deleted, or has lost the annotation %s",
			node, api.AnnotationDrain)
	}
	if wait {
		if err := v.checkCountsConnections(node); err != nil {
			return DrainProgress{}, err
		}
	}
	name := model.NodeName(node)
	state := v.states[node]
	if state == nil || v.dead[name] {
		text := fmt.Sprintf("No speaker reports from node %s. Routers keep its routes until their timers expire.", node)
		return DrainProgress{Done: true, Text: text}, nil
	}
	// A report without drained may be older than the annotation, and then its idle means nothing.
	if !state.Drained || len(v.l2Handovers(name)) > 0 {
		return DrainProgress{Text: fmt.Sprintf("Node %s gives up its VIPs and routes.", node)}, nil
	}
	p := DrainProgress{Withdrawn: true, Done: !wait, Text: fmt.Sprintf("Node %s announces nothing.", node)}
	switch {
	case state.Rules == nil, v.whyDataPlaneCannotDrain(name) != "": // its connections are not known
	case state.Rules.Idle:
		p.Done = true
		p.Text = fmt.Sprintf("Node %s announces nothing, and serves no connection.", node)
	case state.Rules.Connections > 0:
		p.Text += fmt.Sprintf(" Connections that it still serves: %d.", state.Rules.Connections)
	}
	return p, nil
}

// checkDrainedNodes warns of the nodes that are out of service, so that nobody forgets to put them back.
func (s *Status) checkDrainedNodes(v *View) {
	for i := range v.snap.Nodes {
		node := string(v.snap.Nodes[i].Name)
		if !v.snap.Nodes[i].Drained {
			continue
		}
		text := "it is drained"
		if rules := v.speakerState(node).Rules; rules != nil && rules.Connections > 0 {
			text += ", and still serves " + plural(int(rules.Connections), "connection")
		}
		s.warning(named("Node", node), reason.NodeDrained, "%s. To put it back: heraldctl drain %s --undo", text, node)
	}
}
