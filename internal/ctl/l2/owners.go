// SPDX-License-Identifier: Apache-2.0

// Package l2 implements heraldctl l2 owners, move and balance, which show and change the node that answers ARP and NDP
// for each VIP.
package l2

import (
	"fmt"
	"io"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// Ownership describes a VIP group and its owner. The VIPs of a dual-stack Service, or of Services that
// share them, form a group.
type Ownership struct {
	Addresses []netip.Addr `json:"addresses"`
	Services  []string     `json:"services"`
	// Nodes report that they answer for the VIPs: one node, or two during a switchover.
	Nodes      []string `json:"nodes,omitempty"`
	Interfaces []string `json:"interfaces,omitempty"`
	// Others are the nodes that could take over, sorted by name.
	Others []string `json:"others,omitempty"`
	// Reason is the code of the reason why Nodes is empty, if that is known. If Nodes is not empty, it is
	// AddressConflict if another host answers as well, ReversePathFilter, or NodeHung.
	Reason string `json:"reason,omitempty"`
}

// NodeShare counts what one node owns.
type NodeShare struct {
	Node string `json:"node"`
	// Addresses counts the node's VIPs, and Sets its VIP groups.
	Addresses int `json:"addresses"`
	Sets      int `json:"sets"`
	// Connections counts those that the node still serves for VIPs that have moved or whose routes it has withdrawn. It
	// is nil without speaker.netAdmin.
	Connections *int32 `json:"connections,omitempty"`
	// Unreachable are the nodes whose speakers this node's speaker cannot reach. If they are alive, they may answer
	// for the same VIPs.
	Unreachable []string `json:"unreachable,omitempty"`
}

// OwnersFilter selects VIP groups. An empty field selects all.
type OwnersFilter struct {
	Namespace string
	Node      string
}

// Owners lists the VIP groups with their owners, sorted by VIP. It returns an error if the filter names a node that
// does not exist and owns nothing.
func Owners(v *ctl.View, f OwnersFilter) (iter.Seq[Ownership], error) {
	var groups []*announce.Group
	nodeKnown := f.Node == "" || v.HasNode(f.Node)
	inNamespace := func(key model.ServiceKey) bool { return ctl.Matches(f.Namespace, key.Namespace) }
	for i := range v.Announce.Groups {
		g := &v.Announce.Groups[i]
		if owners, _ := v.GroupOwners(g); f.Node != "" && !slices.Contains(owners, f.Node) {
			continue
		}
		nodeKnown = true
		if slices.ContainsFunc(g.Services, inNamespace) {
			groups = append(groups, g)
		}
	}
	if !nodeKnown {
		return nil, fmt.Errorf("there is no node %q", f.Node)
	}
	return func(yield func(Ownership) bool) {
		for _, g := range groups {
			if !yield(ownership(v, g)) {
				return
			}
		}
	}, nil
}

// ownership describes a VIP group.
func ownership(v *ctl.View, g *announce.Group) Ownership {
	o := Ownership{Addresses: g.Addresses, Services: prose.Strings(g.Services)}
	o.Nodes, o.Interfaces = v.GroupOwners(g)
	o.Reason = string(ownershipProblem(v, g, len(o.Nodes) == 0))
	servers := v.Servers(g).Candidates
	o.Others = make([]string, 0, len(servers))
	for i := range servers {
		if node := string(servers[i].Node); !slices.Contains(o.Nodes, node) {
			o.Others = append(o.Others, node)
		}
	}
	return o
}

// ownershipProblem returns the value of Ownership.Reason: from the plan if that has one, and otherwise from the
// condition heraldlb.io/Announced of one of the group's Services.
func ownershipProblem(v *ctl.View, g *announce.Group, unowned bool) reason.Code {
	if verdict := v.Announce.Verdict(announce.ProtocolL2, g.Parts[0]); unowned && verdict.Code != "" {
		return verdict.Code
	}
	if unowned && v.NoSpeakerReady(g.Parts[0]) {
		return reason.NoSpeaker
	}
	for _, id := range g.Parts {
		code := v.AnnouncementFailure(id).Code
		if affectsWholeGroup(code) || (unowned && code != "") {
			return code
		}
	}
	return ""
}

// affectsWholeGroup reports whether a reason is about a VIP or its owner, rather than about one of its Services.
func affectsWholeGroup(code reason.Code) bool {
	return code == reason.AddressConflict || code == reason.ReversePathFilter || code == reason.NodeHung
}

// Shares counts the VIPs of each node, sorted by node. It includes nodes that own nothing.
func Shares(v *ctl.View) []NodeShare {
	byNode := map[string]*NodeShare{}
	for i := range v.Snapshot.Nodes {
		node := v.Snapshot.Nodes[i].Name
		byNode[string(node)] = newShare(v, node)
	}
	for i := range v.Announce.Groups {
		g := &v.Announce.Groups[i]
		owners, _ := v.GroupOwners(g)
		for _, node := range owners {
			if byNode[node] == nil { // the Node is deleted, but its reports still exist
				byNode[node] = newShare(v, model.NodeName(node))
			}
			byNode[node].Addresses += len(g.Addresses)
			byNode[node].Sets++
		}
	}
	var out []NodeShare
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		out = append(out, *byNode[node])
	}
	return out
}

