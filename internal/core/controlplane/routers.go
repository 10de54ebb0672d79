// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// PollInterval is the time between two questions of the speaker. What it says counts for heldFor.
	PollInterval = 250 * time.Millisecond
	heldFor      = 5 * time.Second
	// A speaker that wants a session gets it for trial. If it does not come up, as with a wrong BGPPeer, the next trial
	// is trialPause later. The nodes take turns, so that the routers always have a route.
	trial      = 5 * time.Second
	trialPause = 2 * time.Minute
	// A session that the speaker has lost is left to it for reconnectTime. With graceful restart, it is for as long as the router keeps
	// the routes: another session would remove those of the Services.
	reconnectTime = 2 * time.Second
	restartTime   = 2 * time.Minute

	bgpPort = 179
)

// SpeakerSession is a session that the speaker of this node wants.
type SpeakerSession struct {
	Router netip.Addr `json:"router"`
	Up     bool       `json:"up,omitempty"`
	// GracefulRestart means that the router keeps its routes while the speaker restarts (RFC 4724).
	GracefulRestart bool `json:"restarts,omitempty"`
	// V4 and V6 are the families that the session carries.
	V4 bool `json:"v4,omitempty"`
	V6 bool `json:"v6,omitempty"`
}

// SpeakerSessions returns the sessions of a speaker that another program could not have at the same time. It is not nil.
func SpeakerSessions(wanted bgp.Desired, states []bgp.SessionState) []SpeakerSession {
	out := []SpeakerSession{}
	for i := range wanted.Sessions {
		s := &wanted.Sessions[i]
		if s.Key.Address.IsValid() && s.Key.Device == "" && s.Problem == "" {
			up := slices.ContainsFunc(states, func(state bgp.SessionState) bool { return state.Peer == s.Peer && state.State == bgp.Established })
			out = append(out, SpeakerSession{s.Key.Address, up, s.Key.GracefulRestart, s.Key.V4, s.Key.V6})
		}
	}
	return out
}

// Router says who has the session with a router.
type Router struct {
	Addr netip.Addr `json:"addr"`
	// Speaker means that the session is left to the speaker. Up means that it is established.
	Speaker bool `json:"speaker,omitempty"`
	Up      bool `json:"up,omitempty"`
	// Error says why the router does not get the address.
	Error string `json:"error,omitempty"`
}

// router is what rule 5 needs.
type router struct {
	Router
	own   bgp.SessionState
	held  SpeakerSession
	asked time.Time // when the speaker wanted the session last
	until time.Time // the session is left to the speaker until then
	trial time.Time // the next one; zero: none is planned
}

// SetSpeakerSessions tells which sessions the speaker of this node wants. A speaker that starts or ends says nothing.
func (m *Machine) SetSpeakerSessions(now time.Time, held []SpeakerSession) {
	for i := range m.routers {
		r := &m.routers[i]
		r.held, r.asked = SpeakerSession{}, time.Time{}
		for _, h := range held {
			if h.Router == r.Addr && !r.held.Up {
				r.held, r.asked = h, now
			}
		}
		switch {
		case r.held.Up && r.held.GracefulRestart:
			r.until = now.Add(restartTime)
		case r.held.Up:
			r.until = now.Add(reconnectTime)
		case r.until.Sub(now) > trial: // the speaker runs, so this is no restart: its BGPPeer may be gone, or wrong
			r.until = now.Add(trial)
		}
	}
}

// SetSessions tells what has become of Work.BGP.
func (m *Machine) SetSessions(states []bgp.SessionState) {
	for i := range m.routers {
		r := &m.routers[i]
		r.own = bgp.SessionState{}
		if j := slices.IndexFunc(states, func(s bgp.SessionState) bool { return s.Peer == r.Addr.String() }); j >= 0 {
			r.own = states[j]
		}
	}
}

// announces reports whether routers should send clients to this node. Each route that comes or goes breaks connections. So a node
// begins when it is surely as good as those that serve, and ends when another one is surely better (rule 2).
func (m *Machine) announces(heard []*peer) bool {
	better := slices.ContainsFunc(heard, func(p *peer) bool { return p.Routed && p.Worst > m.self.Best })
	unsure := slices.ContainsFunc(heard, func(p *peer) bool { return p.Routed && p.Serving && p.Best > m.self.Worst })
	return m.self.Best > NotListening && !better && (m.self.Serving || !unsure)
}

// sessions returns the sessions that are not left to the speaker.
func (m *Machine) sessions(now time.Time, peers []*peer) bgp.Desired {
	turn, _ := slices.BinarySearchFunc(peers, m.self.Addr, func(p *peer, a netip.Addr) int { return p.Addr.Compare(a) })
	node := model.Node{Name: Name(m.self.Addr)}
	for _, own := range m.place.Own {
		node.Addresses = append(node.Addresses, own.Addr())
	}
	s := model.Snapshot{Nodes: []model.Node{node}}
	m.self.Routed = false
	for i := range m.routers {
		r := &m.routers[i]
		r.step(now, time.Duration(turn)*trial)
		if m.self.Routed = m.self.Routed || r.Up; r.Speaker {
			if r.Up && slices.ContainsFunc(m.addresses, func(a netip.Addr) bool { return a.Is4() && !r.held.V4 || a.Is6() && !r.held.V6 }) {
				r.Error = "the session of the speaker lacks the family of an address: set spec.dualStackAddressFamily of the BGPPeer"
			}
			continue
		}
		s.Peers = append(s.Peers, model.Peer{
			Name: r.Addr.String(), Address: r.Addr, Port: bgpPort, MyASN: m.cfg.MyASN, PeerASN: m.cfg.PeerASN, Password: m.password,
			HoldTime: m.cfg.HoldTime, KeepaliveTime: m.cfg.HoldTime / 3, ConnectTime: trial,
			DualStack: len(m.addresses) > 1 || !sameFamily(r.Addr)(m.addresses[0]),
		})
	}
	status := m.Status()
	return bgp.Plan(&s, node.Name, nil, bgp.Inputs{ControlPlane: status.Routes()})
}

// step decides who has the session. A first trial begins after wait.
func (r *router) step(now time.Time, wait time.Duration) {
	wants, own := now.Sub(r.asked) < heldFor, r.own.State == bgp.Established
	switch {
	case !wants || r.held.Up:
		r.trial = time.Time{}
	case own && r.trial.IsZero():
		r.trial = now.Add(wait)
	case own && !now.Before(r.trial):
		r.until, r.trial = now.Add(trial), now.Add(trialPause)
	}
	speaker := wants && r.held.Up
	r.Speaker, r.Up, r.Error = speaker || now.Before(r.until), speaker || own, ""
	if !r.Up {
		r.Error = r.own.LastError
	}
}

// Routes returns what the node of this status wants its routers to know. The status may be nil.
func (s *Status) Routes() (c bgp.ControlPlane) {
	if s == nil || !s.Nodes[0].Serving {
		return c
	}
	for _, r := range s.Routers {
		c.Addresses, c.Routers = s.Addresses, append(c.Routers, r.Addr)
	}
	return c
}
