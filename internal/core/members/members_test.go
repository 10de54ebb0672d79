// SPDX-License-Identifier: Apache-2.0

package members_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
)

// The gateway is the only witness of two nodes, and it was replaced. Package sim tests the other rules.
func TestGatewayWithAnotherMAC(t *testing.T) {
	t.Parallel()
	gateway, peer := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.12")
	machines := map[netip.Addr]l2.MAC{gateway: {2, 1}, peer: {2, 12}}
	m, now := members.New(members.Config{Clock: 1}), time.Unix(1_800_000_000, 0)
	m.Tick(now)
	m.SetLinks([]members.Link{{Name: "eth0", Up: true, Gateway: gateway}})
	m.Watch(map[lb.NodeName][]members.Way{"b": {{Question: members.Question{Link: "eth0", Addr: peer}}}})
	goneAfter := func(d time.Duration) bool {
		for end := now.Add(d); now.Before(end); now = now.Add(time.Millisecond) {
			m.Tick(now)
			asked := m.Ready().Ask
			m.Tick(now.Add(time.Microsecond))
			for _, q := range asked {
				if mac, there := machines[q.Addr]; there && (q.MAC == l2.MAC{} || q.MAC == mac) {
					m.Answered(members.Question{Link: q.Link, Addr: q.Addr, MAC: mac})
				}
			}
		}
		return !m.Gone("b", []string{"eth0"}).IsZero()
	}
	if goneAfter(time.Second) {
		t.Fatal("a node that answers is gone")
	}
	machines = map[netip.Addr]l2.MAC{gateway: {2, 99}}
	if !goneAfter(500 * time.Millisecond) {
		t.Errorf("a node that does not answer is not gone: %+v", m.State())
	}
}
