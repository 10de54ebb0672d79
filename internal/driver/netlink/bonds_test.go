// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	rtnl "github.com/vishvananda/netlink"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/l2"
)

// The links are made up, because not every kernel has bonds. make test-kernels reads real ones.
func TestBondsByIndex(t *testing.T) {
	t.Parallel()
	attrs := func(index, parent, master int) rtnl.LinkAttrs {
		return rtnl.LinkAttrs{Index: index, ParentIndex: parent, MasterIndex: master, NetNsID: -1}
	}
	kernelBond := rtnl.NewLinkBond(rtnl.LinkAttrs{Name: "bond0", Index: 3})
	kernelBond.Mode = rtnl.BOND_MODE_802_3AD
	kernelBond.Miimon = 100
	kernelBond.DownDelay = 200
	kernelBond.LacpRate = rtnl.BOND_LACP_RATE_FAST
	links := []rtnl.Link{
		&rtnl.Device{LinkAttrs: attrs(1, 0, 3)},
		&rtnl.Device{LinkAttrs: attrs(2, 0, 3)},
		kernelBond,
		&rtnl.Vlan{LinkAttrs: attrs(4, 3, 5)},
		&rtnl.Bridge{LinkAttrs: attrs(5, 0, 0)},
		&rtnl.Macvlan{LinkAttrs: attrs(6, 5, 7)},
		// The others have no bond below them.
		&rtnl.Vrf{LinkAttrs: attrs(7, 0, 0)},
		&rtnl.Veth{LinkAttrs: attrs(8, 3, 5)},
		&rtnl.Vlan{LinkAttrs: rtnl.LinkAttrs{Index: 9, ParentIndex: 3, NetNsID: 0}},
		&rtnl.Device{LinkAttrs: attrs(10, 0, 0)},
	}
	b := bond.Bond{
		Name:      "bond0",
		Mode:      bond.LACP,
		Members:   2,
		MIIMon:    100 * time.Millisecond,
		DownDelay: 200 * time.Millisecond,
		FastLACP:  true,
	}
	if diff := cmp.Diff(map[int]bond.Bond{3: b, 4: b, 5: b, 6: b}, bondsByIndex(links)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestMemberMACs(t *testing.T) {
	t.Parallel()
	attrs := func(index, master int, mac byte) rtnl.LinkAttrs {
		return rtnl.LinkAttrs{Index: index, MasterIndex: master, HardwareAddr: []byte{2, 0, 0, 0, 0, mac}}
	}
	kernelBond := rtnl.NewLinkBond(attrs(1, 0, 1))
	kernelBond.Name = "bond0"
	kernelBond.Mode = rtnl.BOND_MODE_BALANCE_ALB
	links := []rtnl.Link{
		kernelBond,
		&rtnl.Device{LinkAttrs: attrs(2, 1, 1)},
		&rtnl.Device{LinkAttrs: attrs(3, 1, 2)},
		&rtnl.Device{LinkAttrs: attrs(4, 0, 3)},
	}
	var got []l2.MAC
	for _, iface := range toInterfaces(links, nil) {
		got = append(got, iface.MemberMACs...)
	}
	if diff := cmp.Diff([]l2.MAC{{2, 0, 0, 0, 0, 2}}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
