// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// SpeakerSession is a BGP session that the speaker of this node wants. The speaker announces the Services, and runs
// separately from this process, "speaker vip". A router accepts only one session from the node, so the two must share
// it.
type SpeakerSession struct {
	Router netip.Addr `json:"router"`
	// Up means that the session is established.
	Up bool `json:"up,omitempty"`
	// RestartTime is how long the router keeps its routes while the speaker restarts (RFC 4724), or 0.
	RestartTime time.Duration `json:"restartTime,omitempty"`
	// V4 and V6 are the IP families that the session carries.
	V4 bool `json:"v4,omitempty"`
	V6 bool `json:"v6,omitempty"`
}

// carries reports whether the session can announce a VIP.
func (s SpeakerSession) carries(vip netip.Addr) bool {
	if vip.Is4() {
		return s.V4
	}
	return s.V6
}

// SpeakerSessions returns the speaker's sessions that could collide with those of speaker vip. It omits unnumbered
// sessions, sessions in a VRF, and sessions that the speaker will not open. The result is never nil.
func SpeakerSessions(desired bgp.Desired, states []bgp.SessionState) []SpeakerSession {
	out := []SpeakerSession{}
	for i := range desired.Sessions {
		s := &desired.Sessions[i]
		if !s.Key.Address.IsValid() || s.Key.Device != "" || s.Problem != "" {
			continue
		}
		var state bgp.SessionState
		if j := slices.IndexFunc(states, func(state bgp.SessionState) bool { return state.Peer == s.Peer }); j >= 0 {
			state = states[j]
		}
		out = append(out, SpeakerSession{
			Router:      s.Key.Address,
			Up:          state.State == bgp.Established,
			RestartTime: state.RestartTime,
			V4:          s.Key.V4,
			V6:          s.Key.V6,
		})
	}
	return out
}

// Router is the status of this node's BGP session with one router.
type Router struct {
	Addr netip.Addr `json:"addr"`
	// Speaker means that the session is left to the speaker.
	Speaker bool `json:"speaker,omitempty"`
	// Up means that the session is established, whoever has it.
	Up bool `json:"up,omitempty"`
	// Error explains to users why the VIP is not advertised to the router.
	Error string `json:"error,omitempty"`
}

// routerSession decides whether this process or the speaker runs the BGP session with one router (rule 5 in the package
// comment).
//
// The speaker cannot connect while this process holds the session. So when the speaker asks for it, this process closes
// its own session for a trial period (trialTime). If the speaker fails to connect, for example because its BGPPeer has
// the wrong AS number, this process reconnects, and offers another trial after trialPause.
type routerSession struct {
	Router
	own bgp.SessionState // the session of this process

	// speaker is the session that the speaker wants, as reported at speakerReported. Both are zero if it wants none.
	speaker         SpeakerSession
	speakerReported time.Time

	yieldUntil time.Time // the session is left to the speaker until then
	nextTrial  time.Time // zero if none is planned
}

// SetSpeakerSessions records the sessions that this node's speaker wants. A speaker reports nothing while it is
// starting or stopping.
func (m *Machine) SetSpeakerSessions(now time.Time, sessions []SpeakerSession) {
	for i := range m.routers {
		m.routers[i].setSpeaker(now, sessions)
	}
}

// setSpeaker picks this router's session from the speaker's report, preferring one that is established.
func (r *routerSession) setSpeaker(now time.Time, sessions []SpeakerSession) {
	r.speaker = SpeakerSession{}
	r.speakerReported = time.Time{}
	for _, s := range sessions {
		if s.Router == r.Addr && !r.speaker.Up {
			r.speaker = s
			r.speakerReported = now
		}
	}
	switch {
	case r.speaker.Up:
		// If the speaker loses the session, it may reconnect first. A connection from this process would also make the
		// router drop the routes that it keeps for a graceful restart.
		r.yieldUntil = now.Add(max(DeadInterval, r.speaker.RestartTime))
	case r.yieldUntil.Sub(now) > trialTime:
		// The speaker is running but has no session, so stop waiting for a graceful restart. Its BGPPeer may have been
		// deleted or misconfigured.
		r.yieldUntil = now.Add(trialTime)
	}
}

