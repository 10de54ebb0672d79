// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

func adjacency(local, router string) bgp.Adjacency {
	return bgp.Adjacency{Local: netip.MustParseAddr(local), Router: netip.MustParseAddrPort(router)}
}

// socket returns the socket of a privileged daemon that has a session.
func socket(local, remote string) bgp.Socket {
	s := attempt(local, remote)
	s.Connected = true
	s.Sent = 48
	s.Received = 48
	s.Privileged = true
	return s
}

// attempt returns a socket of another program that has not connected.
func attempt(local, remote string) bgp.Socket {
	return bgp.Socket{Local: netip.MustParseAddrPort(local), Remote: netip.MustParseAddrPort(remote)}
}

func TestUsedBy(t *testing.T) {
	t.Parallel()
	tor := adjacency("192.0.2.11", "192.0.2.1:179")
	red := tor
	red.Scope = "red"
	routeServer := adjacency("192.0.2.11", "192.0.2.1:1790")
	onNode := adjacency("127.0.0.1", "127.0.0.1:1790")
	outgoing := socket("192.0.2.11:40000", "192.0.2.1:179")
	inRed := outgoing
	inRed.Scope = "red"
	turnedAway := socket("192.0.2.11:179", "192.0.2.1:40000")
	turnedAway.Sent = 21 // a NOTIFICATION
	fastOpen := outgoing
	fastOpen.Connected = false
	for _, tt := range []struct {
		name      string
		adjacency bgp.Adjacency
		socket    bgp.Socket
		want      bool
	}{
		{"the node has connected", tor, outgoing, true},
		{"the router has connected", tor, socket("192.0.2.11:179", "192.0.2.1:40000"), true},
		{"both use another port", routeServer, socket("192.0.2.11:1790", "192.0.2.1:40000"), true},
		{"the same VRF", red, inRed, true},
		{"a router on the node", onNode, socket("127.0.0.1:40000", "127.0.0.1:1790"), true},
		{"that router's own end", onNode, socket("127.0.0.1:1790", "127.0.0.1:40000"), false},
		{"another router", tor, socket("192.0.2.11:40000", "192.0.2.2:179"), false},
		{"another daemon at the router's IP", routeServer, outgoing, false},
		{"another source", tor, socket("192.0.2.12:40000", "192.0.2.1:179"), false},
		{"a socket in a VRF", tor, inRed, false},
		{"a socket outside the VRF", red, outgoing, false},
		{"SSH from the router", tor, socket("192.0.2.11:22", "192.0.2.1:40000"), false},
		{"a daemon turns the router away", tor, turnedAway, false},
		{"data in a SYN that the router ignores", tor, fastOpen, false},
	} {
		if got := tt.adjacency.UsedBy(tt.socket); got != tt.want {
			t.Errorf("%s: %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestConflicts(t *testing.T) {
	t.Parallel()
	tor := adjacency("192.0.2.11", "192.0.2.1:179")
	other := []bgp.Socket{socket("192.0.2.11:40000", "192.0.2.1:179")}
	herald := []bgp.Socket{other[0]}
	herald[0].Herald = true
	unprivileged := []bgp.Socket{other[0]}
	unprivileged[0].Privileged = false
	unanswered := []bgp.Socket{other[0]}
	unanswered[0].Received = 0
	failed := []bgp.Socket{attempt("192.0.2.11:40000", "192.0.2.1:179")}
	portCleared := []bgp.Socket{attempt("192.0.2.11:40000", "192.0.2.1:0")}
	unrelated := []bgp.Socket{
		attempt("192.0.2.11:40000", "192.0.2.1:22"), attempt("192.0.2.13:40000", "192.0.2.1:179"), herald[0],
	}
	const free, suspected = bgp.Outcome(255), bgp.Outcome(254)
	type step struct {
		second int
		open   []bgp.Socket // for Check
		closed []bgp.Socket // if there is one, SocketClosed is called instead
		opened []bgp.Socket // if there is one, OpenSent is called instead
		want   bgp.Outcome
	}
	for _, tt := range []struct {
		name     string
		holdDown time.Duration
		steps    []step
	}{
		{"the CNI is first, and goes", time.Minute, []step{
			{second: 0, open: other, want: bgp.HeldDown},
			{second: 100, open: other, want: bgp.HeldDown},
			{second: 159, want: bgp.HeldDown},
			{second: 160, want: free},
		}},
		{"the hold-down counts from the end of its connection", time.Minute, []step{
			{second: 0, open: other, want: bgp.HeldDown},
			{second: 50, closed: other, want: free},
			{second: 109, want: bgp.HeldDown},
			{second: 110, want: free},
		}},
		{"the CNI comes later", time.Minute, []step{
			{second: 0, want: free},
			{second: 5, closed: other, want: suspected},
			{second: 6, want: free},
			{second: 10, opened: other, want: bgp.HeldDown},
			{second: 11, want: bgp.HeldDown},
		}},
		{"an unprivileged user speaks BGP", time.Minute, []step{
			{second: 0, opened: unprivileged, want: free},
			{second: 1, open: unprivileged, want: bgp.InUse},
			{second: 2, closed: unprivileged, want: suspected},
			{second: 2, want: free},
		}},
		{"root sends something that the router does not answer", time.Minute, []step{
			{second: 0, open: unanswered, want: bgp.InUse},
			{second: 1, want: free},
		}},
		{"the router is down for longer than the hold-down", time.Minute, []step{
			{second: 0, opened: other, want: bgp.HeldDown},
			{second: 50, closed: failed, want: free}, // Herald has no session to give up
			{second: 100, open: failed, want: bgp.HeldDown},
			{second: 150, closed: portCleared, want: free},
			{second: 209, open: unrelated, want: bgp.HeldDown},
			{second: 210, want: free},
		}},
		{"a failed attempt starts no hold-down", time.Minute, []step{
			{second: 0, closed: failed, want: free},
			{second: 1, open: failed, want: free},
			{second: 2, opened: other, want: bgp.HeldDown},
			{second: 62, closed: failed, want: free},
			{second: 63, want: free},
		}},
		{"another process of Herald", time.Minute, []step{
			{second: 0, open: herald, want: bgp.InUse},
			{second: 1, opened: herald, want: free},
			{second: 1, closed: herald, want: free},
			{second: 1, want: free},
		}},
		{"Herald replaces the other program", 0, []step{
			{second: 0, open: other, want: bgp.InUse},
			{second: 0, want: free},
			{second: 1, closed: other, want: free},
			{second: 2, opened: other, want: free},
		}},
	} {
		c := bgp.Conflicts{HoldDown: tt.holdDown}
		for i, s := range tt.steps {
			now := time.Unix(int64(s.second), 0)
			var conflict *bgp.Conflict
			got := free
			switch {
			case len(s.opened) > 0:
				conflict = c.OpenSent(tor, s.opened[0], now)
			case len(s.closed) == 0:
				conflict = c.Check(tor, s.open, now)
			case c.SocketClosed(tor, s.closed[0], now):
				got = suspected
			}
			if conflict != nil {
				got = conflict.Outcome
			}
			if got != s.want {
				t.Errorf("%s, step %d: outcome %d, want %d", tt.name, i, got, s.want)
			}
			if conflict := c.Check(adjacency("192.0.2.12", "192.0.2.1:179"), s.open, now); conflict != nil {
				t.Errorf("%s, step %d: from another source: %v", tt.name, i, conflict)
			}
		}
	}
}
