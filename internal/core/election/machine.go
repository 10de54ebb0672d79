// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ring"
)

// Machine is the election on one node. In each step, call Tick, then any input methods, then Ready. It is not safe for
// concurrent use.
//
// A Machine decides nothing itself. It passes each input to the part that it concerns, and runs the parts in order.
// Each part uses only those that are listed before it.
type Machine struct {
	*view
	replicator *replication.Replicator

	cluster           *cluster           // the nodes, and their interfaces for each VIP
	scheduler         *scheduler         // when each group is reconciled
	local             *localNode         // this node's NICs
	plan              *groupPlan         // the groups
	ranker            *ranker            // which nodes suit a group
	claims            *claimWriter       // writes and sends claims
	sync              *synchronizer      // whether the table can be trusted
	gate              *gate              // which groups this node is ready to take
	responder         *responderLink     // what to answer, and the results of VIP probes
	connectionHandoff *connectionHandoff // previous owners
	reporter          *statusReporter    // the Status
	elector           *elector           // the rules

	keepalive Keepalive
	extension extensionState
	ready     Ready // collects the output of the current step
}

// New returns a Machine. It does nothing until it has both a plan and interfaces. It panics if cfg.Self is empty.
func New(cfg Config) *Machine {
	if cfg.Self == "" {
		panic("election: Config.Self is empty")
	}
	m := &Machine{view: &view{cfg: cfg, table: replication.NewTable()}}
	m.cluster = &cluster{
		view:     m.view,
		self:     ring.PositionOf(cfg.Self),
		subnets:  subnetIndex{},
		segments: segmentIndex{},
	}
	m.peers = liveness.New(cfg.Liveness, m.cluster)
	replicatorConfig := replication.Config{Self: cfg.Self, Seed: cfg.Liveness.Clock}
	m.replicator = replication.NewReplicator(replicatorConfig, m.table, m.peers)
	m.addInputParts()
	m.addOutputParts()
	return m
}

// addInputParts creates the parts that keep track of the plan, the nodes and the table.
func (m *Machine) addInputParts() {
	m.scheduler = &scheduler{view: m.view}
	m.local = &localNode{view: m.view}
	m.plan = &groupPlan{view: m.view, replicator: m.replicator, cluster: m.cluster, scheduler: m.scheduler}
	m.ranker = &ranker{view: m.view, cluster: m.cluster, scheduler: m.scheduler}
	m.claims = &claimWriter{view: m.view, replicator: m.replicator, cluster: m.cluster, ranker: m.ranker}
	m.sync = &synchronizer{
		view:      m.view,
		cluster:   m.cluster,
		scheduler: m.scheduler,
		local:     m.local,
		plan:      m.plan,
		claims:    m.claims,
	}
}

// addOutputParts creates the parts that contribute to Ready.
func (m *Machine) addOutputParts() {
	m.gate = &gate{view: m.view}
	m.responder = &responderLink{
		view:      m.view,
		cluster:   m.cluster,
		scheduler: m.scheduler,
		local:     m.local,
		plan:      m.plan,
		claims:    m.claims,
		gate:      m.gate,
	}
	m.connectionHandoff = &connectionHandoff{
		view:       m.view,
		replicator: m.replicator,
		cluster:    m.cluster,
		scheduler:  m.scheduler,
		local:      m.local,
		plan:       m.plan,
		sync:       m.sync,
	}
	m.reporter = &statusReporter{
		view:    m.view,
		cluster: m.cluster,
		local:   m.local,
		plan:    m.plan,
		sync:    m.sync,
	}
	m.elector = &elector{
		view:              m.view,
		replicator:        m.replicator,
		cluster:           m.cluster,
		scheduler:         m.scheduler,
		local:             m.local,
		plan:              m.plan,
		ranker:            m.ranker,
		claims:            m.claims,
		sync:              m.sync,
		responder:         m.responder,
		gate:              m.gate,
		connectionHandoff: m.connectionHandoff,
		ready:             &m.ready,
	}
}

