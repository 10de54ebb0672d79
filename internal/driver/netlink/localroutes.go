// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	rtnl "github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/rtlink"
)

const (
	// localRouteMetric distinguishes Herald's local routes from those of the kernel and other programs.
	localRouteMetric = 0x4852
	// loopbackIndex is the ifindex of "lo" in every network namespace.
	loopbackIndex = 1
	// expiryDevice is the device that makes Herald's IPv4 routes expire. IPv4 routes have no lifetime, but addresses
	// do, and the kernel deletes a device's routes along with its last address. The device stays down. It is a bridge
	// without ports, because more kernels support bridges than dummy devices.
	expiryDevice = "herald0"
)

// expiryAddress returns the only address of expiryDevice. It is a loopback address, so that no program mistakes it for
// the node's IP.
func expiryAddress() *net.IPNet { return rtnl.NewIPNet(net.IPv4(127, 72, 82, 1)) }

// LocalRoute makes the kernel treat an IP as its own, although no interface has it.
type LocalRoute struct {
	IP netip.Addr
	// Source is the source IP of the node's own connections to IP. It must be on an interface. With IP itself as their
	// source, those connections could not even be reset after the route is gone.
	Source netip.Addr
}

// SetLocalRoutes makes the desired routes Herald's only local ones. They expire after the lifetime, unless it is called
// again. It maintains what these commands would create:
//
//	ip link add herald0 type bridge
//	ip address add 127.72.82.1/32 dev herald0 valid_lft LIFETIME preferred_lft LIFETIME
//	ip route add local IP dev herald0 src SOURCE metric 18514 proto kernel
//	ip -6 route add local IP dev lo src SOURCE metric 18514 proto kernel expires LIFETIME
//
// The kernel answers ARP for such an IP, but not NDP. It needs CAP_NET_ADMIN. It continues after a failure, and returns
// all errors joined.
func SetLocalRoutes(desired []LocalRoute, lifetime time.Duration) error {
	existing, err := ownLocalRoutes()
	errs := []error{err}
	for i := range existing {
		if slices.Contains(desired, toLocalRoute(&existing[i])) {
			continue
		}
		if err := rtnl.RouteDel(&existing[i]); err != nil {
			errs = append(errs, fmt.Errorf("delete the local route for %s: %w", existing[i].Dst, err))
		}
	}
	for _, r := range desired {
		if err := replaceLocalRoute(r, int(lifetime/time.Second)); err != nil {
			errs = append(errs, fmt.Errorf("add a local route for %s: %w", r.IP, err))
		}
	}
	return errors.Join(errs...)
}

// HasLocalRoutes reports whether the kernel has all of these routes.
func HasLocalRoutes(desired []LocalRoute) bool {
	if len(desired) == 0 {
		return true
	}
	existing, _ := ownLocalRoutes()
	missing := slices.Clone(desired)
	for i := range existing {
		missing = slices.DeleteFunc(missing, func(r LocalRoute) bool { return r == toLocalRoute(&existing[i]) })
	}
	return len(missing) == 0
}

// HasLocalRouteFor reports whether the kernel has a route of SetLocalRoutes for an IP.
func HasLocalRouteFor(ip netip.Addr) bool {
	existing, _ := ownLocalRoutes()
	return slices.ContainsFunc(existing, func(r rtnl.Route) bool { return toLocalRoute(&r).IP == ip })
}

// ownLocalRoutes lists the routes that SetLocalRoutes has created.
func ownLocalRoutes() ([]rtnl.Route, error) {
	handle, err := rtnl.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("list the local routes: %w", err)
	}
	defer handle.Close()
	_ = handle.SetStrictCheck(true) // the kernel then lists only that table
	filter := &rtnl.Route{Table: unix.RT_TABLE_LOCAL}
	var routes []rtnl.Route
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		ofFamily, _ := handle.RouteListFiltered(family, filter, rtnl.RT_FILTER_TABLE) // the kernel may lack the family
		routes = append(routes, ofFamily...)
	}
	foreign := func(r rtnl.Route) bool { return r.Type != unix.RTN_LOCAL || r.Priority != localRouteMetric }
	return slices.DeleteFunc(routes, foreign), nil
}

func toLocalRoute(r *rtnl.Route) LocalRoute {
	ip, _ := netip.AddrFromSlice(r.Dst.IP)
	source, _ := netip.AddrFromSlice(r.Src)
	return LocalRoute{IP: ip.Unmap(), Source: source.Unmap()}
}

// replaceLocalRoute creates or renews a route. It makes the request itself, because the library lacks RTA_EXPIRES.
func replaceLocalRoute(r LocalRoute, seconds int) error {
	header := nl.NewRtMsg()
	header.Family = uint8(nl.GetIPFamily(r.IP.AsSlice()))
	header.Dst_len = uint8(r.IP.BitLen())
	header.Table = unix.RT_TABLE_LOCAL
	header.Type = unix.RTN_LOCAL
	header.Scope = unix.RT_SCOPE_HOST
	header.Protocol = ownProtocol
	request := nl.NewNetlinkRequest(unix.RTM_NEWROUTE, unix.NLM_F_CREATE|unix.NLM_F_REPLACE|unix.NLM_F_ACK)
	request.AddData(header)
	request.AddData(nl.NewRtAttr(unix.RTA_DST, r.IP.AsSlice()))
	request.AddData(nl.NewRtAttr(unix.RTA_PREFSRC, r.Source.AsSlice()))
	request.AddData(nl.NewRtAttr(unix.RTA_PRIORITY, nl.Uint32Attr(localRouteMetric)))
	if r.IP.Is4() {
		device, err := renewExpiryDevice(seconds)
		if err != nil {
			return err
		}
		request.AddData(nl.NewRtAttr(unix.RTA_OIF, nl.Uint32Attr(uint32(device))))
	} else {
		request.AddData(nl.NewRtAttr(unix.RTA_OIF, nl.Uint32Attr(loopbackIndex)))
		request.AddData(nl.NewRtAttr(unix.RTA_EXPIRES, nl.Uint32Attr(uint32(seconds))))
	}
	_, err := request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}

// renewExpiryDevice creates expiryDevice if it is missing, gives its address a lifetime, and returns its ifindex.
func renewExpiryDevice(seconds int) (int, error) {
	device, err := rtlink.ByName(expiryDevice)
	if err != nil {
		device, err = addExpiryDevice()
		if err != nil {
			return 0, err
		}
	}
	addr := &rtnl.Addr{IPNet: expiryAddress(), Scope: unix.RT_SCOPE_HOST, ValidLft: seconds, PreferedLft: seconds}
	if err := rtnl.AddrReplace(device, addr); err != nil {
		return 0, fmt.Errorf("give the device %s an address: %w", expiryDevice, err)
	}
	return device.Attrs().Index, nil
}

func addExpiryDevice() (rtnl.Link, error) {
	device := &rtnl.Bridge{LinkAttrs: rtnl.LinkAttrs{Name: expiryDevice}}
	if err := rtnl.LinkAdd(device); err != nil {
		return nil, fmt.Errorf("create the %s device (it needs the bridge module, CONFIG_BRIDGE): %w",
			expiryDevice, err)
	}
	return device, nil
}

// ProbeLocalRoutes returns an error if the kernel lacks the kind of device that SetLocalRoutes needs for IPv4.
func ProbeLocalRoutes() error {
	device, err := addExpiryDevice()
	if errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	if err == nil { // otherwise it usually exists, and may have routes
		_ = rtnl.LinkDel(device)
	}
	return nil
}
