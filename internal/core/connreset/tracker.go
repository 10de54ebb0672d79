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
// when to tickle them. It is not safe for concurrent use.
type Tracker struct {
	self      model.NodeName
	retention time.Duration

	local      []Connection    // as given to SetLocal
	localByVIP connectionTable // the same connections, for tickling
	peers      map[model.NodeName]*peer

	// A round reports all local connections to all backups, once.
	roundDue bool       // begin another round after the present one
	unsent   []Envelope // the rest of the present round
}

// peer is what another node has reported.
type peer struct {
	lastReport  time.Time
	connections connectionTable
}

// NewTracker returns the Tracker of the node self. It keeps the connections of another node for retention after that
// node's last Report.
func NewTracker(self model.NodeName, retention time.Duration) *Tracker {
	return &Tracker{
		self:       self,
		retention:  retention,
		localByVIP: connectionTable{},
		peers:      map[model.NodeName]*peer{},
	}
}

// SetLocal gives all connections that pass this node, and schedules a round of reports. The caller must not change
// the slice afterwards.
func (t *Tracker) SetLocal(connections []Connection) {
	t.local = connections
	t.localByVIP.deleteFunc(func(Connection) bool { return true })
	for _, c := range connections {
		t.localByVIP.add(c)
	}
	t.ScheduleRound()
}

// ScheduleRound makes NextReports report all local connections once more, after the round that is in progress.
func (t *Tracker) ScheduleRound() { t.roundDue = true }

// NextReports returns up to limit reports to send now. backups has, for each VIP, the nodes that need its
// connections. It is read when a round begins.
func (t *Tracker) NextReports(backups map[netip.Addr][]model.NodeName, limit int) []Envelope {
	if len(t.unsent) == 0 && t.roundDue {
		t.unsent = t.newRound(backups)
		t.roundDue = false
	}
	n := min(len(t.unsent), limit)
	reports := t.unsent[:n]
	t.unsent = t.unsent[n:]
	return reports
}

// newRound returns all pages for all backups.
func (t *Tracker) newRound(backups map[netip.Addr][]model.NodeName) []Envelope {
	byBackup := map[model.NodeName][]Connection{}
	for _, nodes := range backups { // into another map
		for _, node := range nodes {
			byBackup[node] = nil // it gets at least an empty page, which says that all connections have ended
		}
	}
	for _, c := range t.local {
		for _, node := range backups[c.Server.Addr()] {
			byBackup[node] = append(byBackup[node], c)
		}
	}
	var round []Envelope
	for _, node := range slices.Sorted(maps.Keys(byBackup)) {
		for _, page := range paginate(byBackup[node]) {
			round = append(round, Envelope{To: node, Report: Report{Sender: t.self, Page: page}})
		}
	}
	return round
}

// Receive takes a report of another node.
func (t *Tracker) Receive(now time.Time, report Report) {
	p := t.peers[report.Sender]
	if p == nil {
		p = &peer{connections: connectionTable{}}
		t.peers[report.Sender] = p
	}
	p.lastReport = now
	p.connections.deleteFunc(report.Page.covers)
	for _, c := range report.Page.Connections {
		if report.Page.covers(c) {
			p.connections.add(c)
		}
	}
}

// Step returns the connections to tickle now, sorted. A series of tickle ACKs begins when the policy returns an Action
// for some connections, and ends early when it returns none. Call Step about every 100 ms, unless the Tracker is Idle.
func (t *Tracker) Step(now time.Time, policy Policy) []Connection {
	maps.DeleteFunc(t.peers, func(_ model.NodeName, p *peer) bool { return now.Sub(p.lastReport) >= t.retention })
	due := t.localByVIP.step(now, t.self, policy)
	for node, p := range t.peers { // sorted below
		due = append(due, p.connections.step(now, node, policy)...)
	}
	slices.SortFunc(due, compareConnections)
	return slices.Compact(due)
}

// Tickling returns the VIPs with a series of tickle ACKs in progress for the connections of another node, sorted.
func (t *Tracker) Tickling() (vips []netip.Addr) {
	for _, p := range t.peers { // sorted below
		for vip, v := range p.connections {
			if v.series != nil {
				vips = append(vips, vip)
			}
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return slices.Compact(vips)
}

// RestartSeries makes every series of tickle ACKs begin again with the next Step, also those that have finished.
func (t *Tracker) RestartSeries() {
	t.localByVIP.cancelSeries()
	for _, p := range t.peers { // each by itself
		p.connections.cancelSeries()
	}
}

// Standby counts the connections that other nodes have reported.
func (t *Tracker) Standby() (n int) {
	for _, p := range t.peers { // a sum
		for _, v := range p.connections {
			n += len(v.connections)
		}
	}
	return n
}

// Idle reports whether there is nothing to report, and no other node's connections are known. Then NextReports and
// Step need no call until the next input, unless the Policy tickles local connections.
func (t *Tracker) Idle() bool { return !t.roundDue && len(t.unsent) == 0 && len(t.peers) == 0 }

// connectionTable has the connections of one node, by VIP.
type connectionTable map[netip.Addr]*vipConnections

// vipConnections are the connections of one node to one VIP.
type vipConnections struct {
	connections map[Connection]bool
	series      *series // nil while they are left alone
}

func (t connectionTable) add(c Connection) {
	vip := c.Server.Addr()
	if t[vip] == nil {
		t[vip] = &vipConnections{connections: map[Connection]bool{}}
	}
	t[vip].connections[c] = true
}

// deleteFunc deletes the connections that match. A series that is in progress goes on.
func (t connectionTable) deleteFunc(matches func(Connection) bool) {
	for _, v := range t { // each by itself
		maps.DeleteFunc(v.connections, func(c Connection, _ bool) bool { return matches(c) })
	}
}

func (t connectionTable) cancelSeries() {
	for _, v := range t { // each by itself
		v.series = nil
	}
}

// step applies a policy to the connections of a node, and returns those to tickle now, in any order.
func (t connectionTable) step(now time.Time, node model.NodeName, policy Policy) (due []Connection) {
	for vip, v := range t { // the caller sorts
		due = append(due, v.step(now, policy(node, vip))...)
		if len(v.connections) == 0 && v.series == nil {
			delete(t, vip)
		}
	}
	return due
}

// step begins, advances or cancels the series, and returns the connections to tickle now, in any order.
func (v *vipConnections) step(now time.Time, action Action) (due []Connection) {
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
