// SPDX-License-Identifier: Apache-2.0

// Package sim runs clusters of speakers in simulated time. Its tests are the executable specification of the packages
// election, liveness and replication.
//
// Each speaker consists of the real state machines: an election.Machine and an l2.Machine. The rest is modelled:
//
//	client, gateway          client         a client has an ARP cache: when an entry changes, connections break
//	      |                    |
//	======+====+==== LAN ======|======      a switch can stop, and its ports can be blocked or partitioned
//	           |        =======+=+=== Second
//	         eth0  node1  pub0 --+          the kernel of a node answers ARP and NDP for the node's own IPs
//	               mesh0                    the interface of a CNI plugin leads nowhere
//
// Messages between speakers travel over the LAN. memberlist notices a change within seconds, and the API server reports
// one within milliseconds.
//
// The tests are either scenarios, which script a specific fault, or histories, which generate a random sequence of
// faults. Both are deterministic for a given seed.
//
// # Reading the code
//
//	sim.go                the cluster, and its event loop
//	node.go               what a test does to a node, and what it reads from one
//	speaker.go            one step of a speaker
//	cpu.go                speakers whose steps take time
//	apiserver.go          the API server and the controller
//	memberlist.go         the model of memberlist
//	network.go            switches and kernels
//	client.go             the clients, and the moves that they see
//	idleclient.go         clients that send no requests, one for each side of a partition
//	meter.go              for how long the clients get no answer, or two
//	health.go             hung nodes, and the checks that find them
//	otherlb.go            another load balancer on the nodes, as during a migration
//	connectionhandoff.go  the nftables rules for connection handoff
//	gate.go               the readiness gate
//	components.go         node components that stop and start separately, and how Kubernetes reacts
//	metallb.go            a model of MetalLB that goes through the same history
//	comparison.go         what the clients experience with each of the two
//	fingerprint.go        a hash of a whole run, to verify a refactoring
package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/replication"
)

// Config describes a cluster.
type Config struct {
	// Seed determines all delays and losses.
	Seed uint64
	// Nodes is the number of nodes, n1 to nN. Their speakers do not run until Cluster.Start.
	Nodes int
	// NoGateway leaves the LAN without a gateway. The second segment never has one.
	NoGateway bool
	// IPv6 gives all hosts IPv6 addresses only.
	IPv6 bool
	// IPv6Disabled leaves the nodes without link-local addresses, so their kernels answer no NDP. It excludes IPv6.
	IPv6Disabled bool
	// VLANs is the number of additional segments that share each node's port on the LAN; see VLAN.
	VLANs int
	// PrivateVLAN keeps the nodes from exchanging ARP and NDP with each other, so no node answers a liveness probe.
	PrivateVLAN bool
	// NoIPOnSecond leaves the nodes without any IP on the second segment. Groups for it name the interface.
	NoIPOnSecond bool
	// Large trades detail for speed, to simulate up to a thousand nodes. Clients send requests only in Cluster.Served,
	// broadcasts reach only the nodes that may react, and invariants are not checked.
	Large bool
	// Loss is the fraction of the packets between nodes that is lost, from 0 to 1.
	Loss float64
	// DeadInterval is that of liveness.Config; see also Cluster.SetDeadInterval. 0 means
	// liveness.MinDeadInterval, with which even short faults exercise the rules of the protocol.
	DeadInterval time.Duration
	// ProxyTimeout and ConnectionHandoffTimeout are those of election.Config.
	ProxyTimeout, ConnectionHandoffTimeout time.Duration
	// NoProbe turns off the probing of VIPs before they are announced: it sets l2.Config.Probe to 0.
	NoProbe bool
	// RateLimit is l2.Config.Limit.
	RateLimit int
	// NoHealthChecks turns off the checks of user space.
	NoHealthChecks bool
	// ClosedPorts are the daemons that a firewall hides from the other nodes: KubeProxy, Kubelet, or both.
	ClosedPorts []Component
	// Gated gives each speaker a readiness gate.
	Gated bool
	// AnnounceDelay is the Delay of that gate. 0 means the default.
	AnnounceDelay time.Duration
	// FixedDelays replaces each random delay with a third of its maximum. This keeps transcripts stable: otherwise, one
	// additional packet would consume a random number and change the timing of all later ones.
	FixedDelays bool
	// Fingerprint enables Cluster.Fingerprint.
	Fingerprint bool
	// Trace gets a line for each fault, update and move. Optional.
	Trace func(line string)
}

