// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"encoding/hex"
	"log/slog"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// TestSecretKey is checked with: printf herald | sha256sum | cut -c1-32.
func TestSecretKey(t *testing.T) {
	t.Parallel()
	const want = "1c85bf7d3c260817db543a95c0e52d02"
	if got := hex.EncodeToString(secretKey([]byte("herald"))); got != want {
		t.Errorf("secretKey = %s, want %s", got, want)
	}
}

// TestPatience checks that memberlist waits for a suspect at least as much longer as core/members does.
func TestPatience(t *testing.T) {
	t.Parallel()
	for patience, want := range map[time.Duration]time.Duration{0: 1500 * time.Millisecond, 2750 * time.Millisecond: 4500 * time.Millisecond} {
		d, err := New(Config{NodeName: "a", Secret: []byte("s"), Patience: patience, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		c := d.config(&transport{})
		if got := time.Duration(c.SuspicionMult) * c.ProbeInterval; got != want {
			t.Errorf("with a patience of %v, a suspect has %v, want %v", patience, got, want)
		}
	}
}

// TestBacklog drops messages, but no members, when nobody listens.
func TestBacklog(t *testing.T) {
	t.Parallel()
	d, err := New(Config{NodeName: "a", Secret: []byte("s"), Table: func() []byte { return nil }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 * backlog {
		d.tell(Event{Kind: Message})
	}
	d.tell(Event{Kind: Up, Node: "n"})
	var last Event
	for len(d.events) > 0 {
		last = <-d.events
	}
	if last.Kind != Up || last.Node != "n" {
		t.Errorf("last event: %+v, want the member", last)
	}
}

// TestManyMessages: messages that cannot go out do not pile up. Heartbeats repair what is dropped.
func TestManyMessages(t *testing.T) { //nolint:paralleltest // it counts all goroutines
	d, err := New(Config{NodeName: "a", Secret: []byte("s"), Table: func() []byte { return nil }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	d.list.Store(&memberlist.Memberlist{})
	d.mu.Lock() // no message gets any further
	for range 2 * backlog {
		d.Send("", nil)
	}
	if n := runtime.NumGoroutine(); n > backlog+1000 {
		t.Errorf("%d goroutines wait, want about %d at most", n, backlog)
	}
	d.mu.Unlock()
	d.work.Wait()
}

// TestLocalState: members exchange their tables when they meet, and not each time that they compare their lists of members.
func TestLocalState(t *testing.T) {
	t.Parallel()
	d, err := New(Config{NodeName: "a", Secret: []byte("s"), Table: func() []byte { return []byte("table") }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if got := string(delegate{d}.LocalState(true)); got != "table" {
		t.Errorf("a member that joins gets %q, want the table", got)
	}
	if got := string(delegate{d}.LocalState(false)); got != "" {
		t.Errorf("another member gets %q, want nothing", got)
	}
}

// TestProbe: a silent speaker is waited for less if nobody listens at its node any more. The clock is that of synctest,
// so the machine's timers are never late.
func TestProbe(t *testing.T) {
	t.Parallel()
	for _, listens := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			if refused := probed(t, listens); refused == listens {
				t.Errorf("b listens: %v; it is waited for less: %v", listens, refused)
			}
		})
	}
}

// probed probes a node until it is suspected, and reports whether its timeout became shorter.
func probed(t *testing.T, listens bool) (refused bool) {
	t.Helper()
	d, err := New(Config{NodeName: "a", Secret: []byte("s"), Table: func() []byte { return nil }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	b, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if !listens {
		_ = b.Close()
	}
	d.machine.Tick(time.Now())
	d.machine.Join("b")
	for silent := false; !silent; time.Sleep(20 * time.Millisecond) {
		d.probe("b", b.LocalAddr().(*net.UDPAddr).AddrPort())
		d.machine.Tick(time.Now())
		n := d.machine.State().Nodes[0]
		refused = refused || n.Timeout < 200*time.Millisecond
		silent = !n.Suspected.IsZero()
	}
	return refused
}