// newShare returns the NodeShare of a node, with no VIPs counted yet.
func newShare(v *ctl.View, node model.NodeName) *NodeShare {
	share := &NodeShare{Node: string(node)}
	if rules := v.SpeakerState(string(node)).Rules; rules != nil && !v.Dead[node] {
		share.Connections = &rules.Connections
	}
	if s := v.Speakers[node]; s != nil {
		share.Unreachable = prose.Strings(s.Unreachable)
	}
	return share
}

// PrintOwners writes the VIP groups and the nodes' shares in the given format.
func PrintOwners(w io.Writer, list iter.Seq[Ownership], shares []NodeShare, format render.Format) error {
	err := render.Table[Ownership]{
		Titles: []string{"ADDRESSES", "SERVICES", "NODE", "INTERFACES", "COULD TAKE OVER"},
		Cells: func(o *Ownership, limit int) []string {
			node := strings.Join(o.Nodes, ",")
			if o.Reason != "" {
				node = render.OrDash(node) + " (" + o.Reason + ")"
			}
			return []string{
				render.Abbreviate(o.Addresses, limit), render.Abbreviate(o.Services, limit), node,
				strings.Join(o.Interfaces, ","), render.Abbreviate(o.Others, limit),
			}
		},
	}.Stream(w, format, list, "owners", map[string]any{"nodes": shares})
	// Without headers, the second table would look like more rows of the first.
	if err != nil || format.Encode != nil || format.NoHeaders {
		return err
	}
	fmt.Fprintln(w)
	return printShares(w, shares, format)
}

// printShares writes the table of nodes, and below it which speakers cannot reach others.
func printShares(w io.Writer, shares []NodeShare, format render.Format) error {
	titles := []string{"NODE", "ADDRESSES"}
	if slices.ContainsFunc(shares, func(s NodeShare) bool { return s.Connections != nil }) {
		titles = append(titles, "HANDOFF CONNECTIONS")
	}
	err := render.Table[NodeShare]{
		Titles: titles,
		Cells: func(s *NodeShare, _ int) []string {
			connections := ""
			if s.Connections != nil {
				connections = fmt.Sprint(*s.Connections)
			}
			return []string{s.Node, fmt.Sprint(s.Addresses), connections}
		},
	}.Print(w, format, shares, nil)
	for _, s := range shares {
		if len(s.Unreachable) > 0 {
			fmt.Fprintf(w, "\nThe speaker on %s cannot reach %s.\n", s.Node, render.Enumerate(s.Unreachable, 5))
		}
	}
	return err
}
