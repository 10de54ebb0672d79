// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// Drain is the work that remains until a node can be switched off.
type Drain struct {
	// Moves take the node's VIPs to other nodes.
	Moves []Move
	// Done is true if the node has no VIP, and reports that it serves no connection.
	Done bool
	// Text describes the state of the node after the moves.
	Text string
}

// Drain plans a move for each VIP group of a node, to the node that has the fewest VIPs. It returns an error if a group
// cannot move. With wait, it also returns one if connection draining does not work on the nodes involved.
func (v *View) Drain(node string, wait bool) (Drain, error) {
	if !v.hasNode(node) {
		return Drain{}, fmt.Errorf("there is no node %q", node)
	}
	if wait {
		if err := v.checkDraining(node); err != nil {
			return Drain{}, err
		}
	}
	moves, err := v.movesFrom(node, wait)
	d := Drain{Moves: moves, Text: fmt.Sprintf("Node %s has no address.", node)}
	rules := v.speakerState(node).Rules
	if rules == nil || len(moves) > 0 {
		return d, err
	}
	d.Done = rules.Idle
	if d.Done {
		d.Text = fmt.Sprintf("Node %s has no address, and serves no connection.", node)
	} else if rules.Connections > 0 {
		d.Text = fmt.Sprintf("Node %s has no address. Connections that it still serves: %d.", node, rules.Connections)
	}
	return d, err
}

// checkDraining returns an error unless a node's speaker can drain connections, and report how many are left.
func (v *View) checkDraining(node string) error {
	state := v.states[node]
	unsupported := v.unsupported(model.NodeName(node), model.ConnectionDraining)
	switch {
	case state == nil || v.dead[model.NodeName(node)]:
		return fmt.Errorf("no speaker reports from node %q, so its connections are not known: see heraldctl status",
			node)
	case state.Rules == nil:
		return errors.New("--wait needs speaker.netAdmin: true in the values of the chart. " +
			"Without it, a move breaks the connections of its addresses")
	case unsupported != "":
		return fmt.Errorf("node %q: %s", node, unsupported)
	case state.Rules.Problem != "":
		return fmt.Errorf("the rules of node %q do not work: %s", node, state.Rules.Problem)
	}
	return nil
}

// movesFrom returns the moves for those VIP groups of a node that can move, and the joined errors of the others.
func (v *View) movesFrom(node string, keepConnections bool) (moves []Move, err error) {
	load := map[model.NodeName]int{}
	for _, s := range v.Shares() {
		load[model.NodeName(s.Node)] = s.Addresses
	}
	owned, err := v.Owners(OwnersFilter{Node: node})
	for i := range owned {
		o := &owned[i]
		if o.leaving(node) {
			continue
		}
		targets, targetErr := v.drainTargets(o, node, keepConnections)
		if targetErr != nil {
			err = errors.Join(err, targetErr)
			continue
		}
		to := slices.MinFunc(targets, func(a, b model.NodeName) int { return cmp.Compare(load[a], load[b]) })
		load[to] += len(o.Addresses)
		moves = append(moves, Move{Service: o.key, From: node, To: string(to), With: sharers(o.group, o.key)})
	}
	return moves, err
}

// leaving reports whether the VIP group is moving away from its owner already: a handover is in progress, or the owner
// is no longer eligible and another node is.
func (o *Ownership) leaving(owner string) bool {
	if len(o.Nodes) > 1 {
		return true
	}
	_, eligible := o.group.Candidate(model.NodeName(owner))
	return !eligible && len(o.Others) > 0
}

// drainTargets returns the nodes to which a VIP group can move from its owner, or an error if there is none. With
// keepConnections, a target needs working rules, to forward established connections to the previous owner.
func (v *View) drainTargets(o *Ownership, owner string, keepConnections bool) ([]model.NodeName, error) {
	if len(o.Others) == 0 {
		return nil, fmt.Errorf("no other node may answer for Service %s: see heraldctl explain service %[1]s", o.key)
	}
	targets := slices.DeleteFunc(v.preferred(o.group), func(n model.NodeName) bool { return string(n) == owner })
	if len(targets) == 0 {
		return nil, fmt.Errorf("the addresses of Service %s would move back, because node %q is preferred. "+
			"First run: kubectl label node %[2]s %s=", o.key, owner, api.LabelExcludeNode)
	}
	if !keepConnections {
		return targets, nil
	}
	forwarding := slices.DeleteFunc(slices.Clone(targets), func(n model.NodeName) bool {
		rules := v.speakerState(string(n)).Rules
		return rules == nil || rules.Problem != "" || v.unsupported(n, model.ConnectionDraining) != ""
	})
	if len(forwarding) == 0 {
		return nil, fmt.Errorf("the connections of Service %s would break: "+
			"the speaker of node %q has no NET_ADMIN, or its rules do not work", o.key, targets[0])
	}
	return forwarding, nil
}
