// SPDX-License-Identifier: Apache-2.0

package deadnode_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
)

// world is a cluster in which things go wrong at random. The controller runs on the first node.
type world struct {
	t        *testing.T
	rand     *rand.Rand
	now      time.Time
	nodes    []model.NodeName
	dead     map[model.NodeName]bool // no packet from or to it
	stopped  map[model.NodeName]bool // only its speaker
	isolated bool                    // the controller reaches its own node and the API server
	services [][]model.NodeName      // where their Pods are
	unready  map[deadnode.Pod]bool
	reports  map[model.NodeName]*announce.Speaker
	history  deadnode.History
	since    map[model.NodeName]time.Time // of the last mark
	marks    int
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{
		t:       t,
		rand:    rand.New(rand.NewPCG(seed, 0)),
		now:     now,
		dead:    map[model.NodeName]bool{},
		stopped: map[model.NodeName]bool{},
		unready: map[deadnode.Pod]bool{},
		reports: map[model.NodeName]*announce.Speaker{},
		history: deadnode.History{},
		since:   map[model.NodeName]time.Time{},
	}
	for i := range 2 + w.rand.IntN(8) {
		w.nodes = append(w.nodes, model.NodeName(fmt.Sprint("n", i)))
	}
	for range 1 + w.rand.IntN(4) {
		var on []model.NodeName
		for _, n := range w.nodes {
			if w.rand.IntN(3) == 0 {
				on = append(on, n)
			}
		}
		w.services = append(w.services, on)
	}
	for _, n := range w.nodes {
		w.report(n)
	}
	return w
}

// report brings the report of a node's speaker up to date.
func (w *world) report(node model.NodeName) {
	s := &announce.Speaker{Node: node}
	for _, n := range w.nodes {
		if n != node && (w.dead[n] || w.stopped[n]) {
			s.Unreachable = append(s.Unreachable, n)
		}
	}
	w.reports[node] = s
}

// randomEvent changes one thing, and lets some speakers report.
func (w *world) randomEvent() {
	w.now = w.now.Add(time.Duration(w.rand.IntN(20)) * time.Second)
	node := w.nodes[1+w.rand.IntN(len(w.nodes)-1)]
	switch w.rand.IntN(5) {
	case 0:
		w.dead[node] = true
	case 1:
		w.dead[node] = false
	case 2:
		w.stopped[node] = !w.stopped[node]
	case 3:
		w.isolated = !w.isolated
	case 4: // the kubelets of living nodes report their Pods
		for pod := range w.unready {
			if !w.dead[model.NodeName(pod.Name)] {
				delete(w.unready, pod)
			}
		}
	}
	late := w.rand.IntN(4) == 0
	for _, n := range w.nodes {
		running := !w.dead[n] && !w.stopped[n]
		if running && !(late && w.rand.IntN(2) == 0) {
			w.report(n)
		}
	}
}

func (w *world) snapshot() *deadnode.Snapshot {
	s := &deadnode.Snapshot{Now: w.now, Speakers: w.reports, Served: map[model.ServiceKey]bool{}, History: w.history}
	for i, on := range w.services {
		key := model.ServiceKey{Name: fmt.Sprint(i)}
		s.Served[key] = i > 0
		for _, n := range on {
			if pod := podOf(key, n); !w.unready[pod] {
				s.Endpoints = append(s.Endpoints, deadnode.Endpoint{Service: key, Node: n, Pod: pod})
			}
		}
	}
	return s
}

func podOf(key model.ServiceKey, node model.NodeName) deadnode.Pod {
	return deadnode.Pod{Namespace: key.Name, Name: string(node)}
}

// reconcile is one reconcile of the controller.
func (w *world) reconcile() {
	s := w.snapshot()
	r := deadnode.Plan(s)
	if len(r.Probe) > 0 {
		s.Reached = map[model.NodeName]bool{}
		for _, n := range r.Probe {
			s.Reached[n] = n == w.nodes[0] || (!w.dead[n] && !w.isolated)
		}
		r = deadnode.Plan(s)
	}
	w.history.RecordSilent(r.Silent, w.now)
	for _, c := range r.Changes {
		versions := map[deadnode.Pod]string{}
		if w.dead[c.Node] == c.Alive && (c.Alive || len(c.Pods) > 0) {
			w.t.Errorf("node %s is dead: %t. Its Pods are marked: %s", c.Node, w.dead[c.Node], c.Why)
		}
		for _, pod := range c.Pods {
			if c.Alive {
				delete(w.unready, pod)
				continue
			}
			w.marks++
			w.unready[pod] = true
			versions[pod] = "1"
			w.since[c.Node] = w.now
		}
		w.history.Record(c, versions, w.now)
	}
	w.check(r)
}

// check verifies the safety invariants.
func (w *world) check(r deadnode.Result) {
	recent := 0
	for _, at := range w.since {
		if w.now.Sub(at) < deadnode.Window {
			recent++
		}
	}
	if 3*recent > len(w.nodes) {
		w.t.Errorf("Pods of %d of %d nodes were marked within a minute", recent, len(w.nodes))
	}
	if !slices.ContainsFunc(r.Changes, func(c deadnode.Change) bool { return !c.Alive && len(c.Pods) > 0 }) {
		return
	}
	for i, on := range w.services {
		isReady := func(n model.NodeName) bool { return !w.unready[podOf(model.ServiceKey{Name: fmt.Sprint(i)}, n)] }
		if len(on) > 0 && !slices.ContainsFunc(on, isReady) {
			w.t.Errorf("Service %d has no ready Pod left: they are on %v", i, on)
		}
	}
}

// TestRandom: whatever happens, only Pods of dead nodes are marked, never those of many nodes, and never the last ones.
func TestRandom(t *testing.T) {
	t.Parallel()
	marks := 0
	rounds := uint64(500)
	if testing.Short() {
		rounds = 50
	}
	for seed := range rounds {
		w := newWorld(t, seed)
		for range 60 {
			w.randomEvent()
			w.reconcile()
		}
		marks += w.marks
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	if marks < 500 && !testing.Short() {
		t.Errorf("insufficient coverage: only %d Pods were marked", marks)
	}
}
