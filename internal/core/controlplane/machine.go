// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// Translation describes the kernel's DNAT rules for one VIP (rule 3 in the package comment).
type Translation struct {
	// From is the VIP, and To is the node's own IP.
	From, To netip.Addr
	// APIPort and NodePorts are the ports that are translated, as in Config.
	APIPort   uint16
	NodePorts model.PortRange
	// Interface is where client packets arrive. Packets for APIPort are translated even if the node is not serving. On
	// a bridge, netfilter can also see frames that are only passing through, so a frame must be addressed to MAC. The
	// zero MAC matches all frames.
	Interface string
	MAC       l2.MAC
	Local     LocalTraffic
}

// LocalTraffic says where the connections of a node's own processes and Pods to the VIP go.
type LocalTraffic uint8

// The values of LocalTraffic.
const (
	// ToOwner sends them to the node that serves. Existing connections to the node's own API server are reset.
	ToOwner LocalTraffic = iota
	// ToSelf keeps them on this node, which serves: the VIP is a local address. So the kernel resets existing
	// connections to another node.
	ToSelf
	// ToSelfTemporarily sends new connections to the API port to the node's own API server, and resets none. It applies
	// while the serving node is unreachable: this node may then proxy ARP and NDP for it, and would not receive its own
	// replies.
	ToSelfTemporarily
)

// Work is the result of one Step. Send and Tickle are one-time actions; the other fields are the complete desired
// state.
type Work struct {
	// Plan is the new plan for the failover engine (package election). It is nil if the plan has not changed, and
	// always nil in BGP mode.
	Plan *election.Plan
	// BGP contains the sessions that this process runs itself, as opposed to those that it yields to the speaker.
	BGP bgp.Desired
	// Rules are the desired DNAT rules. An empty slice removes all rules, whereas nil leaves them as they are. Rules is
	// nil while the node does not know who is serving, so that a restart keeps the previous process's rules.
	Rules []Translation
	// Send are the hellos to send.
	Send []Envelope
	// Tickle are the connections whose clients get a tickle ACK, which provokes a reset if the connection is stale.
	Tickle []model.Connection
}

// Host is the part of the configuration that differs from node to node.
type Host struct {
	// Name is the host name.
	Name string
	Attachment
	// Password is the TCP-MD5 password for BGP, or empty.
	Password string
	// Served means that the kernel still has the rules of a serving node, from the previous process.
	Served bool
	// Unsupported is what the kernel lacks.
	Unsupported Unsupported
}

// Machine decides what this node does for the control-plane VIP. It is not safe for concurrent use.
type Machine struct {
	cfg        Config
	vips       []netip.Addr // Config.Sorted
	attachment Attachment
	mac        l2.MAC // of the attachment's interface
	// recoveryTime is how long the attachment's interface may lose packets while a bond below it fails over. The other
	// nodes are assumed to have similar bonds.
	recoveryTime time.Duration
	password     string // Host.Password
	started      time.Time

	self   Node
	health healthHistory // of this node's API server
	peers  map[netip.Addr]*peer
	// servedElsewhere means that, as far as this node knows, another host was the last to serve the VIP.
	servedElsewhere bool
	lastPlan        *election.Plan

	problems problems
	hellos   helloSender
	resets   connectionResets
	routers  []routerSession
}

// New returns the Machine of a node. The Config must be valid.
func New(now time.Time, cfg Config, host Host) *Machine {
	m := &Machine{
		cfg:        cfg,
		vips:       cfg.Sorted(),
		attachment: host.Attachment,
		password:   host.Password,
		started:    now,
		self: Node{
			Name:          host.Name,
			Addr:          host.Addr(),
			Interface:     host.Interface,
			PreviousOwner: host.Served && !cfg.usesBGP(),
			Serving:       host.Served && cfg.usesBGP(),
		},
		problems: host.Unsupported.problems(),
		health:   newHealthHistory(now),
		peers:    map[netip.Addr]*peer{},
		hellos:   helloSender{replies: map[netip.Addr]int64{}},
		resets:   connectionResets{tracker: connreset.NewTracker(Name(host.Addr()), Retention)},
	}
	for _, addr := range cfg.Routers {
		m.routers = append(m.routers, routerSession{Router: Router{Addr: addr}})
	}
	return m
}

// Name returns the name that identifies the node with the given IP in the election. Host names are unsuitable, because
// they may be unset, or identical on cloned hosts.
func Name(addr netip.Addr) model.NodeName { return model.NodeName(addr.String()) }

// Probed takes the result of a health check of this node's API server.
func (m *Machine) Probed(now time.Time, result ProbeResult) {
	m.health.add(now, result)
	m.problems.credentials = result.CredentialsProblem
}

// Step returns the work that is due. Call it after each input, and at least every Interval.
func (m *Machine) Step(now time.Time) Work {
	peers, reachable := m.updatePeers(now)
	var work Work
	m.self.Best, m.self.Worst = m.health.rate(now)
	m.applyProblems(now, reachable)
	if now.Sub(m.started) >= startupDelay {
		m.decide(now, peers, reachable, &work)
	}
	work.Tickle = m.dueTickles(now, reachable)
	work.Send = m.dueHellos(now, peers, reachable)
	return work
}

