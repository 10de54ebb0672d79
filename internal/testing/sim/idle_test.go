// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// newIdleWorld returns a cluster with one VIP, and a node that neither its owner nor a backup monitors.
func newIdleWorld(t *testing.T) (w *world, idle model.NodeName) {
	w = newWorld(sim.Config{Nodes: 16}, t.Fatalf)
	w.SetGroups(w.Groups()[0])
	w.start()
	var monitored nodeList
	for _, node := range w.neighbourhood(w.Owner(w.vip)) {
		monitored = append(monitored, w.Monitored(node)...)
	}
	return w, w.other(monitored...)
}

func TestIdleNodeIsQuiet(t *testing.T) {
	t.Parallel()
	w, idle := newIdleWorld(t)
	sent := map[model.NodeName]int{}
	w.OnSend = func(from model.NodeName, datagrams int) { sent[from] += datagrams }
	w.Run(30 * time.Second)
	if sent[idle] > 90 { // a backup sends 1,200
		t.Errorf("an idle node has sent %d datagrams in 30 s", sent[idle])
	}
}

// Heartbeats cause no steps of their own.
func TestOneStepPerInterval(t *testing.T) {
	t.Parallel()
	w, _ := newIdleWorld(t)
	w.Run(10 * time.Second)
	steps := map[model.NodeName]int{}
	w.WrapStep = func(node model.NodeName, step func()) {
		steps[node]++
		step()
	}
	w.Run(10 * time.Second)
	if got := steps[w.Owner(w.vip)]; got > 130 {
		t.Errorf("the owner has made %d steps in 100 intervals", got)
	}
}

func TestIdleNodeFails(t *testing.T) {
	t.Parallel()
	for _, hangs := range []bool{false, true} {
		w, idle := newIdleWorld(t)
		neighbours := w.Monitored(idle)
		if hangs {
			w.HangNode(idle, true)
			w.Run(3 * time.Second)
		} else {
			w.PowerOff(idle)
		}
		w.Run(w.MemberlistDelay() + failoverTime)
		for _, node := range neighbours {
			status := w.Status(node)
			if !slices.Contains(status.Unreachable, idle) || slices.Contains(status.Hung, idle) != hangs {
				t.Errorf("%s hangs: %v; %s reports %+v", idle, hangs, node, status)
			}
		}
	}
}

func TestIdleNodeMissesUpdate(t *testing.T) {
	t.Parallel()
	w, idle := newIdleWorld(t)
	w.DropMessage = func(_, to model.NodeName, msg *replication.Message) bool {
		return to == idle && !msg.Empty() && !msg.SyncReply
	}
	w.PowerOff(w.Owner(w.vip))
	w.Run(11 * time.Second)
	if got, want := w.OwnerInTable(idle, w.vip), w.Owner(w.vip); got != want {
		t.Errorf("the idle node's table names %s, want %s", got, want)
	}
}

func TestIdleNodeBecomesOwner(t *testing.T) {
	t.Parallel()
	w, idle := newIdleWorld(t)
	w.requestMove(w.vip, idle)
	w.wantServedFor(time.Second, w.vip)
	w.wantOwner(w.vip, idle)
	w.PowerOff(idle)
	w.wantServedWithin(failoverTime, w.vip)
}