// Tick sets the current time. A long gap since the last Tick or Keepalive.Beat tells the machine that its process
// was paused.
func (m *Machine) Tick(now time.Time) {
	m.now = now
	m.replicator.Tick(now)
	m.sync.detectPause(m.keepalive.gapStart())
	m.peers.Tick(now)
	m.startKeepalive()
}

// Ready does the work that is due, and returns the output. It also extends the time until which the ARP and NDP
// responder may answer; see Lease.
func (m *Machine) Ready() Ready {
	m.sync.expireResync() // after the inputs, which may include the awaited heartbeat
	m.sync.renewLease()
	if !m.running() {
		return Ready{}
	}
	heartbeats := m.converge()
	m.housekeeping()
	m.responder.emit(&m.ready)
	m.connectionHandoff.emit(&m.ready)
	m.emitNetwork()
	m.emitMessages(heartbeats)
	ready := m.ready
	m.ready = Ready{}
	return ready
}

// converge runs the failure detector and reconciles groups, and returns the heartbeats to send. Reconciling can change
// which peers are monitored, so it repeats until that set is stable. A newly monitored peer thus receives its first
// heartbeat and probe in the same step. A sweep reconciles all groups that a change of a node may affect; a lazy one
// first waits for the current sweep to end.
func (m *Machine) converge() (heartbeats []liveness.Heartbeat) {
	m.scheduler.work = 0
	for {
		detected := m.peers.Ready()
		heartbeats = append(heartbeats, detected.Heartbeats...)
		m.ready.Probes = append(m.ready.Probes, detected.Probes...)
		m.ready.UserSpaceChecks = append(m.ready.UserSpaceChecks, detected.UserSpaceChecks...)
		if detected.Changed {
			m.scheduler.requestSweep()
		}
		if detected.AnySpeakerChanged {
			m.scheduler.requestLazySweep()
			m.extension.stale = true
		}
		m.sync.expireJoin()
		m.publishRecord()
		m.elector.reconcileDueGroups()
		if !m.scheduler.reselectPeers {
			return heartbeats
		}
		m.selectPeers()
	}
}

// housekeeping runs the periodic tasks, at most once per housekeepingInterval. While several nodes have failed
// together, it reselects the monitored peers, because others that seem alive may have failed too.
func (m *Machine) housekeeping() {
	if m.now.Sub(m.scheduler.lastHousekeeping) < housekeepingInterval {
		return
	}
	m.scheduler.lastHousekeeping = m.now
	if m.peers.CorrelatedFailure() {
		m.selectPeers()
	}
	// The status also depends on the age of heartbeats and health checks, which changes without an event.
	m.reporter.update(&m.ready)
	m.replicator.Expire()
}

// selectPeers tells the failure detector which peers this node needs monitored. It then updates the status and the
// responder's settings, which depend on the monitored peers.
func (m *Machine) selectPeers() {
	monitored := m.peers.SelectPeers(liveness.Demand{
		Self:          m.cfg.Self,
		Speakers:      m.cluster.speakers,
		Wanted:        m.wantedPeers,
		Required:      m.connectionHandoff.previousOwnersToMonitor(),
		VIPInterfaces: m.local.vipInterfaces(m.plan, m.cluster),
		Idle:          m.idle(),
	})
	m.scheduler.reselectPeers = false
	m.reporter.update(&m.ready)
	m.responder.updateSettings(monitored)
}

// idle reports whether this node can do without heartbeats (section 4.2): it neither owns nor backs up any group,
// monitors no node for the Extension, and is not waiting for the table.
func (m *Machine) idle() bool {
	isolated := func(nic *nicState) bool { return nic.Up && nic.isolated }
	if m.sync.state != synced || slices.ContainsFunc(m.local.interfaces, isolated) {
		return false
	}
	return len(m.extension.Monitor) == 0 && m.plan.census.withDuty == 0
}

