// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"fmt"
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
		err = fmt.Errorf("%w (requires permission to patch Nodes)", err)
	}
	if err != nil {
		return fmt.Errorf("change the %s annotation of node %q: %w", api.AnnotationDrain, node, err)
	}
	return nil
}

// Drain judges whether one node can be taken out of service, and follows its progress. It changes nothing.
type Drain struct {
	view *View
	node model.NodeName
}

// Drain returns the drain of a node, which need not have started.
func (v *View) Drain(node string) Drain { return Drain{view: v, node: model.NodeName(node)} }

// started reports whether the node has the annotation that SetDrained sets.
func (d Drain) started() bool {
	return slices.ContainsFunc(d.view.snap.Nodes, func(n model.Node) bool { return n.Name == d.node && n.Drained })
}

// Check returns an error if draining the node would leave a Service unannounced. With wait, it also returns one if
// connection handoff does not work on the nodes involved.
func (d Drain) Check(wait bool) error {
	node := string(d.node)
	if !d.view.hasNode(node) {
		return fmt.Errorf("there is no node %q", node)
	}
	if wait {
		if err := d.view.checkCountsConnections(node); err != nil {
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
	if why := d.view.whyVIPsLackChain(d.node); why != "" {
		return fmt.Errorf("%s. To drain anyway, omit --wait", why)
	}
	for _, h := range switchovers {
		if h.whyBreaks != "" {
			return fmt.Errorf("the connections of Service %s would break: %s. To drain anyway, omit --wait",
				h.service, h.whyBreaks)
		}
	}
	return nil
}

// switchover is what happens to a Service that a node announces with one protocol, when the node is drained.
type switchover struct {
	service model.ServiceKey
	// orphaned means that no other node can announce it with that protocol.
	orphaned bool
	// whyBreaks says why its established TCP connections would break. It is empty if they would be handed off.
	whyBreaks string
}

// checkSuccessors returns an error that names the Services that only the node can announce, if there are any.
func checkSuccessors(node model.NodeName, switchovers []switchover) error {
	var orphans []model.ServiceKey
	for _, h := range switchovers {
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

// l2Switchovers returns a switchover for the oldest Service of each VIP group that the node owns.
func (d Drain) l2Switchovers() (out []switchover) {
	for i := range d.view.announce.Groups {
		g := &d.view.announce.Groups[i]
		if !slices.Contains(d.view.ownership(g).Nodes, string(d.node)) || !d.needsSuccessor(g.Addresses) {
			continue
		}
		// The speakers choose one of these, so each of them must be able to forward the connections.
		successors := mostPreferred(g, func(c announce.Candidate) bool { return d.canTakeOver(g, c) })
		out = append(out, switchover{
			service:   g.Services[0],
			orphaned:  len(successors) == 0,
			whyBreaks: firstReason(successors, d.view.whyNoHandoff),
		})
	}
	return out
}

// canTakeOver reports whether clients would reach the VIPs of a group on a candidate, in place of their owner.
func (d Drain) canTakeOver(g *announce.Group, c announce.Candidate) bool {
	if c.Node == d.node || d.view.dead[c.Node] || !d.view.canServe(g, c.Node) {
		return false
	}
	speaker := d.view.speakers[c.Node]
	if speaker == nil {
		return true // nothing is known about its interfaces
	}
	return g.IdleReason(c.Node, speaker).Code != reason.NodeNoInterface
}

// bgpSwitchovers returns a switchover for each part of a Service that the node announces with BGP.
func (d Drain) bgpSwitchovers() (out []switchover) {
	for i := range d.view.snap.Services {
		for _, p := range d.view.parts(d.view.snap.Services[i].Key) {
			paths := d.view.bgpPaths[p.id]
			own := announce.PathOf(paths, d.node)
			if own == nil || !own.Announces() || !d.needsSuccessor(p.Assigned) {
				continue
			}
			h := switchover{service: p.Key, orphaned: isOnlyPath(own, paths)}
			if hasTCPPort(p.Service) {
				h.whyBreaks = d.view.whyNoChain(announcers(paths))
			}
			out = append(out, h)
		}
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

// Progress returns the state of the node after SetDrained. With wait, it is done only when the node serves no
// connection. It returns an error if the node is no longer drained, or if wait cannot be kept.
func (d Drain) Progress(wait bool) (DrainProgress, error) {
	node := string(d.node)
	if !d.started() {
		return DrainProgress{}, fmt.Errorf("node %q was deleted, or its %s annotation was removed",
			node, api.AnnotationDrain)
	}
	if wait {
		if err := d.view.checkCountsConnections(node); err != nil {
			return DrainProgress{}, err
		}
	}
	state := d.view.states[node]
	if state == nil || d.view.dead[d.node] {
		text := fmt.Sprintf("No speaker is reporting from node %s. Routers keep its routes until their timers expire.",
			node)
		return DrainProgress{Done: true, Text: text}, nil
	}
	// A report without drained may be older than the annotation, and then its idle means nothing.
	if !state.Drained || len(d.l2Switchovers()) > 0 {
		return DrainProgress{Text: fmt.Sprintf("Node %s is releasing its VIPs and routes.", node)}, nil
	}
	p := DrainProgress{Withdrawn: true, Done: !wait, Text: fmt.Sprintf("Node %s announces nothing.", node)}
	switch {
	case state.Rules == nil, d.view.whyDataPlanePreventsHandoff(d.node) != "":
		// Its connections are not known.
	case state.Rules.Idle:
		p.Done = true
		p.Text = fmt.Sprintf("Node %s announces nothing and has no connections left.", node)
	case state.Rules.Connections > 0:
		p.Text += fmt.Sprintf(" Remaining connections: %d.", state.Rules.Connections)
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
		s.warning(named("Node", node), reason.NodeDrained, "%s. To return it to service: heraldctl drain %s --undo",
			text, node)
	}
}

// Warnings returns the caveats of the drain: IPs that cannot move, and connections that will be reset.
func (d Drain) Warnings() (warnings []string) {
	if warning := d.ownIPWarning(); warning != "" {
		warnings = append(warnings, warning)
	}
	movesTraffic := len(d.l2Switchovers()) > 0 || len(d.bgpSwitchovers()) > 0
	if warning := d.view.resetWarning(string(d.node)); movesTraffic && warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}