// SetSessions records the states of the sessions in Work.BGP.
func (m *Machine) SetSessions(states []bgp.SessionState) {
	for i := range m.routers {
		r := &m.routers[i]
		r.own = bgp.SessionState{}
		if j := slices.IndexFunc(states, func(s bgp.SessionState) bool { return s.Peer == r.Addr.String() }); j >= 0 {
			r.own = states[j]
		}
	}
}

// shouldAnnounce reports whether this node should advertise the VIP. Adding or withdrawing a route makes routers
// rehash, which breaks connections, so the decision has hysteresis (rule 2). A node starts advertising when its worst
// recent health matches the best of every serving node. It stops when its API server is not listening, or when another
// node's worst recent health exceeds its own best. Only nodes with an established BGP session (Routed) are compared.
func (m *Machine) shouldAnnounce(now time.Time, reachable []*peer) bool {
	best := m.self.score(m.bestCase(now))
	worst := m.self.score(m.self.Worst)
	surelyHealthier := func(p *peer) bool { return p.Routed && p.score(p.Worst) > best }
	if m.self.Best == NotListening || slices.ContainsFunc(reachable, surelyHealthier) {
		return false
	}
	perhapsHealthier := func(p *peer) bool { return p.Routed && p.Serving && p.score(p.Best) > worst }
	return m.self.Serving || !slices.ContainsFunc(reachable, perhapsHealthier)
}

// desiredSessions updates the state of all routers, and returns the sessions that are not left to the speaker.
func (m *Machine) desiredSessions(now time.Time, peers []*peer) bgp.Desired {
	turn, _ := slices.BinarySearchFunc(peers, m.self.Addr, func(p *peer, ip netip.Addr) int {
		return p.Addr.Compare(ip)
	})
	node := model.Node{Name: Name(m.self.Addr)}
	for _, own := range m.attachment.Own {
		node.Addresses = append(node.Addresses, own.Addr())
	}
	snapshot := model.Snapshot{Nodes: []model.Node{node}}
	m.self.Routed = false
	for i := range m.routers {
		r := &m.routers[i]
		r.step(now, time.Duration(turn)*trialTime)
		if r.Up {
			m.self.Routed = true
		}
		if r.Speaker {
			r.checkFamilies(m.vips)
		} else {
			snapshot.Peers = append(snapshot.Peers, m.bgpPeer(r.Addr))
		}
	}
	status := m.Status()
	return bgp.Plan(&snapshot, node.Name, nil, bgp.Inputs{ControlPlane: status.Routes()})
}

// bgpPeer returns the configuration of this process's own session with a router.
func (m *Machine) bgpPeer(router netip.Addr) model.Peer {
	return model.Peer{
		Name:          router.String(),
		Address:       router,
		Port:          bgp.WellKnownPort,
		MyASN:         m.cfg.MyASN,
		PeerASN:       m.cfg.PeerASN,
		Password:      m.password,
		HoldTime:      m.cfg.HoldTime,
		KeepaliveTime: m.cfg.HoldTime / 3,
		ConnectTime:   connectRetryTime,
		DualStack:     len(m.vips) > 1 || router.Is4() != m.vips[0].Is4(),
	}
}

// step decides which process runs the session. The speaker's first trial starts after firstTrialDelay. That delay
// differs between nodes, so that they do not all withdraw the VIP at the same time.
func (r *routerSession) step(now time.Time, firstTrialDelay time.Duration) {
	speakerWants := now.Sub(r.speakerReported) < speakerReportTTL
	ownUp := r.own.State == bgp.Established
	switch {
	case !speakerWants || r.speaker.Up:
		r.nextTrial = time.Time{}
	case ownUp && r.nextTrial.IsZero():
		r.nextTrial = now.Add(firstTrialDelay)
	case ownUp && !now.Before(r.nextTrial):
		r.yieldUntil = now.Add(trialTime)
		r.nextTrial = now.Add(trialPause)
	}
	speakerUp := speakerWants && r.speaker.Up
	r.Speaker = speakerUp || now.Before(r.yieldUntil)
	r.Up = speakerUp || ownUp
	r.Error = ""
	if !r.Up {
		r.Error = r.own.LastError
	}
}

// checkFamilies sets Error if the session, which is left to the speaker, is up but cannot announce all VIPs.
func (r *routerSession) checkFamilies(vips []netip.Addr) {
	for _, vip := range vips {
		if r.Up && !r.speaker.carries(vip) {
			r.Error = "the speaker's session does not carry every VIP's address family: " +
				"set the BGPPeer's spec.dualStackAddressFamily"
		}
	}
}
