// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// Drain is what is left to do until a node can be switched off.
type Drain struct {
	Moves []Move
	// Done means that nothing is. Text says how it stands after the moves.
	Done bool
	Text string
}

// Drain returns a move for each address of a node, to the node with the fewest ones. It is an error if any of them cannot move, or if
// the caller wants to wait for connections that no speaker keeps.
func (v *View) Drain(node string, wait bool) (Drain, error) {
	rules := v.says(node).Rules
	switch {
	case !v.hasNode(node):
		return Drain{}, fmt.Errorf("there is no node %q", node)
	case wait && (v.states[node] == nil || v.dead[model.NodeName(node)]):
		return Drain{}, fmt.Errorf("no speaker reports from node %q, so its connections are not known: see heraldctl status", node)
	case wait && rules == nil:
		return Drain{}, errors.New("--wait needs speaker.netAdmin: true in the values of the chart. Without it, a move breaks the connections of its addresses")
	case wait && rules.Problem != "":
		return Drain{}, fmt.Errorf("the rules of node %q do not work: %s", node, rules.Problem)
	}
	moves, err := v.movesFrom(node, wait)
	d := Drain{Moves: moves, Text: fmt.Sprintf("Node %s has no address.", node)}
	if rules != nil && len(moves) == 0 {
		if d.Done = rules.Idle; d.Done {
			d.Text = fmt.Sprintf("Node %s has no address, and serves no connection.", node)
		} else if rules.Connections > 0 {
			d.Text = fmt.Sprintf("Node %s has no address. Connections that it still serves: %d.", node, rules.Connections)
		}
	}
	return d, err
}

// movesFrom moves addresses only to nodes whose rules work, if their connections are to go on.
func (v *View) movesFrom(node string, keep bool) (moves []Move, err error) {
	load := map[model.NodeName]int{}
	for _, s := range v.Shares() {
		load[model.NodeName(s.Node)] = s.Addresses
	}
	owned, err := v.Owners(OwnersFilter{Node: node})
	for _, o := range owned {
		if _, may := o.group.Candidate(model.NodeName(node)); !may && len(o.Others) > 0 || len(o.Nodes) > 1 {
			continue // it is moving
		}
		others := slices.DeleteFunc(v.preferred(o.group), func(n model.NodeName) bool { return string(n) == node })
		able := slices.DeleteFunc(slices.Clone(others), func(n model.NodeName) bool {
			rules := v.says(string(n)).Rules
			return keep && (rules == nil || rules.Problem != "")
		})
		switch {
		case len(o.Others) == 0:
			err = errors.Join(err, fmt.Errorf("no other node may answer for Service %s: see heraldctl explain service %[1]s", o.key))
		case len(others) == 0:
			err = errors.Join(err, fmt.Errorf("the addresses of Service %s would move back, because node %q is preferred. First run: kubectl label node %[2]s %s=",
				o.key, node, api.LabelExcludeNode))
		case len(able) == 0:
			err = errors.Join(err, fmt.Errorf("the connections of Service %s would break: the speaker of node %q has no NET_ADMIN, or its rules do not work", o.key, others[0]))
		default:
			to := slices.MinFunc(able, func(a, b model.NodeName) int { return cmp.Compare(load[a], load[b]) })
			load[to] += len(o.Addresses)
			moves = append(moves, Move{Service: o.key, From: node, To: string(to), With: sharers(o.group, o.key)})
		}
	}
	return moves, err
}

// rules tells what becomes of the annotations that ask for rules.
func (s *story) rules() []string {
	why := s.view.announce.Rules(s.svc, s.view.speakers)
	if why.Code == "" {
		return nil
	}
	s.fixFor(why.Code)
	return []string{why.String()}
}

// replies tells what clients behind a router may suffer from.
func (s *story) replies() (lines []string) {
	for _, o := range s.view.owners(s.key) {
		for _, ip := range s.svc.Assigned {
			if problem, fix := s.view.returnPath(s.key, ip, model.NodeName(o.node)); problem != "" {
				lines = append(lines, problem)
				s.fix(fix)
			}
		}
	}
	return lines
}

// returnPath says why clients behind a router may not reach an address on its node, and what to do. Empty: nothing is known.
func (v *View) returnPath(key model.ServiceKey, ip netip.Addr, node model.NodeName) (problem, fix string) {
	i, says := slices.IndexFunc(v.snap.Nodes, func(n model.Node) bool { return n.Name == node }), v.says(string(node))
	if i < 0 {
		return "", ""
	}
	has := func(network string) bool { p, _ := netip.ParsePrefix(network); return p.Contains(ip) }
	ad, field := v.announce.ReturnPath(key, ip, &v.snap.Nodes[i]), [...]string{"gateway", "gatewayV6"}[model.FamilyOf(ip)]
	switch {
	case slices.ContainsFunc(says.StrictRPFSubnets, has):
		return fmt.Sprintf("%s drops requests for %s that come through a router: the interface has rp_filter=1, and lacks the default route", node, ip),
			"Set net.ipv4.conf.INTERFACE.rp_filter=2 on the nodes."
	case ad != nil && says.Rules == nil:
		return fmt.Sprintf("%s does not use the gateway of L2Advertisement %s", node, ad.Name), "Set speaker.netAdmin: true in the values of the chart."
	case ad != nil && says.Rules.Problem != "":
		return fmt.Sprintf("%s: %s", node, says.Rules.Problem), ""
	case ad == nil && slices.ContainsFunc(says.SecondarySubnets, has):
		return fmt.Sprintf("replies from %s to clients behind a router leave %s by its default route, which is on another interface; a firewall may drop them", ip, node),
			fmt.Sprintf("If the nodes have no routes of their own for these replies, name the router as spec.%s of the L2Advertisement. That needs speaker.netAdmin.", field)
	}
	return "", ""
}
