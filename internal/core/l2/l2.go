// SPDX-License-Identifier: Apache-2.0

// Package l2 decides which ARP and NDP packets a node sends for the VIPs that it owns. It answers ARP requests (RFC
// 826, RFC 5227) and IPv6 neighbour solicitations (RFC 4861), announces VIPs, and detects address conflicts.
//
// It is a state machine: packets and the time go in, packets come out. It has no socket, clock, goroutine or lock;
// driver/arpndp has all of these. A packet costs two map lookups, whatever the number of VIPs.
//
// A VIP on one interface is in one of these states. The node answers with its own MAC only while it is announcing:
//
//	desired ───────────────────────────────> announcing ──┐ the interface has a new MAC, or VIP.Generation changes:
//	 │  VIP.Probe is set                           ^  ^   │ the burst of announcements restarts; another host claims
//	 └──────────────> probing ─── no reply ────────┘  └───┘ it: announced at once, at most every Config.Defend
//	                   │   ^
//	 another host has  │   │ after an exponential backoff, up to Config.MaxProbeBackoff
//	 or probes it      v   │
//	                 contested
//
//	desired with VIP.ProxyFor ──> proxying ─── a third node claims the VIP ───> proxyEnded
//
// Probing (duplicate address detection) follows RFC 5227 section 2.1.1 for IPv4 and RFC 4862 section 5.4 for IPv6, but
// takes less time: a Service is waiting, and a controller allocates the IPs, so conflicts are rare. Defending follows
// RFC 5227 section 2.4 (c): a node never gives up a VIP because another host uses it, too.
//
// A kernel that has the VIP on one of its interfaces, as with kube-proxy in IPVS mode, sends nothing unless it gets a
// request. So the state machine also sends a conflict check some time after a takeover, and with each periodic refresh.
// State.Conflicts lists the hosts that replied.
package l2

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/table"
)

// MAC is an Ethernet address. The zero value means "none".
type MAC [6]byte

