// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Protocols by which a node announces a Service.
const (
	ProtocolL2  = "layer2"
	ProtocolBGP = "bgp"
)

// ReportedPeers is of how many other speakers one says whether it hears them. So many write to the API server when a node dies, not all.
// Two speakers speak of each other, or neither does.
const ReportedPeers = 16

// Speaker is what the speaker of a node says of itself.
type Speaker struct {
	Node model.NodeName
	// Unreachable are the nodes whose speakers it does not hear, sorted.
	Unreachable []model.NodeName
	// Proxying are the nodes that it stands in for.
	Proxying []model.NodeName
	// Port is where it listens for other speakers; 0: it does not say.
	Port int
	// Interfaces on which it can answer; nil: it does not say.
	Interfaces []string
	// KubeletLost is set when Kubernetes does not hear the node's kubelet either.
	KubeletLost bool
	// NetAdmin means that it sets rules in the kernel. RulesProblem says which of them do not work.
	NetAdmin     bool
	RulesProblem string
}

func (s *Speaker) hears(node model.NodeName) bool {
	_, missed := slices.BinarySearch(s.Unreachable, node)
	return !missed
}

// Report is what the speaker of a node says of one Service that it answers for with ARP and NDP.
type Report struct {
	Node model.NodeName
	// At is when the speaker began to say it.
	At time.Time
	// Problem is why the node does not announce the Service although it should, or
	// what is wrong although it does. The zero Reason: nothing.
	Problem reason.Reason
	// Suppressed is set when the node does not answer because of the Problem.
	Suppressed bool
	// ConflictingNodes are the other nodes of the cluster that answer for the VIP that the Problem is about.
	ConflictingNodes []model.NodeName
}

// Reports is what all speakers say.
type Reports struct {
	Speakers map[model.NodeName]*Speaker
	Services map[model.ServiceKey][]Report // each list by node, then by time
	Sessions map[model.NodeName]Sessions
}

// Dead is the one rule by which the controller and heraldctl tell the dead. It returns the nodes whose speakers have stopped,
// although what they reported is still there. The speaker of a node is dead if another speaker does not hear it,
// and it does not say the same of that one. Two speakers that live but do not hear
// each other both say so: then both may announce the same address, and the
// reports of both are true.
//
// That tells nothing if both speakers stopped, one after the other, and only one of
// them is back: then the one is dead whose kubelet Kubernetes does not hear. And the last words of such a
// node do not count against one that Kubernetes hears.
func (r *Reports) Dead() map[model.NodeName]bool {
	dead := map[model.NodeName]bool{}
	for _, s := range r.Speakers { // a set, whatever the order
		for _, name := range s.Unreachable {
			if other := r.Speakers[name]; other == nil || other.hears(s.Node) && (other.KubeletLost || !s.KubeletLost) || other.KubeletLost && !s.KubeletLost {
				dead[name] = true
			}
		}
	}
	return dead
}

// Proxies returns for each node that another one stands in for the first of these, by name.
func (r *Reports) Proxies() map[model.NodeName]model.NodeName {
	out := map[model.NodeName]model.NodeName{}
	for name, s := range r.Speakers { // the least of all, whatever the order
		for _, node := range s.Proxying {
			out[node] = min(cmp.Or(out[node], name), name)
		}
	}
	return out
}

// PartitionedPeer returns a node whose speaker and that of this one both live and do not hear each other, or the empty name.
func (r *Reports) PartitionedPeer(node model.NodeName) model.NodeName {
	if s := r.Speakers[node]; s != nil && !s.KubeletLost {
		for _, name := range s.Unreachable {
			if other := r.Speakers[name]; other != nil && !other.KubeletLost && !other.hears(node) {
				return name
			}
		}
	}
	return ""
}

// OpenPortHint says what to do if a speaker lives and is not heard.
func (r *Reports) OpenPortHint(node model.NodeName) string {
	port := "the memberlist port"
	if s := r.Speakers[node]; s != nil && s.Port != 0 {
		port = fmt.Sprintf("port %d", s.Port)
	}
	return "open " + port + " (TCP and UDP) between the nodes; if it is open, see that both speakers have the same key"
}

// Forget removes what the speakers of these nodes have said. It also removes the reports of nodes without a Speaker: reports outlive
// the Pod of a speaker, so that the next Pod need not write them again.
func (r *Reports) Forget(nodes map[model.NodeName]bool) {
	for name := range nodes {
		delete(r.Speakers, name)
	}
	maps.DeleteFunc(r.Sessions, func(node model.NodeName, _ Sessions) bool { return r.Speakers[node] == nil })
	for key, list := range r.Services {
		r.Services[key] = slices.DeleteFunc(list, func(x Report) bool { return r.Speakers[x.Node] == nil })
	}
}

// current returns the reports on one Service that count: the last one of each node.
// Of nodes that hear each other only one answers for an address: the one that has said
// so last.
func (r *Reports) current(key model.ServiceKey) []Report {
	var out []Report
	for _, report := range r.Services[key] {
		if last := len(out) - 1; last >= 0 && out[last].Node == report.Node {
			out = out[:last]
		}
		out = append(out, report)
	}
	if len(out) < 2 {
		return out
	}
	all := slices.Clone(out)
	return slices.DeleteFunc(out, func(a Report) bool {
		return slices.ContainsFunc(all, func(b Report) bool { return b.At.After(a.At) && r.connected(a.Node, b.Node) })
	})
}

// connected reports whether the speakers of two nodes hear each other. In a large cluster they may not speak of each other.
// Then they may be apart if both miss somebody.
func (r *Reports) connected(a, b model.NodeName) bool {
	x, y := r.Speakers[a], r.Speakers[b]
	return x != nil && y != nil && x.hears(b) && y.hears(a) && (len(r.Speakers) <= 1+ReportedPeers || len(x.Unreachable) == 0 || len(y.Unreachable) == 0)
}
