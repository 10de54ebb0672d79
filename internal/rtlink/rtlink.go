// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package rtlink reads network interfaces from the kernel, without their SR-IOV virtual functions and statistics.
//
// LinkList, LinkByIndex and LinkByName of the netlink library always ask for the virtual functions. A NIC's driver
// needs a millisecond or two for each, during which the kernel holds the lock that every network change needs (RTNL).
package rtlink

import (
	"fmt"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// skipStatistics is RTEXT_FILTER_SKIP_STATS. Without any filter, the kernel would not size its replies for the largest
// interface.
const skipStatistics = 1 << 3

// List returns all interfaces. The error is netlink.ErrDumpInterrupted if they changed meanwhile.
func List() ([]netlink.Link, error) { return execute(newRequest(unix.NLM_F_DUMP, 0)) }

// ByIndex returns the interface with an index.
func ByIndex(index int) (netlink.Link, error) { return getOne(newRequest(unix.NLM_F_ACK, index)) }

// ByName returns the interface with a name, or with that alternative name.
func ByName(name string) (netlink.Link, error) {
	attribute := unix.IFLA_IFNAME
	if len(name) >= unix.IFNAMSIZ {
		attribute = unix.IFLA_ALT_IFNAME
	}
	request := newRequest(unix.NLM_F_ACK, 0)
	request.AddData(nl.NewRtAttr(attribute, nl.ZeroTerminated(name)))
	return getOne(request)
}

func newRequest(flags, index int) *nl.NetlinkRequest {
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	request := nl.NewNetlinkRequest(unix.RTM_GETLINK, flags)
	request.AddData(header)
	request.AddData(nl.NewRtAttr(unix.IFLA_EXT_MASK, nl.Uint32Attr(skipStatistics)))
	return request
}

func getOne(request *nl.NetlinkRequest) (netlink.Link, error) {
	links, err := execute(request)
	if err != nil {
		return nil, err
	}
	if len(links) != 1 {
		return nil, fmt.Errorf("the kernel returned %d interfaces instead of one", len(links))
	}
	return links[0], nil
}

func execute(request *nl.NetlinkRequest) ([]netlink.Link, error) {
	messages, err := request.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	if err != nil {
		return nil, err
	}
	links := make([]netlink.Link, len(messages))
	for i, message := range messages {
		if links[i], err = netlink.LinkDeserialize(nil, message); err != nil {
			return nil, err
		}
	}
	return links, nil
}
