// SPDX-License-Identifier: Apache-2.0

package liveness_test

import (
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
)

// watcher is a node that watches the node b, with the gateway as its only witness. Package sim tests the other rules.
type watcher struct {
	*liveness.Detector
	now      time.Time
	machines map[netip.Addr]l2.MAC // that answer
}

var gateway, peer = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.12")

func newWatcher(t *testing.T) *watcher {
	t.Helper()
	w := &watcher{liveness.New(liveness.Config{Clock: 1}), time.Unix(1_800_000_000, 0), map[netip.Addr]l2.MAC{gateway: {2, 1}, peer: {2, 12}}}
	w.Tick(w.now)
	w.setCarrier(true)
	w.Watch(map[model.NodeName][]liveness.Path{"b": {{Probe: liveness.Probe{Interface: "eth0", Addr: peer}}}})
	if w.goneAfter(time.Second) {
		t.Fatal("a node that answers is gone")
	}
	return w
}

func (w *watcher) setCarrier(up bool) {
	w.SetLinks([]liveness.Interface{{Name: "eth0", Up: up, Gateway: gateway}})
}

func (w *watcher) goneAfter(d time.Duration) bool {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(time.Millisecond) {
		w.Tick(w.now)
		asked := w.Ready().Ask
		w.Tick(w.now.Add(time.Microsecond))
		for _, q := range asked {
			if mac, there := w.machines[q.Addr]; there && (q.MAC == l2.MAC{} || q.MAC == mac) {
				w.Answered(liveness.Probe{Interface: q.Interface, Addr: q.Addr, MAC: mac})
			}
		}
	}
	return !w.Gone("b", []string{"eth0"}).IsZero()
}

func TestGatewayWithAnotherMAC(t *testing.T) {
	t.Parallel()
	w := newWatcher(t)
	w.machines = map[netip.Addr]l2.MAC{gateway: {2, 99}}
	if !w.goneAfter(500 * time.Millisecond) {
		t.Errorf("a node that does not answer is not gone: %+v", w.View())
	}
}

// What a node has found before its cable was out says nothing afterwards: the other node may be back, too.
func TestCableBack(t *testing.T) {
	t.Parallel()
	w := newWatcher(t)
	if delete(w.machines, peer); !w.goneAfter(500 * time.Millisecond) {
		t.Fatal("a node that does not answer is not gone")
	}
	w.setCarrier(false)
	w.goneAfter(time.Second)
	w.setCarrier(true)
	if w.goneAfter(100 * time.Millisecond) {
		t.Error("the node is gone before it had the time to answer")
	}
	if !w.goneAfter(500 * time.Millisecond) {
		t.Error("a node that still does not answer is not gone")
	}
}

// The node c answers on its second card, and has never answered on the first one, which its heartbeats take.
func TestNeverAnswered(t *testing.T) {
	t.Parallel()
	first, second := netip.MustParseAddr("192.0.2.13"), netip.MustParseAddr("198.51.100.13")
	for _, filtered := range []bool{false, true} {
		w := &watcher{liveness.New(liveness.Config{Clock: 1}), time.Unix(1_800_000_000, 0), map[netip.Addr]l2.MAC{gateway: {2, 1}, second: {2, 13}}}
		if !filtered {
			w.machines[peer] = l2.MAC{2, 12}
		}
		w.Tick(w.now)
		w.SetLinks([]liveness.Interface{{Name: "eth0", Up: true, Gateway: gateway}, {Name: "pub0", Up: true}})
		w.Watch(map[model.NodeName][]liveness.Path{
			"b": {{Probe: liveness.Probe{Interface: "eth0", Addr: peer}, Beats: true}},
			"c": {{Probe: liveness.Probe{Interface: "eth0", Addr: first}, Beats: true}, {Probe: liveness.Probe{Interface: "pub0", Addr: second}}},
		})
		w.goneAfter(time.Second)
		if gone := !w.Gone("c", []string{"eth0"}).IsZero(); gone == filtered {
			t.Errorf("no node answers on eth0: %v; c is gone there: %v", filtered, gone)
		}
	}
}

// Silent bystanders share two heartbeats in each interval. Any other node that is watched gets one.
func TestBystandersTakeTurns(t *testing.T) {
	t.Parallel()
	w, nodes := newWatcher(t), map[model.NodeName][]liveness.Path{}
	want := map[model.NodeName]int{"b": 3, "c": 1, "d": 1, "e": 1, "f": 1, "g": 1, "h": 1}
	for name := range want {
		nodes[name] = nil
	}
	w.Watch(nodes, "c", "d", "e", "f", "g", "h")
	w.Ready()
	got := map[model.NodeName]int{}
	for range 3 {
		w.now = w.now.Add(liveness.HeartbeatInterval)
		w.Tick(w.now)
		for _, b := range w.Ready().Send {
			got[b.Node]++
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("heartbeats in three intervals: %v, want %v", got, want)
	}
}
