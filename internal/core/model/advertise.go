// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/netip"
	"time"
)

// Scope is what the two kinds of advertisement have in common: which addresses
// and Services they cover, and from which nodes.
type Scope struct {
	// AllPools is set when the object names no pool at all; otherwise Pools
	// lists the pools that it names or selects, sorted.
	AllPools bool
	Pools    []string
	// NodeSelectors: any of them; nil means every node.
	NodeSelectors []Selector
	// ServiceSelectors: any of them; nil means every Service.
	ServiceSelectors []Selector
}

// L2Advertisement announces addresses by ARP and NDP.
type L2Advertisement struct {
	Name string
	Scope
	// Interfaces that answer; nil means every usable one. Sorted.
	Interfaces []string
	// Preferred gives nodes a score; the highest sum wins the election.
	Preferred []Preference
	// Gateways get the replies, for each Family; not valid: the routes of the node decide.
	Gateways [2]netip.Addr `json:",omitzero"`
}

// Preference adds Weight to the score of nodes that Selector matches.
type Preference struct {
	Weight   int // 1..100
	Selector Selector
}

// BGPAdvertisement announces addresses as routes.
type BGPAdvertisement struct {
	Name string
	Scope
	AggregationLength   int // IPv4 prefix length
	AggregationLengthV6 int // IPv6 prefix length
	LocalPref           uint32
	Prepend             uint8            `json:",omitzero"` // how often the AS number is repeated
	MED                 uint32           `json:",omitzero"` // 0: none
	Communities         []uint32         // RFC 1997, sorted
	LargeCommunities    []LargeCommunity // RFC 8092, sorted
	Peers               []string         // nil means all; sorted
	// WeightByEndpoints adds a link-bandwidth community in proportion to the
	// node's serving endpoints.
	WeightByEndpoints bool
}

// LargeCommunity is a BGP large community (RFC 8092).
type LargeCommunity struct {
	Global, Local1, Local2 uint32
}

// Peer is a router that nodes hold BGP sessions with.
type Peer struct {
	Name          string
	Created       time.Time
	NodeSelectors []Selector // any of them; nil means every node

	MyASN uint32
	// PeerASN is 0 when DynamicASN is set.
	PeerASN uint32
	// DynamicASN is "", "internal" or "external".
	DynamicASN string
	// LocalASN, when not 0, is shown to this peer instead of MyASN.
	LocalASN uint32

	// Exactly one of Address, Interface, Gateways and FromNode.Address is set.
	Address   netip.Addr
	Interface string

	// Gateways and FromNode leave fields to each node. bgp.Resolver fills these in.
	Gateways Gateways `json:",omitzero"`
	FromNode FromNode `json:",omitzero"`
	// Problem says why bgp.Resolver could not do that. Notice says what it has taken from its memory.
	Problem, Notice string `json:",omitempty"`

	SourceAddress netip.Addr // zero: the kernel's choice
	Port          uint16
	RouterID      netip.Addr // zero: derived from the node
	HoldTime      time.Duration
	KeepaliveTime time.Duration
	ConnectTime   time.Duration // 0: the default
	// Password is given in the clear, PasswordSecret by the name of a Secret. /debug/plan must not show it.
	Password       string `json:"-"`
	PasswordSecret string

	BFDProfile      string // "": no BFD
	GracefulRestart bool
	EBGPMultiHop    bool
	VRF             string
	DualStack       bool
}

// Gateways says which default gateways of a node are routers.
type Gateways struct {
	Within     []netip.Prefix // of one family; nil: none is
	Interfaces []string       // nil means all
}

// FromNode has the fields of a Peer that labels or annotations of a node can give.
type FromNode struct{ Address, SourceAddress, MyASN, PeerASN NodeValue }

// NodeValue is an address or an AS number in a label or an annotation of a node.
type NodeValue struct {
	Key      string         // "": the field is not taken from the node
	Within   []netip.Prefix // the limits of an address, of one family
	Min, Max uint32         // the limits of an AS number
}

// Selects reports whether a node holds a session with the peer.
func (p *Peer) Selects(n *Node) bool {
	return len(p.NodeSelectors) == 0 || MatchesAny(p.NodeSelectors, n.Labels)
}

// Carries reports whether sessions with the peer carry routes of a family. An interface says nothing about the family.
func (p *Peer) Carries(f Family) bool {
	like := FamilyExample(p.Address, p.Gateways.Within, p.FromNode.Address.Within)
	return p.DualStack || p.Interface != "" || like.IsValid() && FamilyOf(like) == f
}

// FamilyExample returns an address of the family that an address has, or will have if it must be within one of the lists.
func FamilyExample(a netip.Addr, within ...[]netip.Prefix) netip.Addr {
	for _, list := range within {
		if len(list) > 0 {
			return list[0].Addr()
		}
	}
	return a
}

// BFDProfile is the timing of BFD sessions (RFC 5880).
type BFDProfile struct {
	Name             string
	ReceiveInterval  time.Duration
	TransmitInterval time.Duration
	DetectMultiplier uint8
	Passive          bool
	MinimumTTL       uint8
}
