// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// part lists the nodes: owners first, then by name. Whether a node may announce
// is the planner's word; whether it does is the node's own, in its
// ServiceL2Status; whether it could, if it may but does not, depends on a
// speaker that runs there.
func (v *View) part(key model.ServiceKey) []nodeLine {
	owners := v.owners(key)
	group, _ := v.announce.Group(key)
	var first, rest []nodeLine
	for i := range v.snap.Nodes {
		name := v.snap.Nodes[i].Name
		at := slices.IndexFunc(owners, func(o owner) bool { return o.node == string(name) })
		why := v.announce.Explain(announce.ProtocolL2, key, name)
		if at >= 0 {
			line := ownerReason(owners[at], why)
			if group != nil && slices.ContainsFunc(group.Draining, func(c announce.Candidate) bool { return c.Node == name }) {
				line = ownerReason(owners[at], reason.Reason{})
				line.Text += " until its endpoints have terminated"
			}
			if other := v.standIns[name]; other != "" {
				line.Text += fmt.Sprintf("; its speaker is not heard, so %s stands in (see heraldctl status)", other)
			}
			first = append(first, nodeLine{string(name), line, true})
			owners[at].node = "" // has its line
			continue
		}
		may := why.Code == "" && group != nil
		if may {
			why = v.candidateReason(group, name, len(owners) > 0)
		}
		rest = append(rest, nodeLine{string(name), why, may})
	}
	for _, o := range owners {
		if o.node != "" {
			first = append(first, nodeLine{o.node, ownerReason(o, reason.New(reason.NodeNotSelected, "node %q does not exist any more", o.node)), true})
		}
	}
	return append(first, rest...)
}

func ownerReason(o owner, why reason.Reason) reason.Reason {
	on := ""
	if len(o.interfaces) > 0 {
		on = " on " + enumerate(o.interfaces, 5)
	}
	if why.Code == "" {
		return reason.New(reason.NodeOwner, "answers%s", on)
	}
	return reason.New(why.Code, "reports that it answers%s, but may not: %s", on, why.Text)
}

// silent says why what a node has reported does not count any more; empty: it does.
func (v *View) silent(node model.NodeName) string {
	switch {
	case v.dead[node]:
		return "other speakers do not hear the node"
	case v.down(api.ComponentSpeaker, string(node)):
		return "no speaker Pod is ready on the node"
	}
	return ""
}

// speakerless reports whether it is known that no speaker runs on any node that
// may announce the Service.
func (v *View) speakerless(key model.ServiceKey) bool {
	g, ok := v.announce.Group(key)
	if !ok {
		return false
	}
	return !slices.ContainsFunc(g.Candidates, func(c announce.Candidate) bool {
		return !v.down(api.ComponentSpeaker, string(c.Node))
	})
}

// candidateReason says why a node that may answer does not.
func (v *View) candidateReason(g *announce.Group, name model.NodeName, answered bool) reason.Reason {
	if v.down(api.ComponentSpeaker, string(name)) {
		return reason.New(reason.NodeNotAlive, "has no speaker Pod that is ready")
	}
	if v.dead[name] {
		return reason.New(reason.NodeNotAlive, "is not heard by the other speakers")
	}
	c, _ := g.Candidate(name)
	if s := v.speakers[name]; !answered && s != nil {
		if why := g.IdleReason(name, s); why.Code == reason.NodeNoInterface {
			return why
		}
	}
	var extra []string
	if c.Score != 0 {
		extra = append(extra, fmt.Sprintf("preference %d", c.Score))
	}
	if len(c.Interfaces) > 0 {
		extra = append(extra, "only on "+enumerate(c.Interfaces, 5))
	}
	text := "could answer"
	if answered {
		text = "could take over"
	}
	if len(extra) > 0 {
		text += " (" + strings.Join(extra, ", ") + ")"
	}
	return reason.New(reason.NodeNotElected, "%s", text)
}

// withoutNode takes the name of the node from the front of a sentence that
// stands beside it.
func withoutNode(text, node string) string {
	text = strings.TrimPrefix(text, fmt.Sprintf("node %q", node))
	return strings.TrimLeft(text, ": ")
}
