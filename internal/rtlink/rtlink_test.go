// SPDX-License-Identifier: Apache-2.0

//go:build linux

package rtlink

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// Only SR-IOV hardware would show a difference in the reply, so this checks the request.
func TestNoVirtualFunctions(t *testing.T) {
	t.Parallel()
	request := newRequest(unix.NLM_F_DUMP, 0).Serialize()
	attributes, err := nl.ParseRouteAttrAsMap(request[unix.NLMSG_HDRLEN+unix.SizeofIfInfomsg:])
	if err != nil {
		t.Fatal(err)
	}
	if filter := binary.NativeEndian.Uint32(attributes[unix.IFLA_EXT_MASK].Value); filter&nl.RTEXT_FILTER_VF != 0 {
		t.Errorf("the filter %#x asks for virtual functions", filter)
	}
}

func TestSameAsLibrary(t *testing.T) {
	t.Parallel()
	const longName = "an-alternative-name-of-a-nic"
	ns := netns.Host(t)
	ns.IP(t, "link add br0 type bridge")
	ns.IP(t, "link add eth0 master br0 type veth peer name eth1")
	ns.IP(t, "link property add dev eth0 altname "+longName)
	want, err := ns.Handle.LinkList()
	if err != nil {
		t.Fatal(err)
	}
	check := func(call string, want, got any, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", call, err)
		}
		if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(netlink.LinkAttrs{}, "Statistics")); diff != "" {
			t.Errorf("%s (-want +got):\n%s", call, diff)
		}
	}
	all, err := List()
	check("List", want, all, err)
	for _, link := range want {
		got, err := ByIndex(link.Attrs().Index)
		check("ByIndex", link, got, err)
		for _, name := range slices.Concat([]string{link.Attrs().Name}, link.Attrs().AltNames) {
			got, err := ByName(name)
			check("ByName "+name, link, got, err)
		}
	}
	if _, err := ByName("missing"); !errors.Is(err, unix.ENODEV) {
		t.Errorf("a missing interface: got %v, want ENODEV", err)
	}
}