// Cluster is a simulated cluster. Time passes only in Run and Served. It is not safe for concurrent use.
type Cluster struct {
	// Moves are all moves so far. A test may reset it.
	Moves []Move
	// Takeovers are those that all speakers have reported so far, for their logs and metrics.
	Takeovers []election.Takeover
	// RulesHang means that no kernel applies new nftables rules.
	RulesHang bool
	// GatewayDown means that the gateway answers nothing.
	GatewayDown bool
	// ARPSuppression means that the switches answer the broadcast requests of nodes for a VIP from a cache.
	ARPSuppression bool
	// StrictARP means that a kernel answers ARP only for the IP of the interface that gets the request, as for NDP.
	StrictARP bool
	// LocalVIPs are the VIPs whose Services have externalTrafficPolicy Local; see RunKubernetes.
	LocalVIPs map[netip.Addr]bool

	// DropPacket reports whether the LAN loses a packet of any kind from one node to another. For the client and the
	// gateway, to is empty. memberlist does not notice these losses. Optional.
	DropPacket func(from, to model.NodeName) bool
	// DropMessage reports whether a message from one speaker to another is lost. Optional.
	DropMessage func(from, to model.NodeName, msg *replication.Message) bool
	// FilterNeighbourPacket is called for each ARP or NDP packet that a node or its kernel sends, and reports whether
	// the switch drops it. Optional.
	FilterNeighbourPacket func(from model.NodeName, p *l2.Packet) bool
	// OnSend is called with the number of datagrams whenever a speaker sends a message. Optional.
	OnSend func(from model.NodeName, datagrams int)
	// OnMessage is called for each receiver of each message, when the message is sent. Optional.
	OnMessage func(to model.NodeName, msg *replication.Message, lost bool)
	// WrapStep is called for each step of a speaker, and must call step once. It can measure the step, or look at its
	// result. Optional.
	WrapStep func(node model.NodeName, step func())

	cfg         Config
	rng         random
	now         time.Duration
	changedAt   time.Duration // when a fault last began or ended
	events      pace.TimerHeap[func()]
	fingerprint fingerprint

	nodes       []*node // n1 first
	byName      map[model.NodeName]*node
	sortedNames []model.NodeName
	nodeIPs     map[model.NodeName]netip.Addr // plans share the map
	segments    []segment                     // indexed by Segment

	groups        []announce.Group     // in the API server, sorted by key
	groupTable    election.Groups      // the same groups
	allCandidates []announce.Candidate // one for each node; groups share the slice

	everAnswered map[netip.Addr][]*node // the nodes that have ever answered for a VIP; only with Config.Large
}

// New returns a cluster without running speakers and without Services.
func New(cfg Config) *Cluster {
	c := &Cluster{
		cfg:          cfg,
		rng:          random(cfg.Seed),
		byName:       map[model.NodeName]*node{},
		nodeIPs:      map[model.NodeName]netip.Addr{},
		segments:     make([]segment, VLAN(cfg.VLANs)),
		everAnswered: map[netip.Addr][]*node{},
	}
	for i := range cfg.Nodes {
		n := &node{name: model.NodeName(fmt.Sprint("n", i+1)), host: firstNodeHost + uint16(i)}
		c.nodes = append(c.nodes, n)
		c.byName[n.name] = n
		c.nodeIPs[n.name] = c.address(LAN, n.host)
	}
	c.sortedNames = slices.Sorted(slices.Values(c.Nodes()))
	for _, name := range c.sortedNames {
		c.allCandidates = append(c.allCandidates, announce.Candidate{Node: name})
	}
	for i := range c.segments {
		c.segments[i].clientCache = map[netip.Addr]l2.MAC{}
		c.segments[i].replies = map[netip.Addr][]*node{}
		c.segments[i].idleClients = [2]idleClient{newIdleClient(Forwarding), newIdleClient(Partitioned)}
	}
	if !cfg.Large {
		c.every(clientInterval, c.resolveAll)
	}
	c.every(controllerInterval, c.runController)
	c.every(memberlistInterval, c.runMemberlist)
	return c
}

// Nodes returns the names of all nodes, from n1 to nN, in a new slice.
func (c *Cluster) Nodes() []model.NodeName {
	names := make([]model.NodeName, len(c.nodes))
	for i, n := range c.nodes {
		names[i] = n.name
	}
	return names
}

// Now returns how much simulated time has passed since New.
func (c *Cluster) Now() time.Duration { return c.now }

// Time returns the true wall-clock time of the simulation. The clocks of the nodes are ahead by up to maxClockSkew.
func (c *Cluster) Time() time.Time { return time.Unix(1_800_000_000, 0).Add(c.now) }

// Run lets simulated time pass, and runs all events that are due meanwhile.
func (c *Cluster) Run(d time.Duration) {
	end := c.now + d
	for {
		due, event, ok := c.events.Peek()
		if !ok || due > end {
			break
		}
		c.events.Pop()
		c.now = due
		event()
	}
	c.now = end
}

// After calls a function when that much simulated time has passed.
func (c *Cluster) After(d time.Duration, event func()) { c.events.Add(c.now+d, event) }

// every calls a function periodically, for the first time after one interval.
func (c *Cluster) every(interval time.Duration, event func()) {
	c.After(interval, func() {
		event()
		c.every(interval, event)
	})
}

// upTo returns a random duration that is less than limit.
func (c *Cluster) upTo(limit time.Duration) time.Duration {
	if c.cfg.FixedDelays {
		return limit / 3
	}
	return time.Duration(c.rng.next() % uint64(limit))
}

// noteChange records that a fault begins or ends now, and traces it.
func (c *Cluster) noteChange(format string, args ...any) {
	c.changedAt = c.now
	c.trace(format, args...)
}

func (c *Cluster) trace(format string, args ...any) {
	if c.cfg.Trace != nil {
		c.cfg.Trace(fmt.Sprintf("%8.3f ", c.now.Seconds()) + fmt.Sprintf(format, args...))
	}
}

// random is the SplitMix64 generator. Pure packages, such as this one, must not import math/rand.
type random uint64

func (r *random) next() uint64 {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}
