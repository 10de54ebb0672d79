// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
)

func TestNextHopIsKept(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ addresses, node, want string }{
		{"fd00::f/128 fe80::1/64 192.0.2.1/24 fd00::1/64 fd00::2/64", "", "fd00::1"},
		{"fd00::1/64 fd00::2/128", "fd00::2", "fd00::2"},
		{"fd00::1/64", "fd01::1", "fd00::1"},
		{"fd00::f/128", "fd01::1", "invalid IP"}, // that of the Node is better
		{"fd00::f/128", "", "fd00::f"},
	} {
		var addresses []netip.Prefix
		for text := range strings.FieldsSeq(c.addresses) {
			addresses = append(addresses, netip.MustParsePrefix(text))
		}
		if node, _ := netip.ParseAddr(c.node); NextHop(addresses, model.IPv6, node).String() != c.want {
			t.Errorf("%+v: %v", c, NextHop(addresses, model.IPv6, node))
		}
	}
}

func TestPersistentCauses(t *testing.T) {
	t.Parallel()
	persistent := map[uint8]bool{subMaxPrefixes: true, subShutdown: true, subReset: false, subRejected: false}
	for subcode, want := range persistent {
		if end := endOf(Notification{Code: codeCease, Subcode: subcode}, 1); end.Persistent != want {
			t.Errorf("%+v", end)
		}
	}
}

func TestCollisionIsExplained(t *testing.T) {
	t.Parallel()
	text := explain(Notification{Code: 6, Subcode: 7}, 1)
	for _, want := range []string{"earlier session", "BFD", "holdTime"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q does not mention %q", text, want)
		}
	}
}

func TestNameHasNoBrackets(t *testing.T) {
	t.Parallel()
	if name := (Endpoint{Address: netip.MustParseAddr("fd00::1"), Port: 179}).Name(); name != "fd00::1:179" {
		t.Error(name)
	}
}

func TestDerivedRouterIDIsUnicast(t *testing.T) {
	t.Parallel()
	for i := range 2000 {
		p := Planner{node: &model.Node{Name: model.NodeName("node" + strconv.Itoa(i))}}
		id := p.routerID()
		if first := id.As4()[0]; first == 0 || first >= 224 || id.IsLoopback() {
			t.Fatalf("%s has the router ID %s", p.node.Name, id)
		}
	}
}
