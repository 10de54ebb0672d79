// SPDX-License-Identifier: Apache-2.0

package deadnode

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// planner is a Snapshot with what follows from it.
type planner struct {
	*Snapshot
	// silent are the nodes whose speakers are dead (announce.Reports.Dead).
	silent map[model.NodeName]bool
	// living are the other nodes with speakers, by name, and witnesses that only one speaker misses: a stolen token must not
	// silence them.
	living []model.NodeName
	// missed lists for each node the living nodes whose speakers do not hear its speaker, by name.
	missed map[model.NodeName][]model.NodeName
	// on has the endpoints on each silent node.
	on map[model.NodeName][]Endpoint
	// last are the Pods without which a Service would have no ready endpoint on a living node.
	last map[Pod]bool
}

func newPlanner(s *Snapshot) *planner {
	p := &planner{
		Snapshot: s, silent: (&announce.Reports{Speakers: s.Speakers}).Dead(),
		missed: map[model.NodeName][]model.NodeName{}, on: map[model.NodeName][]Endpoint{}, last: map[Pod]bool{},
	}
	accusers := map[model.NodeName]int{}
	for _, speaker := range s.Speakers { // sums, whatever the order
		for _, other := range speaker.Unreachable {
			accusers[other]++
		}
	}
	for _, node := range slices.Sorted(maps.Keys(s.Speakers)) {
		if p.silent[node] && (accusers[node] >= enough || len(s.Speakers[node].Unreachable) == 0) {
			continue
		}
		p.living = append(p.living, node)
		for _, other := range s.Speakers[node].Unreachable {
			p.missed[other] = append(p.missed[other], node)
		}
	}
	safe := map[model.ServiceKey]bool{}
	for _, e := range s.Endpoints {
		if e.Node != "" && (!p.silent[e.Node] || p.Reached[e.Node]) {
			safe[e.Service] = true
		}
	}
	for _, e := range s.Endpoints {
		if !safe[e.Service] {
			p.last[e.Pod] = true
		}
		if p.silent[e.Node] {
			p.on[e.Node] = append(p.on[e.Node], e)
		}
	}
	return p
}

// Plan decides what to do now.
func Plan(s *Snapshot) Result {
	p := newPlanner(s)
	ready := map[model.NodeName][]Pod{}
	for node := range p.silent { // into another map
		if pods := p.pods(node); len(pods) > 0 && len(p.missed[node]) >= min(watchers, len(p.living)) {
			ready[node] = pods
		}
	}
	var back []model.NodeName // nodes with marked Pods that all speakers hear again
	for _, node := range p.living {
		if len(p.History[node].Marked) > 0 && len(p.missed[node]) == 0 {
			back = append(back, node)
		}
	}
	r := Result{Probe: p.ask(len(ready) > 0, back), Recheck: len(ready)+len(back) > 0}
	if len(r.Probe) > 0 {
		return r
	}
	for _, node := range slices.Sorted(maps.Keys(ready)) {
		if !p.Reached[node] {
			r.Changes = append(r.Changes, p.judge(node, ready[node]))
		}
	}
	for _, node := range back {
		if p.Reached[node] {
			r.Changes = append(r.Changes, p.returned(node))
		}
	}
	return r
}

// pods returns the ready Pods of a node that stand behind served Services and were not marked since it died, sorted.
func (p *planner) pods(node model.NodeName) []Pod {
	var out []Pod
	for _, e := range p.on[node] {
		if _, marked := p.History[node].Marked[e.Pod]; e.Pod != (Pod{}) && p.Served[e.Service] && !marked {
			out = append(out, e.Pod)
		}
	}
	slices.SortFunc(out, Pod.compare)
	return slices.Compact(out)
}

func (a Pod) compare(b Pod) int {
	return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name), strings.Compare(a.UID, b.UID))
}

// watchers is how many speakers must miss a node, unless there are fewer. So many exchange heartbeats with it (package election).
const watchers = 4

