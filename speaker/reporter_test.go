// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"testing"
	"testing/synctest"
)

// TestReports: whatever happens, the objects of each living speaker soon say what it does,
// and then nobody writes. What the dead have left is the controller's to judge and remove.
func TestReports(t *testing.T) {
	t.Parallel()
	for _, foreign := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "n1", "n2", "n3")
			defer w.stopAll()
			w.api.foreign = foreign
			w.advertise(true, true)
			w.startAll()

			owner := w.answering()[0]
			w.setLink(owner, false)
			w.settle("the owner has no interface")
			w.setLink(owner, true)
			w.setSession("n1", false)
			w.settle("its interface is back, and n1 has lost its session")

			dead := w.answering()[0]
			w.kill(dead)
			w.settle("the owner is dead")
			w.start(dead)
			w.settle("it is back")

			w.setEndpoints()
			w.settle("no endpoints")
			w.setEndpoints("n2")
			w.advertise(false, true)
			w.settle("only BGP")
			w.advertise(false, false)
			w.settle("no advertisement")
		})
	}
}
