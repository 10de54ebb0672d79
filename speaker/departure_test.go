// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

const scaleDownTaint = "ToBeDeletedByClusterAutoscaler"

func tainted(key string) corev1.NodeSpec {
	return corev1.NodeSpec{Taints: []corev1.Taint{{Key: key, Effect: corev1.TaintEffectNoSchedule}}}
}

// setNodeSpec replaces the spec of some Nodes at once, and gives the speakers time to act.
func (w *world) setNodeSpec(spec corev1.NodeSpec, nodes ...model.NodeName) {
	for _, name := range nodes {
		w.api.edit("nodes//"+string(name), func(node fakeObject) { node["spec"] = toMap(spec) })
	}
	time.Sleep(5 * time.Second)
}

// A VIP leaves a leaving node if another node can take it, and only then.
func TestLeavingOwner(t *testing.T) {
	t.Parallel()
	leaving := tainted(scaleDownTaint)
	for _, tt := range []struct {
		name     string
		event    func(w *world, owner, other model.NodeName)
		wantMove bool
	}{
		{"the owner leaves", func(w *world, owner, _ model.NodeName) { w.setNodeSpec(leaving, owner) }, true},
		{"the signal ends", func(w *world, owner, _ model.NodeName) {
			w.setNodeSpec(leaving, owner)
			w.setNodeSpec(corev1.NodeSpec{}, owner)
		}, true},
		{"the signal ends, and the other node leaves", func(w *world, owner, other model.NodeName) {
			w.setNodeSpec(leaving, owner)
			w.setNodeSpec(corev1.NodeSpec{}, owner)
			w.setNodeSpec(leaving, other)
		}, false},
		{"the other node leaves", func(w *world, _, other model.NodeName) { w.setNodeSpec(leaving, other) }, false},
		{"all nodes leave", func(w *world, owner, other model.NodeName) { w.setNodeSpec(leaving, other, owner) }, false},
		{"the other node is dead", func(w *world, owner, other model.NodeName) {
			w.kill(other)
			w.setNodeSpec(leaving, owner)
		}, false},
		{"the other node has no link", func(w *world, owner, other model.NodeName) {
			w.setLink(other, false)
			w.setNodeSpec(leaving, owner)
		}, false},
		{"the last staying node dies without the API server", func(w *world, owner, other model.NodeName) {
			w.setNodeSpec(leaving, owner)
			w.api.down.Store(true)
			w.kill(other)
			time.Sleep(10 * time.Second)
		}, false},
		{"a cordon", func(w *world, owner, _ model.NodeName) {
			w.setNodeSpec(corev1.NodeSpec{Unschedulable: true}, owner)
		}, false},
		{"another taint", func(w *world, owner, _ model.NodeName) { w.setNodeSpec(tainted("gpu"), owner) }, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, "n1", "n2")
				defer w.stopAll()
				w.advertise(true, false)
				w.startAll()
				owner := w.answering()[0]
				other := w.names[1-slices.Index(w.names, owner)]
				tt.event(w, owner, other)
				want := []model.NodeName{owner}
				if tt.wantMove {
					want = []model.NodeName{other}
				}
				if got := w.answering(); !slices.Equal(got, want) {
					t.Errorf("%v answer, want %v", got, want)
				}
			})
		})
	}
}

// A speaker that restarts without the API server still knows which nodes are leaving.
func TestDepartureIsSaved(t *testing.T) {
	t.Parallel()
	input := func(departure model.Departure) *planInput {
		return &planInput{Node: "n1", Snapshot: &model.Snapshot{Nodes: []model.Node{{Name: "n1", Departure: departure}}}}
	}
	file, err := encodeInput(*input(""))
	if err != nil {
		t.Fatal(err)
	}
	change, err := new(changeEncoder).encode(input(model.DepartureDrained), input(""))
	if err != nil {
		t.Fatal(err)
	}
	saved, err := decodeInput(bytes.NewReader(slices.Concat(file, change)), "n1", currentBoot())
	if err != nil {
		t.Fatal(err)
	}
	if got := saved.Snapshot.DepartureOf("n1"); got != model.DepartureDrained {
		t.Errorf("got %q, want %q", got, model.DepartureDrained)
	}
}
