// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/ctl"
)

// Event is what happens to a BGP session.
type Event string

// The events.
const (
	Closes Event = "Closes"
	Resets Event = "Resets"
	Opens  Event = "Opens" // it is new, or it is down and gets new settings
)

// SessionChange is what happens to the sessions of a BGPPeer on some nodes.
type SessionChange struct {
	Peer  string           `json:"peer"`
	Event Event            `json:"event"`
	Nodes []model.NodeName `json:"nodes"`
	// Message gives the cause, for people.
	Message string `json:"message"`
}

type sessionID struct {
	node model.NodeName
	name string // bgp.Session.Peer
}

type sessionEvent struct {
	event Event
	why   string
	// keepsRoutes means that the router keeps the routes during a reset, because of graceful restart.
	keepsRoutes bool
}

// speaker is the BGP configuration of one node.
type speaker struct {
	node model.NodeName
	// resolved has one peer for each of the node's sessions.
	resolved *model.Snapshot
	// sessions are those that are planned, without routes.
	sessions []bgp.Session
	// up are the names of the sessions that are expected to be established.
	up []string
	// ads are the BGPAdvertisements that select the node, sorted.
	ads []int
	// secret returns the password in a Secret.
	secret func(name string) (bgp.Password, error)
}

// planSpeaker plans the sessions of a node. Like a running speaker, it starts from the previous sessions.
func (n *network) planSpeaker(resolver *bgp.Resolver, previous []bgp.Session) *speaker {
	s := &speaker{node: resolver.Node, ads: n.plan.BGPAdvertisementsOn(resolver.Node), secret: n.standInPassword}
	// Only the node sees its default routes, so the resolver knows its gateways from the sessions that it reports.
	s.resolved = resolver.Resolve(&n.snapshot, func() []bgp.Gateway { return nil }, nil)
	s.sessions = bgp.Plan(s.resolved, s.node, nil, bgp.Inputs{Secret: s.secret, Previous: previous}).Sessions
	return s
}

// standInPassword makes the use of another Secret count as a change of the password.
func (n *network) standInPassword(secret string) (bgp.Password, error) {
	if slices.Contains(n.newPasswords, secret) {
		return bgp.Password("new in " + secret), nil
	}
	return bgp.Password("in " + secret), nil
}

// find returns the session with a name if the node connects to it, and otherwise nil.
func (s *speaker) find(name string) *bgp.Session {
	i := slices.IndexFunc(s.sessions, func(session bgp.Session) bool { return session.Peer == name })
	if i < 0 || s.sessions[i].Problem != "" {
		return nil
	}
	return &s.sessions[i]
}

// planSessions plans the sessions of all nodes before and after the edits, and finds the events.
func (x *networkChange) planSessions(objects []*v1alpha1.BGPSession) {
	if len(x.before.snapshot.Peers)+len(x.after.snapshot.Peers) == 0 {
		return
	}
	reports := map[sessionID]*v1alpha1.BGPSessionStatus{}
	gateways := map[model.NodeName][]string{}
	for _, obj := range objects {
		reported := ctl.SessionIDOf(obj)
		id := sessionID{node: model.NodeName(reported.Node), name: reported.Peer}
		reports[id] = &obj.Status
		if obj.Status.Gateway != "" {
			gateways[id.node] = append(gateways[id.node], id.name)
		}
	}
	for node := range x.before.withSpeaker.Union(x.after.withSpeaker) { // the order does not matter
		resolver := &bgp.Resolver{Node: node, Known: gateways[node]}
		before := x.before.planSpeaker(resolver, nil)
		after := x.after.planSpeaker(resolver, before.sessions)
		var names []string
		for _, session := range slices.Concat(before.sessions, after.sessions) {
			names = append(names, session.Peer)
		}
		for _, name := range sorted.Set(names) {
			x.compareSession(before, after, name, reports[sessionID{node, name}])
		}
		x.before.routers.add(before)
		x.after.routers.add(after)
	}
}

