// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/replication"
)

// Machine is the election on one node. In each step, call Tick, then any input methods, then Ready. It is not safe for
// concurrent use.
type Machine struct {
	cfg Config
	// grace is by how much the configured dead interval exceeds the default.
	grace time.Duration
	now   time.Time

	peers      *liveness.Detector
	table      *replication.Table // read here, written through the replicator
	replicator *replication.Replicator

	local     localNode
	sync      syncStatus
	coldStart coldStart
	cluster   cluster
	plan      groupPlan
	scheduler scheduler
	health    healthChecks

	// reselectPeers means that the set of peers to monitor, or the status, may be out of date.
	reselectPeers bool
	responder     responderOutput
	draining      drainingOutput
	extension     extensionState
	reporter      statusReporter
	ready         Ready // collects the output of the current step
}

// New returns a Machine. It does nothing until it has both a plan and interfaces. It panics if cfg.Self is empty.
func New(cfg Config) *Machine {
	if cfg.Self == "" {
		panic("election: Config.Self is empty")
	}
	table := replication.NewTable()
	m := &Machine{
		cfg:       cfg,
		grace:     max(0, cfg.Liveness.DeadInterval-liveness.DefaultDeadInterval),
		table:     table,
		coldStart: coldStart{active: true},
		cluster:   newCluster(cfg.Self, table),
	}
	m.peers = liveness.New(cfg.Liveness, &m.cluster)
	m.replicator = replication.NewReplicator(
		replication.Config{Self: cfg.Self, Seed: cfg.Liveness.Clock},
		table,
		m.peers,
	)
	m.health = newHealthChecks(m)
	return m
}

// Tick sets the current time. A long gap since the last Tick tells the machine that its process was paused.
func (m *Machine) Tick(now time.Time) {
	previous := m.now
	m.now = now
	m.replicator.Tick(now)
	m.detectPause(previous)
	m.expireResync()
	m.peers.Tick(now)
	m.health.checker.Tick(now)
}

// Ready does the work that is due, and returns the output.
func (m *Machine) Ready() Ready {
	m.renewLease()
	if !m.running() {
		return Ready{}
	}
	m.runHealthChecks()
	heartbeats := m.converge()
	m.housekeeping()
	m.emitResponder()
	m.emitAssignments()
	m.emitNetwork()
	m.emitMessages(heartbeats)
	ready := m.ready
	m.ready = Ready{}
	return ready
}

// converge runs the failure detector and reconciles groups until the set of monitored peers is stable. So a peer that
// is monitored for the first time gets its first heartbeat and probe in this step. It returns the heartbeats to send.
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
		m.expireJoin()
		m.publishRecord()
		m.reconcileDueGroups()
		if !m.reselectPeers {
			return heartbeats
		}
		m.selectPeers()
	}
}

// housekeeping does what depends on time alone and is not urgent.
func (m *Machine) housekeeping() {
	if m.now.Sub(m.scheduler.lastHousekeeping) < housekeepingInterval {
		return
	}
	m.scheduler.lastHousekeeping = m.now
	m.expireColdStart()
	if m.reporter.omitsLatePeer || m.peers.CorrelatedFailure() {
		m.selectPeers()
	}
	m.replicator.Expire()
	m.updateWithdrawn()
}

// selectPeers tells the failure detector which peers this node depends on, and updates what follows from its choice.
func (m *Machine) selectPeers() {
	monitored := m.peers.SelectPeers(liveness.Demand{
		Self:          m.cfg.Self,
		Speakers:      m.cluster.speakers,
		Wanted:        m.wantedPeers,
		Required:      m.previousOwnersToMonitor(),
		VIPInterfaces: m.vipInterfaces(),
	})
	m.reselectPeers = false
	m.expireColdStart()
	m.updateStatus()
	m.updateResponderSettings(monitored)
}

// wantedPeers yields the owner of each group that this node is a backup of, each node that answers for a group of this
// node, and the nodes of the Extension.
func (m *Machine) wantedPeers(yield func(model.NodeName) bool) {
	for _, g := range m.plan.groups {
		if node := cmp.Or(g.monitor.owner, m.replyingNode(g)); node != "" && !yield(node) {
			return
		}
	}
	for _, node := range m.extension.Monitor {
		if !yield(node) {
			return
		}
	}
}

// running reports whether the machine has both a plan and interfaces.
func (m *Machine) running() bool { return m.plan.received && m.local.interfaces != nil }

// alive reports whether a node is this one, or one whose speaker is alive.
func (m *Machine) alive(node model.NodeName) bool { return m.peers.Alive(node) || node == m.cfg.Self }

// Next returns when the next step is due: at most liveness.HeartbeatInterval from now. Call it after Ready.
func (m *Machine) Next() time.Time {
	if !m.running() {
		return m.now.Add(liveness.HeartbeatInterval)
	}
	if due, ok := m.scheduler.nextDue(); ok {
		return pace.Earlier(m.peers.Next(), due)
	}
	return m.peers.Next()
}

// SetMember tells whether memberlist considers the speaker of a node alive.
func (m *Machine) SetMember(node model.NodeName, member bool) { m.peers.SetMember(node, member) }

// Stop begins the shutdown of this speaker; keep stepping until Done. If the node is leaving the cluster, the speaker
// hands over its groups first. Otherwise they stay with the node, and the backups proxy until a new speaker runs.
func (m *Machine) Stop(leaving bool) {
	if leaving {
		m.local.lifecycle = leavingCluster
	} else {
		m.local.lifecycle = restarting
	}
	m.scheduler.requestSweep()
}

// Done reports whether the shutdown is complete: all groups are reconciled, and none is on offer. Call it after Ready.
func (m *Machine) Done() bool {
	if m.local.lifecycle == operating || m.scheduler.exhausted() || m.NeedsResponderState() {
		return false
	}
	return !slices.ContainsFunc(m.plan.groups, func(g *group) bool { return g.state == Offering })
}

// Liveness returns what this node knows of the other nodes.
func (m *Machine) Liveness() liveness.View { return m.peers.View() }

// Claims returns all claims in this node's table, sorted by VIP.
func (m *Machine) Claims() []replication.Claim { return m.table.Claims() }
