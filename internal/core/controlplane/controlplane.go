// SPDX-License-Identifier: Apache-2.0

// Package controlplane decides which nodes serve the address of the control plane. It is the second source of a plan, for nodes that
// have no API server to ask.
//
// It is a machine: what was heard and the time are arguments, one batch of work (Work) comes out.
//
//	the node's API server --Probed-->  +---------+ --Work.Plan---> core/election: who answers ARP and NDP
//	other nodes ------------Hear---->  | Machine | --Work.BGP----> sessions with routers
//	ARP and NDP ------------SetL2--->  |         | --Work.Rules--> the kernel translates the address
//	the node's speaker -----SetSpeakerSessions->  +---------+ --Work.Send, Wake--> other nodes, clients
//
// The rules:
//
//  1. Nodes find each other by beacons, which only those can make that have the key.
//  2. Health is a preference. A node loses the address only to one whose API server was better for the whole last Window.
//  3. The address is on no interface. A node translates it to its own address: always for packets from the network, and for its
//     own programs and Pods while it serves.
//  4. When other nodes serve, the clients are woken. Their next packet meets a reset, and they connect again.
//  5. A router takes one session from a node. The speaker gets it if it can use it, and then announces the address, too.
package controlplane

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
)

// The usual values of Config.
const (
	DefaultPort     = 7947
	DefaultAPIPort  = 6443
	DefaultKeyFile  = "/etc/herald/vip.key"
	DefaultHoldTime = 9 * time.Second
)

// Config is the same on all nodes of a control plane. The errors of Validate name its fields by their flags.
type Config struct {
	// Addresses has at most one address of each family. Required.
	Addresses []netip.Addr
	// Interface is where clients come from. Empty: see Locate.
	Interface string
	// Peers are nodes that a broadcast does not reach. This node may be among them.
	Peers []netip.Addr
	// Port is for the engine, with TCP and UDP. Beacons use the next one. APIPort is that of the API servers. Both are required.
	Port, APIPort uint16
	// KeyFile has the key of all messages. Required.
	KeyFile string
	// FailoverAfter is liveness.Config.DeadInterval. Required.
	FailoverAfter time.Duration

	// Routers get the address with BGP. Without any, one node answers ARP and NDP. With them, the other three fields count.
	Routers        []netip.Addr
	MyASN, PeerASN uint32
	HoldTime       time.Duration
	// PasswordFile has the password of TCP-MD5; empty: there is none.
	PasswordFile string
}

// Validate names every setting that cannot work.
func (c *Config) Validate() error {
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	require(len(c.Addresses) > 0, "--address is required: a free address, for example in the network of the nodes")
	for i, a := range c.Addresses {
		require(a.IsGlobalUnicast() && !a.Is4In6() && a.Zone() == "", "--address %s is no address that clients can connect to", a)
		require(!slices.ContainsFunc(c.Addresses[:i], sameFamily(a)), "--address %s is the second one of its family: give at most one of IPv4 and one of IPv6", a)
		require(!slices.Contains(c.Peers, a), "--peer %s is also the --address: give the nodes' own addresses", a)
	}
	require(c.Port > 0 && c.Port < 65535, "--port %d is not between 1 and 65534", c.Port)
	require(c.APIPort > 0, "--api-port 0 is no port")
	require(c.APIPort != c.Port, "--port %d is that of the API server: --port is for messages between the nodes, and --api-port for the server", c.Port)
	require(c.KeyFile != "", "--key-file is required: only nodes with the key take part")
	require(c.FailoverAfter >= liveness.DefaultDeadInterval && c.FailoverAfter <= liveness.MaxDeadInterval,
		"--failover-after %v is not between %v and %v", c.FailoverAfter, liveness.DefaultDeadInterval, liveness.MaxDeadInterval)
	if c.bgp() {
		require(c.MyASN != 0 && c.PeerASN != 0, "--bgp-router needs --bgp-my-asn and --bgp-peer-asn")
		require(c.HoldTime >= 3*time.Second && c.HoldTime <= time.Hour, "--bgp-hold-time %v is not between 3s and 1h", c.HoldTime)
	} else {
		require(c.MyASN == 0 && c.PeerASN == 0 && c.PasswordFile == "", "--bgp-my-asn, --bgp-peer-asn and --bgp-password-file need --bgp-router")
	}
	return errors.Join(errs...)
}

func (c *Config) bgp() bool { return len(c.Routers) > 0 }