// compareSession records the event of one session, and whether it is up. Without a report, it is assumed to be up now.
func (x *networkChange) compareSession(before, after *speaker, name string, report *v1alpha1.BGPSessionStatus) {
	id := sessionID{node: before.node, name: name}
	old, next := before.find(name), after.find(name)
	wasUp := old != nil && (report == nil || report.State == v1alpha1.SessionEstablished)
	staysDown := !wasUp && old != nil && next != nil && old.Key == next.Key && old.MultiHop == next.MultiHop
	willBeUp := next != nil && !staysDown
	if wasUp {
		before.up = append(before.up, name)
	}
	if willBeUp {
		after.up = append(after.up, name)
	}
	switch {
	case wasUp && willBeUp:
		if reset, resets := x.resetOf(old, next, report); resets {
			x.events[id] = reset
		}
	case wasUp:
		x.events[id] = sessionEvent{event: Closes, why: x.whyCloses(id)}
	case willBeUp:
		x.events[id] = sessionEvent{event: Opens, why: "the router must be configured to accept it"}
	}
}

func (x *networkChange) whyCloses(id sessionID) string {
	name, _ := bgp.SplitName(id.name)
	peers := x.after.snapshot.Peers
	i := slices.IndexFunc(peers, func(p model.Peer) bool { return p.Name == name })
	switch {
	case i < 0:
		return "the BGPPeer is deleted"
	case !x.after.withSpeaker.Has(id.node):
		return "the node would have no speaker"
	case !peers[i].Selects(x.after.snapshot.Node(id.node)):
		return "the BGPPeer no longer selects the node"
	}
	return "the BGPPeer's fromNode or defaultGateways no longer allow it"
}

// resetOf reports whether an established session resets. report may be nil.
func (x *networkChange) resetOf(
	old, next *bgp.Session, report *v1alpha1.BGPSessionStatus,
) (_ sessionEvent, resets bool) {
	isGraceful := old.Key.GracefulRestart && (report == nil || report.GracefulRestartTime != nil)
	reset := sessionEvent{event: Resets}
	switch {
	case old.Key != next.Key:
		reset.why = "changed: " + strings.Join(changedSettings(&old.Key, &next.Key), ", ")
		reset.keepsRoutes = isGraceful && old.Key.ResetNotification(next.Key) == nil
	case x.restartsSpeakers && !isGraceful:
		reset.why = "the speaker restarts, and graceful restart is not in use"
	case changesHoldTime(old, next, report):
		reset.why = "changed: hold time"
		reset.keepsRoutes = isGraceful
	default:
		return sessionEvent{}, false
	}
	if reset.keepsRoutes {
		reset.why += "; the router keeps the routes meanwhile"
	}
	return reset, true
}

// changesHoldTime reports whether a session may negotiate another hold time, which is the lower of both proposals. The
// router's is known only if it is the one in use.
func changesHoldTime(old, next *bgp.Session, report *v1alpha1.BGPSessionStatus) bool {
	if report != nil && report.HoldTime != nil && report.HoldTime.Duration < old.Timers.Hold {
		return next.Timers.Hold < report.HoldTime.Duration
	}
	return next.Timers.Hold != old.Timers.Hold
}

// changedSettings names the differences between two keys, for people.
func changedSettings(a, b *bgp.Key) (names []string) {
	for _, setting := range []struct {
		name    string
		differs bool
	}{
		{"router address", a.Name() != b.Name() || a.Interface != b.Interface},
		{"source address", a.Source != b.Source},
		{"VRF", a.Device != b.Device},
		{"password", a.Password != b.Password},
		{"local AS", a.LocalAS != b.LocalAS},
		{"router's AS", a.PeerAS != b.PeerAS || a.Dynamic != b.Dynamic},
		{"router ID", a.RouterID != b.RouterID},
		{"address families", a.V4 != b.V4 || a.V6 != b.V6},
		{"graceful restart", a.GracefulRestart != b.GracefulRestart},
	} {
		if setting.differs {
			names = append(names, setting.name)
		}
	}
	return names
}

// sessionChanges returns Report.Sessions.
func (x *networkChange) sessionChanges() []SessionChange {
	type row struct {
		peer  string
		event sessionEvent
	}
	nodes := map[row][]model.NodeName{}
	for id, event := range x.events {
		peer, _ := bgp.SplitName(id.name)
		nodes[row{peer, event}] = append(nodes[row{peer, event}], id.node)
	}
	changes := []SessionChange{}
	for _, r := range slices.SortedFunc(maps.Keys(nodes), func(a, b row) int {
		return cmp.Or(cmp.Compare(a.peer, b.peer), cmp.Compare(a.event.why, b.event.why))
	}) {
		change := SessionChange{Peer: r.peer, Event: r.event.event, Nodes: sorted.Set(nodes[r]), Message: r.event.why}
		changes = append(changes, change)
	}
	return changes
}
