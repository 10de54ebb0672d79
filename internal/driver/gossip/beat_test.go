// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/driver/gossip"
)

// TestMemberlistErrs: memberlist takes a member for dead that sends heartbeats.
func TestMemberlistErrs(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	c := runProcess(t, "c", a, b)
	time.Sleep(200 * time.Millisecond) // heartbeats come
	a.Lose("c")
	time.Sleep(500 * time.Millisecond)
	if a.has(downC(false))() {
		t.Fatal("a node that sends heartbeats counts as dead")
	}
	c.signal(t, syscall.SIGKILL)
	a.until(t, "c dead", a.has(downC(false)))
}

// TestDiffer: members learn who has another table than they have.
func TestDiffer(t *testing.T) {
	t.Parallel()
	a, b, c := trio(t)
	c.SetTable(7, []byte("new"), true)
	differ := func(e gossip.Event) bool {
		return e.Kind == gossip.Differ && e.Node == "c" && e.Digest == 7 && string(e.Data) == "new"
	}
	a.until(t, "the digest of c", a.has(differ))
	b.until(t, "the digest of c", b.has(differ))
}

// TestForgedHeartbeats: who does not have the secret cannot make himself heard.
func TestForgedHeartbeats(t *testing.T) {
	t.Parallel()
	a, x := run(t, "a"), run(t, "c", func(c *gossip.Config) { c.Secret = []byte("guessed") })
	a.Find("c", x.Addr())
	x.Find("a", a.Addr())
	a.until(t, "c, as memberlist says", a.has(up("c")))
	a.until(t, "c dead", a.has(downC(false)))
	if s := a.State(); !s.Heard.IsZero() {
		t.Errorf("somebody was heard: %+v", s)
	}
}

// TestCutOff: who hears nobody any more says so. A dead node that is not wanted any more is forgotten.
func TestCutOff(t *testing.T) {
	t.Parallel()
	a := run(t, "a")
	b := runProcess(t, "b", a)
	c := runProcess(t, "c", a)
	a.until(t, "heartbeats", func() bool { return !a.State().Heard.IsZero() })
	b.signal(t, syscall.SIGKILL)
	c.signal(t, syscall.SIGKILL)
	a.until(t, "being cut off", func() bool { return a.State().CutOff })
	a.until(t, "the end of both", a.sees())
	again := run(t, "c", func(cfg *gossip.Config) { cfg.BindPort = c.addr.Port() })
	a.want(again)
	a.until(t, "c again", func() bool { s := a.State(); return !s.CutOff && len(s.Nodes) == 1 && s.Nodes[0].Up })
}
