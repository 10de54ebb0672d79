// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

func connections(server, client netip.Addr, n uint16) (out []connreset.Connection) {
	for i := range n {
		out = append(out, connreset.Connection{Client: netip.AddrPortFrom(client, 30000+2*i), Server: netip.AddrPortFrom(server, 80)})
	}
	return out
}

// pair is an owner and its heir.
type pair struct {
	*testing.T
	owner, heir ruleset.Waker
	now         time.Time
}

// run returns the connections that the heir wakes first.
func (p *pair) run(d time.Duration) (first []connreset.Connection) {
	for end := p.now.Add(d); p.now.Before(end); p.now = p.now.Add(ruleset.WakeInterval) {
		send, _ := p.owner.Step(p.now)
		for _, d := range send {
			if p.heir.Hear(p.now, d.Data); d.To != "heir" || len(d.Data) > 1300 || len(send) > 10 {
				p.Fatalf("%d datagrams, one to %s with %d bytes", len(send), d.To, len(d.Data))
			}
		}
		if _, woken := p.heir.Step(p.now); first == nil {
			first = woken
		}
	}
	return first
}

func TestWaker(t *testing.T) {
	t.Parallel()
	for _, server := range list(first, addr("2001:db8::80")) {
		p, asked := &pair{T: t, owner: ruleset.Waker{Self: "owner"}, now: time.Unix(1, 0)}, map[netip.Addr]bool{server: true}
		all := connections(server, server.Next(), ruleset.MaxWoken)
		p.owner.SetParts([]ruleset.Role{{VIP: server, Backups: []model.NodeName{"heir"}}}, asked)
		p.owner.SetOwn(all)
		if woken := p.run(4 * time.Second); woken != nil || p.heir.Standby() != len(all) {
			t.Fatalf("the heir knows %d connections, and has woken %d", p.heir.Standby(), len(woken))
		}
		p.owner.SetOwn(all[:100])
		p.heir.SetParts([]ruleset.Role{{VIP: server, Interfaces: []int{1}, PreviousOwners: []model.NodeName{"owner"}}}, asked)
		if woken := p.run(time.Minute); woken != nil {
			t.Fatalf("%d connections are woken although they are relayed", len(woken))
		}
		p.heir.SetParts([]ruleset.Role{{VIP: server, Interfaces: []int{1}}}, asked)
		if diff := cmp.Diff(all[:100], p.run(connreset.Last), equal); diff != "" {
			t.Errorf("woken (-want +got):\n%s", diff)
		}
		if woken := p.run(10 * time.Minute); woken != nil || !p.heir.Idle() || !p.owner.Idle() {
			t.Errorf("it goes on for ever: %d connections", len(woken))
		}
	}
}

func TestHearsOnlyWholeConnections(t *testing.T) {
	t.Parallel()
	owner := ruleset.Waker{Self: "owner"}
	owner.SetParts([]ruleset.Role{{VIP: first, Backups: []model.NodeName{"heir"}}}, map[netip.Addr]bool{first: true})
	owner.SetOwn(connections(first, pod, 1))
	send, _ := owner.Step(time.Time{})
	for n := range send[0].Data {
		var heir ruleset.Waker
		if heir.Hear(time.Time{}, send[0].Data[:n]); heir.Standby() != 0 {
			t.Errorf("%d bytes have a connection", n)
		}
	}
}

func TestCensus(t *testing.T) {
	t.Parallel()
	asked := &ruleset.Inputs{ResetConnections: map[netip.Addr]bool{first: true, second: true}, Inside: []netip.Prefix{prefix("10.244.0.0/16")}}
	c := ruleset.NewCensus("n1", asked, []ruleset.Role{{VIP: first, Owner: true}, {VIP: second, PreviousOwners: []model.NodeName{"n2", "n1"}}})
	client := addr("198.51.100.7")
	for _, some := range [][]connreset.Connection{
		connections(first, client, 10_000), connections(second, client, 3), connections(second, pod, 5), connections(second.Next(), client, 7),
	} {
		for _, one := range some {
			c.Add(one)
		}
	}
	if c.Left != 3 || len(c.Woken) != ruleset.MaxWoken/2+3 || !c.Owner {
		t.Errorf("%d are left, and %d would be woken; owner: %v", c.Left, len(c.Woken), c.Owner)
	}
	if c.HasLeft(connections(first, client, 1)[0]) || !c.HasLeft(connections(second, client, 1)[0]) {
		t.Error("the kernel must forget the ended connections of the second address, and only these")
	}
	if ruleset.NewCensus("n1", &ruleset.Inputs{}, []ruleset.Role{{VIP: first, Owner: true}}).Needed() {
		t.Error("a mere owner lists its connections")
	}
}