// wantedPeers yields the nodes to monitor: the owners of the groups that this node backs up, other nodes that answer
// for a group that it owns (for example, because they still run MetalLB; see incumbent.go), and Extension.Monitor.
func (m *Machine) wantedPeers(yield func(model.NodeName) bool) {
	nodes := m.plan.census.monitored.nodes()
	for g := range m.plan.census.disputed.Values() {
		if node := g.replyingNode(m.now); node != "" {
			nodes = append(nodes, node)
		}
	}
	for _, node := range append(nodes, m.extension.Monitor...) {
		if !yield(node) {
			return
		}
	}
}

// running reports whether the machine has both a plan and interfaces.
func (m *Machine) running() bool { return m.plan.received && m.local.interfaces != nil }

// Next returns when the next step is due: at most a heartbeat interval from now. Call it after Ready.
func (m *Machine) Next() time.Time {
	if !m.running() {
		return m.now.Add(liveness.MinHeartbeatInterval)
	}
	next := m.peers.Next()
	if due, ok := m.scheduler.nextDue(); ok {
		next = pace.Earlier(next, due)
	}
	if m.responder.probing {
		next = pace.Earlier(next, m.now.Add(probeResultInterval))
	}
	return next
}

// Work returns how much the last step has done, in the units of maxWorkPerStep. Simulations derive its cost from that.
func (m *Machine) Work() int { return m.scheduler.work }

// SetMember records whether memberlist considers the speaker of a node alive.
func (m *Machine) SetMember(node model.NodeName, member bool) {
	if member && !m.cluster.hasRecord(node) {
		// The speaker has started, but publishes no record until it has its first plan.
		m.sync.lastArrival = m.now
	}
	m.peers.SetMember(node, member)
}

// Stop begins the shutdown of this speaker; keep stepping until Done. If the node is leaving the cluster, the speaker
// switches over its groups first. Otherwise they stay with the node, and the backups proxy until a new speaker runs.
// A speaker that leaves while it is joining has no table to switch over from, and its backups treat it as crashed.
func (m *Machine) Stop(leaving bool) {
	if leaving {
		m.local.lifecycle = leavingCluster
	} else {
		m.local.lifecycle = restarting
	}
	m.scheduler.requestSweep()
}

// Done reports whether the shutdown is complete: all groups are reconciled, and none is waiting for another node to
// accept it. Call it after Ready.
func (m *Machine) Done() bool {
	if m.local.lifecycle == operating || m.scheduler.exhausted() || m.NeedsResponderState() {
		return false
	}
	return !slices.ContainsFunc(m.plan.groups, func(g *group) bool { return g.state == Offering })
}

// NodeAddr returns the IP at which another node is probed and checked. It is not valid if the plan has none.
func (m *Machine) NodeAddr(node model.NodeName) netip.Addr { return m.cluster.SpeakerAddr(node) }

// ReceiveUserSpaceResult records the result of a check requested in Ready.UserSpaceChecks.
func (m *Machine) ReceiveUserSpaceResult(node model.NodeName, result liveness.UserSpaceResult) {
	m.peers.ReceiveUserSpaceResult(node, result)
}

// Liveness returns what this node knows of the other nodes.
func (m *Machine) Liveness() liveness.View { return m.peers.View() }

// Claims returns all claims in this node's table, sorted by VIP.
func (m *Machine) Claims() []replication.Claim { return m.table.Claims() }

// publishRecord publishes the record of this node, if it has changed.
func (m *Machine) publishRecord() {
	for _, nic := range m.local.interfaces {
		m.sync.updateIsolation(nic)
	}
	nics := m.local.publishedInterfaces()
	record := replication.NodeRecord{Stage: m.sync.stage(), Interfaces: nics}
	record.Extension = m.extension.Data
	if change, changed := m.replicator.Publish(record); changed {
		m.cluster.onRecordChanged(change)
		m.scheduler.requestSweep()
	}
}