// Sorted returns the addresses in the order that all nodes use: IPv4 first.
func (c *Config) Sorted() []netip.Addr {
	return slices.SortedFunc(slices.Values(c.Addresses), netip.Addr.Compare)
}

func sameFamily(a netip.Addr) func(netip.Addr) bool {
	return func(b netip.Addr) bool { return a.Is4() == b.Is4() }
}

// Interface is an interface of this node.
type Interface struct {
	Name  string
	MAC   l2.MAC // zero if it has none
	Addrs []netip.Prefix
	// Default means that a default route goes through it.
	Default bool
}

// Attachment is where a node serves.
type Attachment struct {
	Interface string
	// Own has an address of the node for each of Config.Sorted. The other nodes know it by the first one.
	Own []netip.Prefix
}

// Addr returns the address that the other nodes know.
func (p Attachment) Addr() netip.Addr { return p.Own[0].Addr() }

// Intact reports whether the node still has the addresses of the place.
func (p Attachment) Intact(links []Interface) bool { return len(p.missing(links)) == 0 }

func (p Attachment) missing(links []Interface) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(p.Own), func(own netip.Prefix) bool {
		return slices.ContainsFunc(links, func(l Interface) bool { return l.Name == p.Interface && slices.Contains(l.Addrs, own) })
	})
}

// Locate finds the place of a node: Config.Interface, or else the first link in the network of the address. With BGP it is the one
// in the network of the first router, or else one with a default route.
func (c *Config) Locate(links []Interface) (Attachment, error) {
	addresses := c.Sorted()
	own := func(l Interface, near netip.Addr) (out []netip.Prefix) { // the best one first
		for _, p := range l.Addrs {
			if p.Addr().IsGlobalUnicast() && !slices.Contains(addresses, p.Addr()) && sameFamily(near)(p.Addr()) {
				out = append(out, p)
			}
		}
		slices.SortStableFunc(out, func(a, b netip.Prefix) int { return cmp.Compare(distance(a, near), distance(b, near)) })
		return out
	}
	near := addresses[0]
	if c.bgp() {
		near = c.Routers[0]
	}
	i := slices.IndexFunc(links, func(l Interface) bool {
		all := own(l, near)
		return l.Name == c.Interface || c.Interface == "" && len(all) > 0 && all[0].Contains(near)
	})
	isOwn := func(l Interface) bool {
		return slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr() == near })
	}
	switch {
	case i >= 0:
	case c.Interface != "":
		return Attachment{}, fmt.Errorf("this node has no interface %s: correct --interface, or leave it out", c.Interface)
	case !c.bgp() && slices.ContainsFunc(links, isOwn):
		return Attachment{}, fmt.Errorf("%s is this node's own address: give a free one as --address", near)
	case !c.bgp():
		return Attachment{}, fmt.Errorf("no interface of this node is in the network of %s: correct --address, or give --interface or --bgp-router", near)
	default:
		if i = slices.IndexFunc(links, func(l Interface) bool { return l.Default }); i < 0 {
			return Attachment{}, fmt.Errorf("this node has no default route, and is not in the network of the router %s: give --interface", near)
		}
	}
	p := Attachment{Interface: links[i].Name}
	for _, a := range addresses {
		all := own(links[i], a)
		if len(all) == 0 {
			return Attachment{}, fmt.Errorf("interface %s has no address of its own that %s could be translated to: give it one of that family", p.Interface, a)
		}
		if network := all[0].Masked(); a.Is4() && network.Bits() < 31 && (a == network.Addr() || a == broadcast(network)) {
			return Attachment{}, fmt.Errorf("%s is the first or last address of the network %s, which no machine can have: correct --address", a, network)
		}
		p.Own = append(p.Own, all[0])
	}
	return p, nil
}

// distance is small for the addresses that are most likely the node's own for good: floating ones have no network.
func distance(p netip.Prefix, to netip.Addr) int {
	switch {
	case p.Contains(to):
		return 0
	case !p.IsSingleIP():
		return 1
	}
	return 2
}

// everybody returns the address that reaches all nodes on the link.
func (p Attachment) everybody() netip.Addr {
	if p.Addr().Is6() {
		return netip.IPv6LinkLocalAllNodes().WithZone(p.Interface)
	}
	return broadcast(p.Own[0])
}

func broadcast(network netip.Prefix) netip.Addr {
	b := network.Addr().As4()
	for bit := network.Bits(); bit < 32; bit++ {
		b[bit/8] |= 0x80 >> (bit % 8)
	}
	return netip.AddrFrom4(b)
}
