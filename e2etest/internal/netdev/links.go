// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netdev

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// in runs fn with a netlink handle in a namespace.
func in(path string, fn func(*netlink.Handle) error) error {
	return Do(path, func() error {
		h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
		if err != nil {
			return fmt.Errorf("netlink: %w", err)
		}
		defer h.Close()
		return fn(h)
	})
}

// Up brings an interface up.
func Up(path, link string) error { return setUp(path, link, true) }

// Down brings an interface down. Its veth peer loses carrier.
func Down(path, link string) error { return setUp(path, link, false) }

func setUp(path, name string, up bool) error {
	return in(path, func(h *netlink.Handle) error {
		link, err := h.LinkByName(name)
		if err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		set := h.LinkSetDown
		if up {
			set = h.LinkSetUp
		}
		if err := set(link); err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		return nil
	})
}

// Bridge creates a bridge without STP or multicast snooping.
func Bridge(path, name string) error {
	return in(path, func(h *netlink.Handle) error {
		snooping := false
		br := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}, MulticastSnooping: &snooping}
		if err := h.LinkAdd(br); err != nil {
			return fmt.Errorf("bridge %s: %w", name, err)
		}
		return h.LinkSetUp(br)
	})
}

// A Cable is a veth pair between two namespaces.
type Cable struct {
	Near, Far         string // namespaces
	NearName, FarName string // interfaces
	FarMAC            net.HardwareAddr
}

// Connect creates the pair. Both ends are still down.
func (c Cable) Connect() error {
	return in(c.Near, func(h *netlink.Handle) error {
		far, err := unix.Open(c.Far, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("network namespace %s: %w", c.Far, err)
		}
		defer unix.Close(far)
		veth := &netlink.Veth{
			LinkAttrs:        netlink.LinkAttrs{Name: c.NearName},
			PeerName:         c.FarName,
			PeerHardwareAddr: c.FarMAC,
			PeerNamespace:    netlink.NsFd(far),
		}
		if err := h.LinkAdd(veth); err != nil {
			return fmt.Errorf("veth %s to %s in %s: %w", c.NearName, c.FarName, c.Far, err)
		}
		return nil
	})
}

// Attach adds an interface to a bridge, or detaches it if bridge is empty.
func Attach(path, name, bridge string) error {
	return in(path, func(h *netlink.Handle) error {
		port, err := h.LinkByName(name)
		if err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		if bridge == "" {
			return h.LinkSetNoMaster(port)
		}
		br, err := h.LinkByName(bridge)
		if err != nil {
			return fmt.Errorf("bridge %s: %w", bridge, err)
		}
		return h.LinkSetMaster(port, br)
	})
}

// Remove deletes an interface if it exists.
func Remove(path, name string) error {
	return in(path, func(h *netlink.Handle) error {
		link, err := h.LinkByName(name)
		if errors.As(err, &netlink.LinkNotFoundError{}) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		return h.LinkDel(link)
	})
}

// Address assigns an address to an interface, skipping duplicate address detection.
func Address(path, name string, addr netip.Prefix) error {
	return in(path, func(h *netlink.Handle) error {
		link, err := h.LinkByName(name)
		if err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		a := &netlink.Addr{IPNet: ipNet(addr)}
		if addr.Addr().Is6() {
			a.Flags = unix.IFA_F_NODAD
		}
		if err := h.AddrAdd(link, a); err != nil {
			return fmt.Errorf("address %s on %s: %w", addr, name, err)
		}
		return nil
	})
}

// AddRoute adds a route via a router, or replaces the one to the same destination.
func AddRoute(path string, dst netip.Prefix, via netip.Addr) error {
	return in(path, func(h *netlink.Handle) error {
		if err := h.RouteReplace(&netlink.Route{Dst: ipNet(dst), Gw: via.AsSlice()}); err != nil {
			return fmt.Errorf("route to %s via %s: %w", dst, via, err)
		}
		return nil
	})
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// Mute drops all outgoing frames on an interface, without affecting its carrier. It requires netem.
func Mute(path, name string) error {
	return in(path, func(h *netlink.Handle) error {
		link, err := h.LinkByName(name)
		if err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		root := netlink.QdiscAttrs{LinkIndex: link.Attrs().Index, Parent: netlink.HANDLE_ROOT}
		return h.QdiscReplace(netlink.NewNetem(root, netlink.NetemQdiscAttrs{Loss: 100}))
	})
}

// Unmute undoes Mute, if that was called.
func Unmute(path, name string) error {
	return in(path, func(h *netlink.Handle) error {
		link, err := h.LinkByName(name)
		if err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		qdiscs, err := h.QdiscList(link)
		for _, qdisc := range qdiscs {
			if qdisc.Type() == "netem" {
				return h.QdiscDel(qdisc)
			}
		}
		return err
	})
}