// String formats the address as 02:00:5e:10:00:01.
func (m MAC) String() string {
	return fmt.Sprintf("%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5])
}

// MarshalText makes the address readable in JSON.
func (m MAC) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// IsUnicast reports whether the address is neither zero nor a multicast or broadcast address.
func (m MAC) IsUnicast() bool { return !m.isZero() && m[0]&1 == 0 }

func (m MAC) isZero() bool { return m == MAC{} }

// Interface is a network interface of this node.
type Interface struct {
	Name  string
	Index int // the kernel's interface index
	MAC   MAC
}

// ProbeMode selects whether duplicate address detection runs before a VIP is announced, and whose replies count.
type ProbeMode uint8

// The probe modes, from the least to the most cautious.
const (
	NoProbe    ProbeMode = iota // announce immediately
	ProbeNodes                  // do not announce while another node of the cluster replies for the VIP
	ProbeAll                    // do not announce while any host replies for it
)

// VIP is an IP that this node answers for on one interface.
type VIP struct {
	IP        netip.Addr
	Interface Interface
	// Probe selects which hosts can block the VIP by replying to a probe. If the VIP is already announced, changing
	// Probe from NoProbe makes the node probe it again, and any other change has no effect.
	Probe ProbeMode
	// PreviouslyAnnounced means that a node in the cluster has announced the VIP before. Such a VIP is probed even if
	// Config.Probe is 0. Switches may still answer for it from their caches, so another node only blocks it by replying
	// to a unicast probe.
	PreviouslyAnnounced bool
	// Held keeps a VIP with Probe from being announced, even after its probes have ended or if Config.Probe is 0. It
	// has no effect on a VIP that is announced already. The election sets it while the node waits to be able to forward
	// the VIP's traffic.
	Held bool
	// SolicitFrom is an IPv6 address of the interface. If it is valid, each probe is accompanied by an ordinary
	// neighbour solicitation from this address. That detects MetalLB and nodes that do proxy NDP, which answer ordinary
	// solicitations but ignore duplicate address detection.
	SolicitFrom netip.Addr
	// ProxyFor is the MAC of an owner whose speaker is down. If it is set, this node announces nothing, and answers
	// requests with that MAC (proxy ARP/NDP). It stops when a third node claims the VIP.
	ProxyFor MAC
	// ProxyWhileProbing is the MAC of the previous owner, whose kernel still forwards. If it is set, this node answers
	// requests with that MAC for as long as it probes the VIP, so that clients see no gap. It stops when a third
	// node claims the VIP.
	ProxyWhileProbing MAC
	// Generation restarts the announcements or probes of the VIP when it differs from that of the previous Set.
	Generation uint64
	// AnswerOnly suppresses the announcements of the VIP, but not the replies. It is set during a switchover, because
	// clients follow the last announcement that they receive. The replies end when another node announces the VIP.
	// Clearing it resumes them, and restarts the announcements.
	AnswerOnly bool
	// OnShims makes the node also answer on its macvlan interfaces (shims) on top of Interface, once it announces the
	// VIP. See Shim.
	OnShims bool
}

// VIPs lists, for each IP, the interfaces on which the node answers for it. No list is empty or has duplicates.
type VIPs = table.Map[netip.Addr, *[]VIP]

// VIPsOf returns a table with the given VIPs.
func VIPsOf(vips ...VIP) VIPs {
	byIP := map[netip.Addr]*[]VIP{}
	for _, vip := range vips {
		byIP[vip.IP] = new(append(Listed(byIP[vip.IP]), vip))
	}
	return table.Of(byIP)
}

// Listed returns the list in an entry of VIPs. It is empty if there is no entry.
func Listed(entry *[]VIP) []VIP {
	if entry == nil {
		return nil
	}
	return *entry
}

// Desired is the whole desired state of a Machine.
type Desired struct {
	VIPs VIPs
	// LocalMACs are the MACs of all interfaces of this node, including those without a VIP. Two interfaces on one L2
	// segment receive each other's packets, which is not a conflict.
	LocalMACs []MAC
	// Shims are the macvlan interfaces of this node. They must be among ProbeInterfaces.
	Shims []Shim
	// PeerMACs are the MACs of the other nodes of the cluster. They may claim a VIP of this node while it moves.
	PeerMACs []MAC
	// Gateways maps interface indices to the IPs of their routers. If such a router replies for a VIP, the reply is
	// treated as proxy ARP or NDP rather than as a conflict.
	Gateways map[int]netip.Addr
	// ProbeInterfaces are the indices of the interfaces on which this node sends liveness probes (see NewRequest). The
	// driver must receive replies there, even if they have no VIP.
	ProbeInterfaces []int
	// ReceiveAll makes the driver receive and report all ARP and NDP packets on the interfaces in use, not only replies
	// and packets about VIPs.
	ReceiveAll bool
	// IgnorePeerProbes makes the node ignore the address probes of other nodes, so that they can take its VIPs. It is
	// set while the NIC with the speaker's IP reaches no other host.
	IgnorePeerProbes bool
}

// AllVIPs yields each VIP on each of its interfaces, sorted by IP.
func (d *Desired) AllVIPs(yield func(VIP) bool) {
	for entry := range d.VIPs.Values() {
		for _, vip := range *entry {
			if !yield(vip) {
				return
			}
		}
	}
}

// State is the observed state of a Machine.
type State struct {
	Addresses []VIPState // sorted by IP, without those that the node only proxies
	Conflicts []Conflict // sorted by VIP
}

// VIPState is the observed state of one VIP, summed over its interfaces.
type VIPState struct {
	IP               netip.Addr
	Interfaces       []string // where the node answers for it; empty while it is probed or Contested
	Contested        bool     // probing found another host with the VIP on at least one interface
	RequestsReceived uint64
	ResponsesSent    uint64
	GratuitousSent   uint64
}

// Conflict describes another host that claims a VIP of this node.
type Conflict struct {
	Address   netip.Addr // the VIP
	Interface string     // where the claim was received
	MAC       MAC        // of the other host
	LastSeen  time.Time
}

// Config holds the timers and the rate limits of a Machine. Start from DefaultConfig.
type Config struct {
	// Repeats are the times of the announcements after a takeover (the burst), in ascending order. The first is
	// normally 0. If it is empty, there is no burst.
	Repeats []time.Duration
	// Check is the time after a takeover from which each repeat is followed by a conflict check. The delay gives the
	// previous owner time to stop.
	Check time.Duration
	// Refresh is the interval at which each VIP is announced after the burst. 0 disables it.
	Refresh time.Duration
	// Confirm is how long another host must keep claiming a VIP before a conflict is reported. With 0, it is reported
	// immediately.
	Confirm time.Duration
	// Probe is how long a VIP is probed before it is announced, if VIP.Probe is set. With 0, only a PreviouslyAnnounced
	// VIP is probed, for the default time, and only replies from nodes of the cluster count.
	Probe time.Duration
	// MaxProbeBackoff is the longest time until a contested VIP is probed again. The backoff starts at a second at
	// most, and doubles each time. 0 means a second.
	MaxProbeBackoff time.Duration
	// Defend is the shortest time between two announcements that defend a VIP (RFC 5227 section 2.4). 0 disables them.
	Defend time.Duration
	// Recheck is the interval between conflict checks while another host claims a VIP. Once the conflict is confirmed,
	// the interval is five times as long. A claim expires after three unanswered checks. With 0, no such checks are
	// sent, and a claim lasts as long as the VIP is desired.
	Recheck time.Duration
	// Rate limits announcements, VIP probes and conflict checks, in packets per second, separately for ARP and NDP.
	// First announcements and probes may use all of it, repeats half, and refreshes a twentieth. Repeats and refreshes
	// are also subject to a lower limit that scales with the number of VIPs (see quietRate). 0 disables these limits.
	Rate int
	// Limit is a hard cap on ARP packets per second. Announcements, liveness probes and replies each get a third of it,
	// and NDP announcements are capped at a third as well. It must be 0 or at least MinLimit. With 0, replies and
	// liveness probes are never dropped.
	Limit int
}

// DefaultConfig returns timers for ordinary networks.
func DefaultConfig() Config {
	const ms = time.Millisecond
	return Config{
		Repeats: []time.Duration{0, 200 * ms, 1000 * ms, 2000 * ms, 3500 * ms, 5000 * ms},
		Check:   1000 * ms,
		Refresh: 60 * time.Second,
		Confirm: 2 * time.Second, // longer than a move between nodes, or the healing of a partition, takes
		Recheck: 1 * time.Second,

		Probe:           defaultProbe,
		MaxProbeBackoff: 20 * time.Second, // the end of a conflict is reported within 30 seconds
		Defend:          10 * time.Second, // DEFEND_INTERVAL of RFC 5227

		Rate: 1000, // 1,000 VIPs move at once
	}
}