// ask lists the nodes that the controller must try to reach before it can decide: those that are back, and if a node may
// be dead, all of these and the witnesses.
func (p *planner) ask(dead bool, back []model.NodeName) []model.NodeName {
	want := slices.Clone(back)
	if dead {
		for node := range p.silent { // sorted below
			want = append(append(want, node), p.witnesses(node)...)
		}
	}
	slices.Sort(want)
	return slices.DeleteFunc(slices.Compact(want), func(n model.NodeName) bool {
		_, known := p.Reached[n]
		return known
	})
}

// witnesses are the nodes that must be reached for a verdict.
func (p *planner) witnesses(node model.NodeName) []model.NodeName {
	all := p.missed[node]
	return slices.Clone(all[:min(mostAsked, len(all))])
}

// judge decides about the ready Pods of a dead node.
func (p *planner) judge(node model.NodeName, pods []Pod) Change {
	v := Change{Node: node}
	heard := slices.DeleteFunc(p.witnesses(node), func(n model.NodeName) bool { return !p.Reached[n] })
	if dead := p.dead(); 3*len(dead) > len(p.Speakers) {
		v.Why = reason.New(reason.TooManyDeadNodes, "Pods of the dead node stay ready: %d of %d nodes are dead, or were a moment ago: %v; "+
			"with more than a third, it may be the network", len(dead), len(p.Speakers), dead)
		v.MassFailure = true
		return v
	}
	if p.Now.Sub(p.History[node].LastMassFailure) < healTime {
		v.Why = reason.New(reason.TooManyDeadNodes, "Pods of the dead node stay ready: other nodes are just coming back, and it may follow")
		return v
	}
	if len(heard) < enough {
		v.Why = reason.New(reason.DeadNodeUnconfirmed, "Pods of the dead node stay ready: the controller must reach %d of the nodes whose speakers "+
			"do not hear it, and reaches %d: %v", enough, len(heard), heard)
		return v
	}
	v.Pods = slices.DeleteFunc(slices.Clone(pods), func(pod Pod) bool { return p.last[pod] })
	if len(v.Pods) == 0 {
		v.Why = reason.New(reason.LastReadyPods, "%d Pods of the dead node stay ready: a Service has no others", len(pods))
		return v
	}
	kept, had := len(pods)-len(v.Pods), map[string]int{}
	v.Pods = slices.DeleteFunc(v.Pods, func(pod Pod) bool { had[pod.Namespace]++; return had[pod.Namespace] > mostMarked })
	v.Why = reason.New(reason.NodeDead, "Pods marked not ready, so that Services send no connections there: %d. No speaker hears the node, "+
		"and the controller cannot reach it", len(v.Pods))
	if kept > 0 {
		v.Why.Text += fmt.Sprintf(". %d Pods stay ready: a Service has no others", kept)
	}
	return v
}

// returned decides about the marked Pods of a node that lives again. If it dies again and again, or if Kubernetes has given
// it up, it is left to the kubelet.
func (p *planner) returned(node model.NodeName) Change {
	past := p.History[node]
	c := Change{Node: node, Alive: true, Why: reason.New(reason.NodeRecovered, "The node lives again. Its Pods are ready again, or the kubelet will say whether they are")}
	for pod, version := range past.Marked { // sorted below
		if version != "" && !p.Speakers[node].KubeletLost && p.Now.Sub(past.LastRestored) >= Window {
			c.Pods = append(c.Pods, pod)
		}
	}
	slices.SortFunc(c.Pods, Pod.compare)
	return c
}

// dead lists the nodes that are dead, or were within the Window, sorted.
func (p *planner) dead() []model.NodeName {
	var out []model.NodeName
	for node := range p.silent { // sorted below
		if !p.Reached[node] {
			out = append(out, node)
		}
	}
	for node, past := range p.History {
		if p.Speakers[node] != nil && p.Now.Sub(past.LastMarked) < Window {
			out = append(out, node)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
