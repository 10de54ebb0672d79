// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"testing"
	"testing/synctest"
	"time"
)

// BGP outlives the Node object, but not the speaker's Pod. The L2 VIP moves to a node that all speakers know.
func TestDeletedNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1", "n2", "n3")
		defer w.stopAll()
		w.advertise(true, true)
		w.startAll()
		node := w.answering()[0]
		remove := func(id string) {
			w.api.mu.Lock()
			w.api.drop(id)
			w.api.mu.Unlock()
			time.Sleep(30 * time.Second)
		}

		remove("nodes//" + string(node))
		if got := w.alive[node].routers.State().Sessions; len(got) != 1 || got[0].Prefixes != 1 {
			t.Errorf("without the Node: sessions %+v, want one with a route", got)
		}
		if got := w.answering(); len(got) != 1 || got[0] == node {
			t.Errorf("without the Node %s: %v answer ARP, want one other node", node, got)
		}

		remove("pods/" + worldNamespace + "/speaker-" + string(node))
		if got := w.alive[node].routers.State().Sessions; len(got) != 0 {
			t.Errorf("without the Pod: sessions %+v, want none", got)
		}
	})
}
