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
	dialing := []bgp.Socket{attempt("192.0.2.11:40000", "192.0.2.1:179")}
	unrelated := []bgp.Socket{
		attempt("192.0.2.11:40000", "192.0.2.1:22"), attempt("192.0.2.13:40000", "192.0.2.1:179"), herald[0],
	}
	const free = bgp.Outcome(255)
	type step struct {
		second int
		open   []bgp.Socket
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
		{"an unprivileged user speaks BGP", time.Minute, []step{
			{second: 0, open: unprivileged, want: bgp.InUse},
			{second: 1, want: free},
		}},
		{"root sends something that the router does not answer", time.Minute, []step{
			{second: 0, open: unanswered, want: bgp.InUse},
			{second: 1, want: free},
		}},
		{"the router is down for longer than the hold-down", time.Minute, []step{
			{second: 0, open: other, want: bgp.HeldDown},
			{second: 50, open: dialing, want: bgp.HeldDown},
			{second: 100, open: dialing, want: bgp.HeldDown},
			{second: 159, open: unrelated, want: bgp.HeldDown},
			{second: 160, want: free},
		}},
		{"an unanswered SYN starts no hold-down", time.Minute, []step{
			{second: 0, open: dialing, want: free},
			{second: 1, open: other, want: bgp.HeldDown},
			{second: 61, open: dialing, want: free},
		}},
		{"another process of Herald", time.Minute, []step{
			{second: 0, open: herald, want: bgp.InUse},
			{second: 1, want: free},
		}},
		{"Herald replaces the other program", 0, []step{
			{second: 0, open: other, want: bgp.InUse},
			{second: 0, want: free},
		}},
	} {
		c := bgp.Conflicts{HoldDown: tt.holdDown}
		for i, s := range tt.steps {
			now := time.Unix(int64(s.second), 0)
			got := free
			if conflict := c.Check(tor, s.open, now); conflict != nil {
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
