// SPDX-License-Identifier: Apache-2.0

package connreset

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// Tracker knows the connections of this node and those that other nodes have reported. It decides when to report and
// when to tickle them: to send the client a TCP ACK that provokes a reply, which the new owner of the control-plane VIP
// answers with a reset. It is not safe for concurrent use.
type Tracker struct {
	self      model.NodeName
	retention time.Duration

	local      []model.Connection // as given to SetLocal
	localByVIP connectionTable    // the same connections, for tickling
	peers      map[model.NodeName]*peer

	// unsent is the rest of the current round of pages. A round reports all local connections once.
	unsent []Page
}

// peer is what another node has reported.
type peer struct {
	lastReport  time.Time
	connections connectionTable
}

// NewTracker returns the Tracker of the node self. It keeps the connections of another node for retention after that
// node's last report.
func NewTracker(self model.NodeName, retention time.Duration) *Tracker {
	return &Tracker{
		self:       self,
		retention:  retention,
		localByVIP: connectionTable{},
		peers:      map[model.NodeName]*peer{},
	}
}

// SetLocal replaces the list of connections that go through this node. The caller must not modify the slice afterwards.
func (t *Tracker) SetLocal(connections []model.Connection) {
	t.local = connections
	t.localByVIP.deleteFunc(func(model.Connection) bool { return true })
	for _, c := range connections {
		t.localByVIP.add(c)
	}
}

// NextPages returns up to limit pages of the local connections, to send to all other nodes now. After the last page
// of a round, the next call begins another one.
func (t *Tracker) NextPages(limit int) []Page {
	if len(t.unsent) == 0 {
		t.unsent = paginate(t.local)
	}
	n := min(len(t.unsent), limit)
	pages := t.unsent[:n]
	t.unsent = t.unsent[n:]
	return pages
}

// Receive takes a page that another node has reported. It replaces that node's connections from the client ports that
// the page covers.
func (t *Tracker) Receive(now time.Time, sender model.NodeName, page Page) {
	p := t.peers[sender]
	if p == nil {
		p = &peer{connections: connectionTable{}}
		t.peers[sender] = p
	}
	p.lastReport = now
	p.connections.deleteFunc(page.covers)
	for _, c := range page.Connections {
		if page.covers(c) {
			p.connections.add(c)
		}
	}
}

// Step returns the connections to tickle now, sorted. A series of tickle ACKs begins when the policy returns an Action
// for some connections, and ends early when it returns the zero Action. Call Step about every 100 ms.
func (t *Tracker) Step(now time.Time, policy Policy) []model.Connection {
	maps.DeleteFunc(t.peers, func(_ model.NodeName, p *peer) bool { return now.Sub(p.lastReport) >= t.retention })
	due := t.localByVIP.step(now, t.self, policy)
	for node, p := range t.peers { // sorted below
		due = append(due, p.connections.step(now, node, policy)...)
	}
	slices.SortFunc(due, compareConnections)
	return slices.Compact(due)
}

// RestartSeries restarts every series of tickle ACKs at the next Step, including those that have finished.
func (t *Tracker) RestartSeries() {
	t.localByVIP.cancelSeries()
	for _, p := range t.peers { // in any order
		p.connections.cancelSeries()
	}
}

// Standby counts the connections that other nodes have reported.
func (t *Tracker) Standby() (n int) {
	for _, p := range t.peers { // in any order
		for _, v := range p.connections {
			n += len(v.connections)
		}
	}
	return n
}

// connectionTable has the connections of one node, by VIP.
type connectionTable map[netip.Addr]*vipConnections

// vipConnections are the connections of one node to one VIP.
type vipConnections struct {
	connections map[model.Connection]bool
	series      *series // nil while they are left alone
}

func (t connectionTable) add(c model.Connection) {
	vip := c.Server.Addr()
	if t[vip] == nil {
		t[vip] = &vipConnections{connections: map[model.Connection]bool{}}
	}
	t[vip].connections[c] = true
}

// deleteFunc deletes the connections that match. A series that is in progress goes on.
func (t connectionTable) deleteFunc(matches func(model.Connection) bool) {
	for _, v := range t { // in any order
		maps.DeleteFunc(v.connections, func(c model.Connection, _ bool) bool { return matches(c) })
	}
}

func (t connectionTable) cancelSeries() {
	for _, v := range t { // in any order
		v.series = nil
	}
}

// step applies a policy to the connections of a node, and returns those to tickle now, in any order.
func (t connectionTable) step(now time.Time, node model.NodeName, policy Policy) (due []model.Connection) {
	for vip, v := range t { // the caller sorts
		due = append(due, v.step(now, policy(node, vip))...)
		if len(v.connections) == 0 && v.series == nil {
			delete(t, vip)
		}
	}
	return due
}

// step begins, advances or cancels the series, and returns the connections to tickle now, in any order.
func (v *vipConnections) step(now time.Time, action Action) (due []model.Connection) {
	if action == (Action{}) {
		v.series = nil
		return nil
	}
	if v.series == nil && len(v.connections) > 0 {
		v.series = newSeries(now)
	}
	if v.series == nil || !v.series.due(now) {
		return nil
	}
	v.series.advance(now)
	if action.Tickle {
		due = slices.Collect(maps.Keys(v.connections))
	}
	if action.Forget && v.series.finished() {
		clear(v.connections)
		v.series = nil
	}
	return due
}
