// SPDX-License-Identifier: Apache-2.0

//go:build linux && !noalpha

package netlink

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	rtnl "github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

const (
	// tunnelRulePriority is the priority of the rules that look in tunnelTable, which has the route through the device.
	tunnelRulePriority = gatewayRulePriority + 1
	tunnelTable        = tableBase
	// tunnelMTU is the MTU of the device. It takes any packet, and the kernel fragments the outer one.
	tunnelMTU = 65000
	// overheadIPv6 is what a packet grows by in a tunnel over IPv6: the headers of IPv6, UDP, VXLAN and Ethernet.
	overheadIPv6 = 40 + 8 + 8 + 14
	// minimumIPv6MTU is that of RFC 8200, section 5.
	minimumIPv6MTU = 1280

	// The outer packets have one of a few source ports: enough to spread them over paths and receive queues, without an
	// entry in conntrack for each inner connection.
	firstSourcePort = 61440
	sourcePorts     = 64

	// tunnelIP is the device's only address. Loose reverse path filtering drops all packets on a device without one. No
	// program takes a loopback address for the node's.
	tunnelIP = "127.72.82.1/32"
	// rpFilterIndex is IPV4_DEVCONF_RP_FILTER. rpFilterLoose overrides the strict mode of all interfaces, because the
	// kernel applies the higher value.
	rpFilterIndex = 8
	rpFilterLoose = 2
)

// Tunnel keeps the device of a ruleset.Tunnel. It maintains what these commands would create:
//
//	ip link add herald-handoff address MAC mtu 65000 type vxlan id VNI local IP dstport PORT nolearning
//	ip link set herald-handoff arp off up
//	ip address add 127.72.82.1/32 dev herald-handoff scope host
//	sysctl net.ipv4.conf.herald-handoff.rp_filter=2
//	ip rule add priority 32002 oif herald-handoff lookup TABLE
//	ip route add default dev herald-handoff table TABLE mtu lock MTU
//	bridge fdb add PEER-MAC dev herald-handoff dst PEER
//	ip neighbour add NEXT-HOP lladdr PEER-MAC dev herald-handoff
//
// So only packets that are sent to the device by name take it, as those of package nft are. It needs CAP_NET_ADMIN.
type Tunnel struct {
	// Local is the IP of this node's speaker, and the UDP port of the tunnel on all nodes.
	Local netip.AddrPort
	// Secret is the same on all nodes. The VNI and the MAC addresses derive from it. A sender needs both, so it is not
	// enough to have a node's IP, as a Pod has behind SNAT.
	Secret []byte
}

// Set makes the device as desired, or removes it if it is not needed. It returns the index of the device, or 0 if there
// is none that is up. With both an index and an error, a part of it works. Set is idempotent.
func (t *Tunnel) Set(desired *ruleset.Tunnel) (index int, err error) {
	link, _ := rtnl.LinkByName(ruleset.TunnelName) // nil if there is none
	if link != nil && (!desired.Needed() || !t.matches(link)) {
		if err := removeTunnel(link); err != nil {
			return 0, fmt.Errorf("remove the device %s: %w", ruleset.TunnelName, err)
		}
		link = nil
	}
	if !desired.Needed() {
		return 0, nil
	}
	if link == nil {
		link = t.device()
		if err := rtnl.LinkAdd(link); err != nil {
			return 0, fmt.Errorf("create the %s device for connection handoff between subnets (it needs the vxlan "+
				"module, CONFIG_VXLAN): %w", ruleset.TunnelName, err)
		}
	}
	err = bringUp(link)
	if errors.Is(err, unix.EADDRINUSE) {
		err = fmt.Errorf("UDP port %d is already in use: change speaker.connectionHandoffPort", t.Local.Port())
	}
	if err == nil {
		index = link.Attrs().Index
		err = errors.Join(acceptAnySource(link), t.addRoutes(index, desired))
	}
	if err != nil {
		err = fmt.Errorf("set up the %s device for connection handoff between subnets: %w", ruleset.TunnelName, err)
	}
	return index, err
}

// Intact reports whether the kernel still has what Set has made, with the device at that index. It does not check the
// neighbours, which go only with the route.
func (t *Tunnel) Intact(desired *ruleset.Tunnel, index int) bool {
	if !desired.Needed() {
		return true
	}
	link, err := rtnl.LinkByName(ruleset.TunnelName)
	if err != nil || link.Attrs().Index != index || !hasLooseRPFilter() {
		return false
	}
	return !slices.ContainsFunc(familiesOf(desired.VIPs), func(family model.Family) bool {
		return !hasTunnelRule(family) || len(routesOfTable(addressFamily(family), tunnelTable)) == 0
	})
}

