// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"net/netip"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

func connections(server, client netip.Addr, n uint16) (out []model.Connection) {
	for i := range n {
		out = append(out, model.Connection{
			Client: netip.AddrPortFrom(client, 30000+2*i),
			Server: netip.AddrPortFrom(server, 80),
		})
	}
	return out
}

func TestCensus(t *testing.T) {
	t.Parallel()
	in := &ruleset.Inputs{ClusterPrefixes: []netip.Prefix{prefix("10.244.0.0/16")}}
	c := ruleset.NewCensus("n1", in, []ruleset.Role{
		{VIP: first, Owner: true},
		{VIP: second, PreviousOwners: []model.NodeName{"n2", "n1"}},
	})
	client := addr("198.51.100.7")
	for _, some := range [][]model.Connection{
		connections(first, client, 2),
		connections(second, client, 3),
		connections(second, pod, 5),
		connections(second.Next(), client, 7),
	} {
		for _, one := range some {
			c.Add(one)
		}
	}
	if c.HandedOff != 3 {
		t.Errorf("%d are handed off, want 3", c.HandedOff)
	}
	if c.IsHandedOff(connections(first, client, 1)[0]) || !c.IsHandedOff(connections(second, client, 1)[0]) {
		t.Error("the kernel must forget the ended connections of the second VIP, and only these")
	}
	if ruleset.NewCensus("n1", &ruleset.Inputs{}, []ruleset.Role{{VIP: first, Owner: true}}).Needed() {
		t.Error("a mere owner lists its connections")
	}
}