// updatePeers applies the timeouts for hellos. It returns all peers and the reachable ones, both sorted by IP.
func (m *Machine) updatePeers(now time.Time) (peers, reachable []*peer) {
	maps.DeleteFunc(m.peers, func(_ netip.Addr, p *peer) bool { return now.Sub(p.lastHello) >= Retention })
	peers = m.sortedPeers()
	// Giving up on the owner resets this node's connections to it, so a pause that moves no VIP must not cause that.
	timeout := max(DeadInterval, HelloInterval+m.cfg.FailoverAfter) + m.recoveryTime
	for _, p := range peers {
		p.Unreachable = now.Sub(p.lastHello) >= timeout
		if !p.Unreachable {
			reachable = append(reachable, p)
		}
	}
	return peers, reachable
}

func (m *Machine) sortedPeers() []*peer {
	return slices.SortedFunc(maps.Values(m.peers), func(a, b *peer) int { return a.Addr.Compare(b.Addr) })
}

// bestCase returns the Health that another node must exceed to take the VIP from this one. If this node has the VIP and
// its API server denies the health check, the server is assumed to be ready. Otherwise, rolling out credentials node by
// node would move the VIP to the first node that gets them.
func (m *Machine) bestCase(now time.Time) Health {
	hasVIP := m.self.Serving || m.self.PreviousOwner
	if hasVIP && m.self.Best == Responding && now.Sub(m.health.lastDenied) < Window {
		return Ready
	}
	return m.self.Best
}

// decide fills in work.BGP, work.Plan and work.Rules.
func (m *Machine) decide(now time.Time, peers, reachable []*peer, work *Work) {
	if m.cfg.usesBGP() {
		m.self.Serving = m.shouldAnnounce(now, reachable)
		work.BGP = m.desiredSessions(now, peers)
	}
	othersServe := m.othersServe(reachable)
	if m.self.Serving {
		m.servedElsewhere = false
		m.self.PreviousOwner = false
	} else if othersServe {
		m.servedElsewhere = true
		m.self.PreviousOwner = false
	}
	if !m.cfg.usesBGP() {
		work.Plan = m.changedPlan(now, peers)
	}
	work.Rules = m.rules(othersServe)
}

// othersServe reports whether another host serves the VIP now, or must be assumed to.
func (m *Machine) othersServe(reachable []*peer) bool {
	assumed := m.cfg.usesBGP() || m.problems.conflict != "" || m.self.Ineligible
	return assumed || slices.ContainsFunc(reachable, isServing)
}

// rules returns the value for Work.Rules (rule 3).
func (m *Machine) rules(othersServe bool) []Translation {
	var local LocalTraffic
	switch {
	case m.problems.vipOnInterface != "":
		// Remove all rules, so that they do not divert clients from a process that listens on the VIP, such as HAProxy.
		return []Translation{}
	case m.self.Serving:
		local = ToSelf
	case !m.servedElsewhere:
		return nil
	case !othersServe && m.self.Best >= Responding:
		local = ToSelfTemporarily
	default:
		local = ToOwner
	}
	rules := make([]Translation, len(m.vips))
	for i, vip := range m.vips {
		rules[i] = Translation{
			From:      vip,
			To:        m.attachment.Own[i].Addr(),
			APIPort:   m.cfg.APIPort,
			NodePorts: m.cfg.NodePorts,
			Interface: m.attachment.Interface,
			MAC:       m.mac,
			Local:     local,
		}
	}
	return rules
}

// changedPlan returns the plan for the election, or nil if it is the same as last time.
func (m *Machine) changedPlan(now time.Time, peers []*peer) *election.Plan {
	plan := m.plan(now, peers)
	if reflect.DeepEqual(plan, m.lastPlan) {
		return nil
	}
	m.lastPlan = plan
	return plan
}

// plan gives each node a score for its health (rule 2). The election moves a VIP only to a higher score. The owner
// rates itself by its best recent health and the others by their worst, so the VIP stays if all API servers degrade
// together.
func (m *Machine) plan(now time.Time, peers []*peer) *election.Plan {
	// The VIPs are always tentative, that is, subject to duplicate address detection. After a power failure, no state
	// is left to prove that they belong to this cluster.
	group := announce.Group{Key: m.vips[0], Addresses: m.vips, Tentative: m.vips, IDs: []uint64{1}}
	// The failover engine takes the VIP from an owner if neither its "speaker vip" process nor its API server responds
	// (rule 2). NoHealthChecks turns that off: it is pointless if this node's API server does not respond either.
	group.NoHealthChecks = m.self.Best < Responding
	plan := &election.Plan{Speakers: map[model.NodeName]netip.AddrPort{}}
	add := func(n *Node, health Health) {
		name := Name(n.Addr)
		plan.Nodes = append(plan.Nodes, name)
		if n.Ineligible {
			return
		}
		candidate := announce.Candidate{Node: name, Score: n.score(health), Interfaces: []string{n.Interface}}
		group.Candidates = append(group.Candidates, candidate)
		if n.PreviousOwner {
			group.Owner = max(group.Owner, name)
		}
	}
	ownHealth := m.bestCase(now)
	if m.servedElsewhere {
		ownHealth = m.self.Worst // as the others rate this node, so that all agree on the backup
	}
	add(&m.self, ownHealth)
	for _, p := range peers {
		add(&p.Node, p.Worst)
		plan.Speakers[p.id] = netip.AddrPortFrom(p.Addr, m.cfg.Port)
	}
	slices.Sort(plan.Nodes)
	slices.SortFunc(group.Candidates, func(a, b announce.Candidate) int { return cmp.Compare(a.Node, b.Node) })
	plan.Groups = election.GroupsOf(group)
	return plan
}

// Interface returns the name of the interface on which this node announces the VIPs.
func (m *Machine) Interface() string { return m.self.Interface }
