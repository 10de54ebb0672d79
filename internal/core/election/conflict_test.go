// SPDX-License-Identifier: Apache-2.0

package election

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// The simulation in testing/sim tests most rules of this package, in whole clusters. These tests need an order of
// events that it does not produce.

// afterTakeover returns the machine of one of forty nodes, which has just taken a group from the first of the others.
// It monitors nobody.
func afterTakeover() (m *Machine, g *group, others []model.NodeName) {
	rng := rand.New(rand.NewPCG(1, 1))
	m, p := newMachineWithPeers(rng)
	randomizeNodes(rng, m)
	others = slices.DeleteFunc(slices.Clone(p.Nodes), func(n model.NodeName) bool { return n == m.cfg.Self })
	for i, node := range others {
		m.SetMember(node, i > 0)
	}
	addrs := []netip.Prefix{netip.MustParsePrefix("10.0.0.99/24")}
	m.SetInterfaces([]LocalNIC{{NICRecord: replication.NICRecord{Name: "eth0", Up: true, Addrs: addrs}}})
	m.peers.Ready()
	m.sync.becomeSynced()
	m.publishRecord()
	g = m.plan.groups[0]
	receiveClaim(m, g, others[0], 1)
	m.cluster.updateOnSubnet(g)
	m.elector.takeOver(g, m.claim(g), CauseNodeFailed, false)
	return m, g, others
}

// receiveClaim delivers a node's claim on a group to a machine.
func receiveClaim(m *Machine, g *group, owner model.NodeName, epoch uint64) {
	c := replication.Claim{VIP: g.Key, Epoch: epoch, Owner: owner, ServiceID: g.IDs[0], Announced: true}
	m.Receive(&replication.Message{Sender: owner, Claims: []replication.Claim{c}})
}

// flushTo flushes a machine's outbox, and returns the entries that it sends to one node alone.
func flushTo(m *Machine, to model.NodeName) *replication.Message {
	msg := &replication.Message{Sender: m.cfg.Self}
	for _, e := range m.replicator.Flush() {
		if slices.Equal(e.To, []model.NodeName{to}) {
			msg.Add(&e.Message)
		}
	}
	return msg
}

// An owner receives a newer claim from a node that it does not monitor. If it has only just taken over, it must yield.
// Otherwise, after a partition that it has not noticed, it would count all nodes as being on its side, and win against
// the side that is really larger.
func TestLateBackupYields(t *testing.T) {
	t.Parallel()
	for after, defends := range map[time.Duration]bool{time.Millisecond: false, time.Minute: true} {
		m, g, others := afterTakeover()
		m.now = m.now.Add(after) // not Tick, which would take that for a pause
		m.replicator.Tick(m.now)
		receiveClaim(m, g, others[1], 9)
		m.elector.reconcile(g)
		if c := m.claim(g); (c.Owner == m.cfg.Self) != defends {
			t.Errorf("%v after it took over, %s has the claim %+v", after, m.cfg.Self, c)
		}
	}
}

// During a partition, a group moves from A to B, and then to C. Only B knows that A may still be answering, so B sends
// it C's claim when the partition heals.
func TestFirstOwnerIsInformed(t *testing.T) {
	t.Parallel()
	for name, meet := range map[string]func(m *Machine, g *group, first model.NodeName){
		"the first owner is back": func(m *Machine, g *group, first model.NodeName) {
			m.SetMember(first, true)
			m.elector.reconcile(g)
		},
		"the first owner sends its claim": func(m *Machine, g *group, first model.NodeName) {
			receiveClaim(m, g, first, 1)
		},
	} {
		m, g, others := afterTakeover()
		receiveClaim(m, g, others[1], 9)
		m.elector.reconcile(g)
		m.replicator.Flush()
		m.Tick(m.now.Add(time.Millisecond))
		meet(m, g, others[0])
		if sent := flushTo(m, others[0]).Claims; len(sent) != 1 || sent[0].Owner != others[1] {
			t.Errorf("%s: it is sent %+v, want the claim of %s", name, sent, others[1])
		}
	}
}

// The interface of an owner was isolated for a moment, and only that update has reached a backup. The backup sends the
// owner the record that it is about to act on, and the owner corrects it.
func TestStaleRecordMovesNothing(t *testing.T) {
	t.Parallel()
	owner, g, others := afterTakeover()
	owner.replicator.Flush()
	c := owner.claim(g)
	stale := owner.table.Record(c.Owner)
	stale.Version--
	stale.Interfaces = slices.Clone(stale.Interfaces)
	stale.Interfaces[0].Up = false
	stale.Interfaces[0].Isolated = true

	backup := New(Config{Self: others[1]})
	backup.Tick(owner.now)
	_, plan := newMachineWithPeers(rand.New(rand.NewPCG(1, 1)))
	plan.Speakers = map[model.NodeName]netip.AddrPort{c.Owner: {}}
	backup.SetPlan(plan)
	backup.SetInterfaces([]LocalNIC{})
	backup.SetMember(c.Owner, true)
	backup.Receive(&replication.Message{Sender: others[2], Records: []replication.NodeRecord{stale}})
	g = backup.plan.groups[0]
	backup.cluster.updateOnSubnet(g)
	if f, _ := backup.elector.findFailover(g, c); f.cause != CauseInterfaceDown {
		t.Fatalf("with the stale record, the cause is %q", f.cause)
	}
	owner.Receive(flushTo(backup, c.Owner))
	backup.Receive(flushTo(owner, backup.cfg.Self))
	if f, found := backup.elector.findFailover(g, c); found {
		t.Errorf("the backup takes over, with the cause %s", f.cause)
	}
}