// derive returns bytes that only the holders of the secret can compute.
func (t *Tunnel) derive(input []byte) []byte {
	h := hmac.New(sha256.New, t.Secret)
	h.Write([]byte("herald tunnel\x00"))
	h.Write(input)
	return h.Sum(nil)
}

// ProbeToken returns the number by which the nodes recognize each other's path probes, with or without the device.
func (t *Tunnel) ProbeToken() uint32 { return binary.BigEndian.Uint32(t.derive([]byte("probe"))) }

// macOf returns the MAC address of the device on the node with a speaker IP. VXLAN drops frames from its own address,
// so each node needs another one.
func (t *Tunnel) macOf(node netip.Addr) net.HardwareAddr {
	mac := net.HardwareAddr(t.derive(node.AsSlice())[:6])
	mac[0] = mac[0]&^1 | 2 // unicast, and locally administered
	return mac
}

// device returns the desired device.
func (t *Tunnel) device() *rtnl.Vxlan {
	const vniBits = 24
	attrs := rtnl.NewLinkAttrs()
	attrs.Name = ruleset.TunnelName
	attrs.MTU = tunnelMTU
	attrs.HardwareAddr = t.macOf(t.Local.Addr())
	return &rtnl.Vxlan{
		LinkAttrs: attrs,
		VxlanId:   int(binary.BigEndian.Uint32(t.derive(nil)) >> (32 - vniBits)),
		SrcAddr:   t.Local.Addr().AsSlice(),
		Port:      int(t.Local.Port()),
		PortLow:   firstSourcePort,
		PortHigh:  firstSourcePort + sourcePorts,
	}
}

// matches reports whether a device is the desired one, as far as that cannot be changed later.
func (t *Tunnel) matches(link rtnl.Link) bool {
	have, isVXLAN := link.(*rtnl.Vxlan)
	want := t.device()
	return isVXLAN &&
		have.VxlanId == want.VxlanId &&
		have.Port == want.Port &&
		bytes.Equal(have.HardwareAddr, want.HardwareAddr) // it follows from the local IP
}

// addRoutes gives the device its routes and neighbours.
func (t *Tunnel) addRoutes(index int, desired *ruleset.Tunnel) error {
	families := familiesOf(desired.VIPs)
	mtu := routeMTU(desired.Peers)
	var errs []error
	for _, family := range families {
		errs = append(errs, setTunnelRoute(index, family, mtu))
	}
	return errors.Join(append(errs, t.setPeers(index, desired.Peers, families))...)
}

// bringUp sets the device up, which opens its port. It takes no part in ARP and NDP.
func bringUp(link rtnl.Link) error {
	const wantedFlags = unix.IFF_UP | unix.IFF_NOARP
	if link.Attrs().RawFlags&wantedFlags == wantedFlags {
		return nil
	}
	if err := rtnl.LinkSetARPOff(link); err != nil {
		return err
	}
	return rtnl.LinkSetUp(link)
}

// acceptAnySource lets the packets of all clients pass the reverse path filter of the device.
func acceptAnySource(link rtnl.Link) error {
	var errs []error
	addr := &rtnl.Addr{IPNet: netipx.PrefixIPNet(netip.MustParsePrefix(tunnelIP)), Scope: unix.RT_SCOPE_HOST}
	if err := rtnl.AddrAdd(link, addr); !errors.Is(err, unix.EEXIST) {
		errs = append(errs, err)
	}
	if !hasLooseRPFilter() {
		errs = append(errs, setLooseRPFilter(link.Attrs().Index))
	}
	return errors.Join(errs...)
}

// hasLooseRPFilter reports whether the device has rpFilterLoose. udev sets the defaults of sysctl.d on a new device, so
// the value may change after Set.
func hasLooseRPFilter() bool {
	tree := sysctlTree{FS: os.DirFS("/proc/sys/net")}
	return tree.value("ipv4/conf/"+ruleset.TunnelName+"/rp_filter") == rpFilterLoose
}

// setLooseRPFilter sets rp_filter of a device by netlink: /proc/sys is read-only in a container.
func setLooseRPFilter(index int) error {
	const inetConf = 1 // IFLA_INET_CONF
	link := nl.NewIfInfomsg(unix.AF_UNSPEC)
	link.Index = int32(index)
	settings := nl.NewRtAttr(unix.IFLA_AF_SPEC, nil)
	sysctls := settings.AddRtAttr(unix.AF_INET, nil).AddRtAttr(inetConf, nil)
	sysctls.AddRtAttr(rpFilterIndex, nl.Uint32Attr(rpFilterLoose))
	request := nl.NewNetlinkRequest(unix.RTM_SETLINK, unix.NLM_F_ACK)
	request.AddData(link)
	request.AddData(settings)
	_, err := request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}

