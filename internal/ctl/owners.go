// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Ownership is a set of addresses that one node answers for: addresses that
// share a Service share their owner.
type Ownership struct {
	Addresses []netip.Addr `json:"addresses"`
	Services  []string     `json:"services"`
	// Nodes report that they answer: one, or for a moment two, while one takes
	// over. Empty: nobody does, and Reason says why as far as it is known. With
	// both, somebody else answers as well.
	Nodes      []string `json:"nodes,omitempty"`
	Interfaces []string `json:"interfaces,omitempty"`
	// Others may answer too, by name: they are where the addresses can go.
	Others []string `json:"others,omitempty"`
	Reason string   `json:"reason,omitempty"`

	key   model.ServiceKey // the oldest Service
	group *announce.Group
}

// NodeShare is how much one node answers for.
type NodeShare struct {
	Node      string `json:"node"`
	Addresses int    `json:"addresses"`
	Sets      int    `json:"sets"`
	// Connections is how many it still serves for addresses that have left it. It is nil without speaker.netAdmin.
	Connections *int32 `json:"connections,omitempty"`
	// Unreachable are the nodes whose speakers this one does not hear. If they live,
	// they may answer for the same addresses.
	Unreachable []string `json:"unreachable,omitempty"`
}

// OwnersFilter chooses sets of addresses; empty fields choose all.
type OwnersFilter struct {
	Namespace string
	Node      string
}

// Owners lists who answers for what, by address. It is an error to ask for a
// node that neither exists nor answers for anything.
func (v *View) Owners(f OwnersFilter) ([]Ownership, error) {
	out := []Ownership{}
	known := f.Node == "" || v.hasNode(f.Node)
	for i := range v.announce.Groups {
		o := v.ownership(&v.announce.Groups[i])
		mine := slices.Contains(o.Nodes, f.Node)
		known = known || mine
		if (f.Node == "" || mine) && (f.Namespace == "" || inNamespace(o.group, f.Namespace)) {
			o.Others = v.others(&o)
			out = append(out, o)
		}
	}
	if !known {
		return nil, fmt.Errorf("there is no node %q", f.Node)
	}
	return out, nil
}

func inNamespace(g *announce.Group, namespace string) bool {
	return slices.ContainsFunc(g.Services, func(k model.ServiceKey) bool { return k.Namespace == namespace })
}

func (v *View) ownership(g *announce.Group) Ownership {
	o := Ownership{Addresses: g.Addresses, key: g.Services[0], group: g}
	for _, key := range g.Services {
		o.Services = append(o.Services, key.String())
		for _, x := range v.owners(key) {
			o.Nodes = append(o.Nodes, x.node)
			o.Interfaces = append(o.Interfaces, x.interfaces...)
		}
	}
	slices.Sort(o.Nodes)
	o.Nodes = slices.Compact(o.Nodes)
	slices.Sort(o.Interfaces)
	o.Interfaces = slices.Compact(o.Interfaces)
	o.Reason = string(v.whyNot(&o))
	return o
}

func (v *View) others(o *Ownership) (out []string) {
	for _, c := range o.group.Candidates {
		if !v.down(api.ComponentSpeaker, string(c.Node)) && !slices.Contains(o.Nodes, string(c.Node)) {
			out = append(out, string(c.Node))
		}
	}
	return out
}

// whyNot says why nobody answers, or that somebody else does: what the objects
// show, else what the condition of one of the Services says.
func (v *View) whyNot(o *Ownership) reason.Code {
	nobody := len(o.Nodes) == 0
	if verdict := v.announce.Verdict(announce.ProtocolL2, o.key); nobody && verdict.Code != "" {
		return verdict.Code
	}
	if nobody && v.speakerless(o.key) {
		return reason.NoSpeaker
	}
	for _, key := range o.group.Services {
		obj := v.objects[key]
		if obj == nil {
			continue
		}
		c := condition(obj, api.ConditionAnnounced)
		if c == nil || c.Status != metav1.ConditionFalse || !known(c.Reason) {
			continue
		}
		if nobody || c.Reason == string(reason.AddressConflict) {
			return reason.Code(c.Reason)
		}
	}
	return ""
}

// Shares counts what each node answers for in all, by node; nodes that answer
// for nothing are listed too.
func (v *View) Shares() []NodeShare {
	at := map[string]int{}
	var out []NodeShare
	share := func(node string) *NodeShare {
		i, ok := at[node]
		if !ok {
			i = len(out)
			at[node] = i
			one := NodeShare{Node: node}
			if r := v.says(node).Rules; r != nil && !v.dead[model.NodeName(node)] {
				one.Connections = &r.Connections
			}
			if s := v.speakers[model.NodeName(node)]; s != nil {
				for _, other := range s.Unreachable {
					one.Unreachable = append(one.Unreachable, string(other))
				}
			}
			out = append(out, one)
		}
		return &out[i]
	}
	for i := range v.snap.Nodes {
		share(string(v.snap.Nodes[i].Name))
	}
	for i := range v.announce.Groups {
		o := v.ownership(&v.announce.Groups[i])
		for _, n := range o.Nodes {
			s := share(n)
			s.Addresses += len(o.Addresses)
			s.Sets++
		}
	}
	slices.SortFunc(out, func(a, b NodeShare) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

// PrintOwners writes the list as table, wide, json or yaml.
func PrintOwners(w io.Writer, list []Ownership, shares []NodeShare, format string) error {
	err := table[Ownership]{
		titles: []string{"ADDRESSES", "SERVICES", "NODE", "INTERFACES", "COULD TAKE OVER"},
		cells: func(o *Ownership, most int) []string {
			node := strings.Join(o.Nodes, ",")
			if o.Reason != "" {
				node = orDash(node) + " (" + o.Reason + ")"
			}
			return []string{short(o.Addresses, most), short(o.Services, most), node, strings.Join(o.Interfaces, ","), short(o.Others, most)}
		},
	}.print(w, format, list, map[string]any{"owners": list, "nodes": shares})
	if err != nil || (format != "table" && format != "wide") {
		return err
	}
	fmt.Fprintln(w)
	titles := []string{"NODE", "ADDRESSES"}
	if slices.ContainsFunc(shares, func(s NodeShare) bool { return s.Connections != nil }) {
		titles = append(titles, "CONNECTIONS OF FORMER ADDRESSES")
	}
	err = table[NodeShare]{
		titles: titles,
		cells: func(s *NodeShare, _ int) []string {
			if s.Connections == nil {
				return []string{s.Node, fmt.Sprint(s.Addresses), ""}[:len(titles)]
			}
			return []string{s.Node, fmt.Sprint(s.Addresses), fmt.Sprint(*s.Connections)}
		},
	}.print(w, format, shares, nil)
	for _, s := range shares {
		if len(s.Unreachable) > 0 {
			fmt.Fprintf(w, "\nThe speaker of %s does not hear %s.\n", s.Node, enumerate(s.Unreachable, 5))
		}
	}
	return err
}
