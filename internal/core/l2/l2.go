// SPDX-License-Identifier: Apache-2.0

// Package l2 decides what a node sends on a link for the addresses that it owns. It answers ARP requests (RFC 826, RFC
// 5227) and IPv6 neighbour solicitations (RFC 4861), announces addresses, and notices other stations that claim them.
//
// It is a machine: packets and the time go in, packets come out. It has no socket, clock, goroutine or lock. The driver
// rawl2 has all of these. A packet costs two map look-ups, whatever the number of addresses.
//
// An address on one interface has one of these phases. The node answers for it only while it is announcing:
//
//	wanted ────────────────────────────────> announcing ──┐ the link has a new MAC, or the node must say it again: the
//	 │  no node of the cluster had it before       ^  ^   │ burst of announcements starts again; another station
//	 └──────────────> probing ─── no answer ───────┘  └───┘ claims it: announced at once, at most every Config.Defend
//	                   │   ^
//	  another station  │   │ after a while, which gets longer each time, up to Config.MaxProbeBackoff
//	  has or wants it  v   │
//	                 contested
//
// Probing follows RFC 5227 section 2.1.1 for IPv4 and RFC 4862 section 5.4 for IPv6, but takes less time: a Service waits,
// and a controller gives out the addresses, so conflicts are rare. Defending follows RFC 5227 section 2.4 (c): a node
// never gives up the address of a Service because another station uses it, too.
//
// A kernel that has the address on one of its interfaces, as with kube-proxy in IPVS mode, sends nothing unless it is
// asked. So the machine also sends requests some time after a take-over, and at each slow refresh. State.Conflicts lists
// the stations that answered.
package l2

import (
	"fmt"
	"net/netip"
	"time"
)

// MAC is an Ethernet address. The zero value means "none".
type MAC [6]byte

// String writes the address the usual way: 02:00:5e:10:00:01.
func (m MAC) String() string {
	return fmt.Sprintf("%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5])
}

// MarshalText makes the address readable in JSON.
func (m MAC) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// IsUnicast reports whether the address can belong to one station.
func (m MAC) IsUnicast() bool { return m != MAC{} && m[0]&1 == 0 }

// Interface is a network interface of this node.
type Interface struct {
	Name  string
	Index int
	MAC   MAC
}

// ProbeMode says whether to look for another station with an address before announcing it.
type ProbeMode uint8

// The kinds of probes.
const (
	NoProbe    ProbeMode = iota // announce at once
	ProbeNodes                  // leave the address to a node of the cluster that answers for it
	ProbeAll                    // leave it to any station
)

// VIP is an address that this node answers for on one link.
type VIP struct {
	IP        netip.Addr
	Interface Interface
	// Probe says whose answer keeps the node from announcing the address. It has no effect on an address that is announced already.
	Probe ProbeMode
	// PreviouslyAnnounced means that a node of the cluster has announced the address before. So it is probed even if Config.Probe is 0.
	PreviouslyAnnounced bool
	// ProxyFor is the MAC address of another node, whose speaker is away. If it is set, this node only answers requests, with
	// that MAC address. It stops when it hears that a third station has the address.
	ProxyFor MAC
	// Generation restarts the announcements of an address when it differs from that of the last Set.
	Generation uint64
	// AnswerOnly answers for the address, but does not announce it: another node is about to take it over, and the network must
	// believe the one that it heard last. An address that is no longer silent is announced as if taken over anew.
	AnswerOnly bool
}

// Desired is the whole wanted state.
type Desired struct {
	// VIPs are without duplicates. Those with the same IP follow each other. State keeps this order.
	VIPs []VIP
	// LocalMACs are the MACs of all links of this node, also of those on which nothing is announced. Two of them may be on one
	// network and hear each other, so a claim from them is no conflict.
	LocalMACs []MAC
	// PeerMACs are the MACs of the other nodes of the cluster. They may claim an address of this node while it moves.
	PeerMACs []MAC
	// ProbeInterfaces are the links on which this node asks other machines for their own addresses (Ask), so it must get the replies.
	// If Listen is set, it must also get all requests there.
	ProbeInterfaces []int
	ReceiveAll      bool
}

// State is the current state.
type State struct {
	Addresses []VIPState // in the order of Wanted, without those that the node stands in for
	Conflicts []Conflict // in the order of Wanted
}

// VIPState is the state of one wanted address.
type VIPState struct {
	IP               netip.Addr
	Interfaces       []string // where the node answers for it. None: it is probed, or Contested
	Contested        bool     // another station has it on at least one interface
	RequestsReceived uint64
	ResponsesSent    uint64
	GratuitousSent   uint64
}

// Conflict is another station that claims an address of this node.
type Conflict struct {
	Address   netip.Addr
	Interface string // on which it was seen
	MAC       MAC    // of the other station
	LastSeen  time.Time
}

// Config sets the times of a Machine. Take DefaultConfig and change what should differ.
type Config struct {
	// Repeats are the times of the announcements, counted from the take-over, ascending. The first is normally 0. Empty:
	// no announcements.
	Repeats []time.Duration
	// Check is the time after a take-over from which on the repeats also ask whether another station has the address. It
	// gives the previous owner time to stop.
	Check time.Duration
	// Refresh is the interval of the slow refresh of each address. 0: off.
	Refresh time.Duration
	// Confirm: a claim of another station is a conflict if it is heard again this long after the first time. 0: it is a
	// conflict at once.
	Confirm time.Duration
	// Probe is how long an address is probed before it is announced, if VIP.Probe is set. 0: only a Known address is probed, for
	// the usual time, and only the answers of nodes count.
	Probe time.Duration
	// MaxProbeBackoff is the longest time until a contested address is probed again. The first time is a second at most, and it
	// doubles each time. 0: a second.
	MaxProbeBackoff time.Duration
	// Defend is the shortest time between two announcements that defend an address. 0: it is not defended.
	Defend time.Duration
	// Recheck is the time between two requests to a station that claims an address. For a conflict it is five times as
	// long. A claim is forgotten after three requests without an answer. 0: no requests, and claims are kept as long as
	// the address is wanted.
	Recheck time.Duration
	// Rate is how many announcements and probes the node may send in a second, on all links together. It may save up for two
	// seconds. Probes and first announcements can use all of that, repeats half of it, and refreshes a tenth. 0: no limit.
	Rate int
}

// DefaultConfig returns the times that suit ordinary networks.
func DefaultConfig() Config {
	const ms = time.Millisecond
	return Config{
		Repeats: []time.Duration{0, 200 * ms, 1000 * ms, 2000 * ms, 3500 * ms, 5000 * ms},
		Check:   1000 * ms,
		Refresh: 60 * time.Second,
		Confirm: 2 * time.Second, // longer than a move between nodes, or the healing of a partition, takes
		Recheck: 1 * time.Second,

		Probe:           defaultProbe,
		MaxProbeBackoff: 30 * time.Second,
		Defend:          10 * time.Second, // DEFEND_INTERVAL of RFC 5227

		Rate: 500, // 1,000 addresses move at once
	}
}