// routeMTU returns the largest packet that the tunnel carries to all of some peers. Over IPv4 that is any packet. But
// Linux does not fragment the outer packets of IPv6. So the sender of a larger one gets the ICMP error of path MTU
// discovery (RFC 8201, RFC 1191).
func routeMTU(peers []netip.Addr) int {
	mtu := tunnelMTU
	for _, peer := range peers {
		if peer.Is4() {
			continue
		}
		routes, _ := rtnl.RouteGet(peer.AsSlice()) // without a route, the peer gets nothing anyway
		for _, route := range routes {
			pathMTU := route.MTU
			if link, err := rtnl.LinkByIndex(route.LinkIndex); err == nil && pathMTU == 0 {
				pathMTU = link.Attrs().MTU
			}
			mtu = min(mtu, max(pathMTU-overheadIPv6, minimumIPv6MTU))
		}
	}
	return mtu
}

// setTunnelRoute adds the rule and the route of one family. The MTU is locked, because VXLAN would lower it to what
// needs no fragments.
func setTunnelRoute(index int, family model.Family, mtu int) error {
	everything := netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	if family == model.IPv6 {
		everything = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	}
	err := rtnl.RouteReplace(&rtnl.Route{
		Table:     tunnelTable,
		Dst:       netipx.PrefixIPNet(everything),
		LinkIndex: index,
		MTU:       mtu,
		MTULock:   true,
		Protocol:  ownProtocol,
	})
	if err != nil {
		return fmt.Errorf("add its %s route: %w", family, err)
	}
	if hasTunnelRule(family) {
		return nil
	}
	if err := rtnl.RuleAdd(tunnelRule(family)); err != nil {
		return fmt.Errorf("add its %s routing rule: %w", family, err)
	}
	return nil
}

func tunnelRule(family model.Family) *rtnl.Rule {
	rule := rtnl.NewRule()
	rule.Family = addressFamily(family)
	rule.Priority = tunnelRulePriority
	rule.OifName = ruleset.TunnelName
	rule.Table = tunnelTable
	rule.Protocol = ownProtocol
	return rule
}

func hasTunnelRule(family model.Family) bool {
	rules, _ := rtnl.RuleList(addressFamily(family))
	return slices.ContainsFunc(rules, func(rule rtnl.Rule) bool {
		return rule.Priority == tunnelRulePriority && rule.Table == tunnelTable
	})
}

// setPeers makes the device's forwarding database and neighbour tables lead to exactly these peers.
func (t *Tunnel) setPeers(index int, peers []netip.Addr, families []model.Family) error {
	var desired []rtnl.Neigh
	for _, peer := range peers {
		entry := rtnl.Neigh{LinkIndex: index, State: rtnl.NUD_PERMANENT, HardwareAddr: t.macOf(peer)}
		for _, family := range families {
			entry.Family = addressFamily(family)
			entry.IP = ruleset.TunnelNextHop(peer, family).AsSlice()
			desired = append(desired, entry)
		}
		entry.Family = unix.AF_BRIDGE
		entry.Flags = rtnl.NTF_SELF
		entry.IP = peer.AsSlice()
		desired = append(desired, entry)
	}
	var errs []error
	for _, family := range []int{unix.AF_INET, unix.AF_INET6, unix.AF_BRIDGE} {
		existing, _ := rtnl.NeighList(index, family) // what it misses is set again
		for _, have := range existing {
			if have.State&rtnl.NUD_PERMANENT == 0 {
				continue // the kernel has made it for a packet to a missing neighbour, and it leads nowhere
			}
			same := func(want rtnl.Neigh) bool { return want.IP.Equal(have.IP) && want.Family == have.Family }
			if slices.ContainsFunc(desired, same) {
				desired = slices.DeleteFunc(desired, same)
			} else {
				_ = rtnl.NeighDel(&have) // a leftover entry does nothing
			}
		}
	}
	for i := range desired {
		if err := rtnl.NeighSet(&desired[i]); err != nil {
			errs = append(errs, fmt.Errorf("add its neighbour %s: %w", desired[i].IP, err))
		}
	}
	return errors.Join(errs...)
}

// removeTunnel deletes the routing rules, and the device with all that refers to it.
func removeTunnel(link rtnl.Link) error {
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		_ = rtnl.RuleDel(tunnelRule(family)) // it may not exist, and does nothing without the device
	}
	return rtnl.LinkDel(link)
}

// familiesOf returns the families of some IPs, each once.
func familiesOf(ips []netip.Addr) (families []model.Family) {
	for _, ip := range ips {
		if family := model.FamilyOf(ip); !slices.Contains(families, family) {
			families = append(families, family)
		}
	}
	return families
}

// addressFamily returns the kernel's number of an IP family.
func addressFamily(family model.Family) int {
	if family == model.IPv6 {
		return unix.AF_INET6
	}
	return unix.AF_INET
}
